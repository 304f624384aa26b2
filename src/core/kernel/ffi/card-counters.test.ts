import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { needsPrivileges } from "../../../lib/base/testing-programs.ts";
import { cardCounters, cardFeatures } from "./card-counters.ts";

test("cardCounters() is empty for links without counters and for none", () => {
  assert.equal(cardCounters("lo").size, 0);
  assert.equal(cardCounters("no-such-link").size, 0);
});

test("cardFeatures() has the offloads that are on", () => {
  assert.equal(cardFeatures("lo")?.has("loopback"), true);
  assert.equal(cardFeatures("lo")?.has("tx-udp_tnl-segmentation"), false);
  assert.equal(cardFeatures("no-such-link"), undefined);
});

const { skip } = needsPrivileges("ip");

test("cardCounters() gives a driver's counters by name", { skip }, () => {
  const code = `import { cardCounters } from "${import.meta.dirname}/card-counters.ts";
    console.log(JSON.stringify([...cardCounters("v0")]));`;
  const script = 'ip link add v0 type veth peer name v1 && exec "$@"';
  const inside = [process.execPath, "--input-type=module", "--eval", code];
  const { stdout, stderr } = spawnSync("unshare", ["--net", "--", "sh", "-c", script, "sh", ...inside], {
    encoding: "utf8",
  });
  const counters = new Map<string, number>(JSON.parse(stdout || "[]"));
  // A veth counts its other end's index under this name.
  assert.ok((counters.get("peer_ifindex") ?? 0) > 1, stdout + stderr);
  assert.ok(counters.size > 1);
});
