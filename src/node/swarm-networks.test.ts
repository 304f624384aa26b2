import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../base/clock.ts";
import { silentLog } from "../base/log.ts";
import type { ActiveNode } from "./active-node.ts";
import { Claims } from "./agent/claims.ts";
import { ClusterNetworks } from "./swarm-networks.ts";

const signal = new AbortController().signal;

/** The networks of a node that no manager has answered for 20 s. */
function networksOf(role: "manager" | "worker"): ClusterNetworks {
  const worker = { claims: new Claims({ detach: async () => {}, clock: systemClock, log: silentLog }) };
  const node = { worker, agent: { aloneMs: 19_999.5 }, signal } as unknown as ActiveNode;
  return new ClusterNetworks({
    role: () => role,
    node: () => node,
    managing: () => undefined,
    clock: systemClock,
    log: silentLog,
  });
}

test("without a leader a container for an overlay network is refused at once, and the message says why", async () => {
  const wanted = { target: "cloth", addresses: [], containerId: "c1" };
  const whys = { manager: /cloth: .*addresses\. The swarm does not have a leader/, worker: /No manager .* answers/ };
  for (const role of ["manager", "worker"] as const) {
    const start = performance.now();
    await assert.rejects(networksOf(role).attach(wanted, signal), { code: "unavailable", message: whys[role] });
    assert.ok(performance.now() - start < 5000, "it does not wait for a leader");
  }
});
