import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../lib/base/clock.ts";
import { parseCidr } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import type { KernelObject } from "../../kernel/mod.ts";
import { RestartBarrier } from "../model/restart-barrier.ts";
import { EgressHostTable } from "./host-table.ts";
import { EgressRoutes } from "./task-routes.ts";

test("the host rejects the outgoing IPv6 of a task with weft.egress", async () => {
  const objects: KernelObject[] = [];
  const kernel = {
    reconcile: async (_unit: string, wanted: readonly KernelObject[]) => void objects.push(...wanted),
    routes: () => [],
  };
  const records = { changes: { listen: () => new DisposableStack() } };
  const hostTable = new EgressHostTable(kernel as never);
  const common = { kernel, clock: systemClock, log: silentLog };
  const barrier = new RestartBarrier({ ...common, peerTable: { whenSynced: () => new DisposableStack() } });
  await using routes = new EgressRoutes({ ...common, hostTable, records, barrier } as never);
  const endpoint = { ipv6: parseCidr("fd00::2/64"), ports: [], request: { task: { egress: ["192.0.2.1"] } } };
  const attached = [{ endpoint, network: { scope: "local", spec: { driver: "bridge" } } }];
  await routes.enter({ id: "a", attached } as never, new AbortController().signal);
  const [table, address] = objects;
  assert.ok(table?.kind === "nft-table" && address?.kind === "nft-element");
  assert.equal(address.element.key, "fd00::2");
  assert.ok(table.table.body.includes(`ip6 saddr @${address.element.set} reject`));
});
