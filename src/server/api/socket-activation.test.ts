import assert from "node:assert/strict";
import { test } from "node:test";
import { splitVersion } from "../../lib/api/version.ts";
import { activatedDescriptors } from "./socket-activation.ts";

test("activatedDescriptors() are those that systemd handed to this process", () => {
  const given = { LISTEN_PID: "7", LISTEN_FDS: "2", LISTEN_FDNAMES: "docker.socket:lan" };
  assert.deepEqual(activatedDescriptors("", given, 7), [3, 4]);
  assert.deepEqual(activatedDescriptors("*", given, 7), [3, 4]);
  assert.deepEqual(activatedDescriptors("4", given, 7), [4]);
  assert.deepEqual(activatedDescriptors("docker.socket", given, 7), [3]);
  assert.throws(() => activatedDescriptors("5", given, 7), /by name or number: 5/);
  for (const none of [{}, { ...given, LISTEN_PID: "8" }, { ...given, LISTEN_FDS: "x" }]) {
    assert.throws(() => activatedDescriptors("", none, 7), /no sockets found via socket activation/);
  }
});

test("splitVersion() with a higher minimum refuses what is below", () => {
  assert.equal(splitVersion("/v1.44/info", 44).version, 44);
  assert.throws(() => splitVersion("/v1.43/info", 44), /1\.43 is too old\. Minimum supported API version is 1\.44/);
});
