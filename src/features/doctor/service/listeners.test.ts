import assert from "node:assert/strict";
import { test } from "node:test";
import { parseIp } from "../../../lib/base/ip.ts";
import type { End } from "../path/step.ts";
import { findMissedPorts } from "./listeners.ts";

/** @param sockets such as `0.0.0.0 80`. */
function task(slot: number, ...sockets: readonly string[]): End {
  const listeners = sockets
    .map((socket) => socket.split(" "))
    .map(([at = "", port]) => ({ address: parseIp(at), port: Number(port) }));
  const container = { name: `db.${slot}`, endpoints: [{ address: `10.0.0.${slot}` }], listeners, exposed: [80, 2888] };
  return { node: "host1", container } as unknown as End;
}

function missed(tasks: readonly End[], required: readonly number[] = []): readonly string[] {
  return [...findMissedPorts(tasks, required).values()].flat().map(({ severity, what }) => `${severity}: ${what}`);
}

test("a task that listens only for itself is found by its siblings, or by a published port", () => {
  const hidden = "db.2 (host1) listens on port 80 only for itself (127.0.0.1)";
  assert.deepEqual(missed([task(1, "0.0.0.0 80"), task(2, "127.0.0.1 80")]), [`error: ${hidden}`]);
  assert.deepEqual(missed([task(2, "127.0.0.1 80")], [80]), [`error: ${hidden}`]);
});

test("workers, leaders with a port of their own, and local debug ports are no problem", () => {
  assert.deepEqual(missed([task(1), task(2, "127.0.0.1 2888"), task(3, ":: 80")]), []);
  assert.deepEqual(missed([task(1, ":: 80", ":: 2888"), task(2, "10.0.0.2 80", "127.0.0.1 9229")], [80]), []);
});
