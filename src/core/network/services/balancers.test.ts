import assert from "node:assert/strict";
import { test } from "node:test";
import { Hub } from "../../../lib/base/async.ts";
import { type Clock, systemClock } from "../../../lib/base/clock.ts";
import { parseIp } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { type Kernel, openFakeKernel } from "../../kernel/mod.ts";
import { RestartBarrier } from "../model/restart-barrier.ts";
import type { RemoteName } from "../model/swarm.ts";
import { balancerTableName } from "./balancer-table.ts";
import { Balancers } from "./balancers.ts";
import { ServiceTable } from "./service-table.ts";

const signal = new AbortController().signal;
const ns = { path: "/ns/client" };
const table = { family: "ip", name: balancerTableName } as const;

function record(address: string): RemoteName {
  return {
    endpointId: address,
    name: address,
    serviceName: "web",
    serviceId: "s",
    virtualIp: parseIp("10.0.1.2"),
    address: parseIp(address),
    serviceAliases: [],
    taskAliases: [],
    phase: "active",
    ingressPorts: [],
    isWeft: true,
    sourceAffinity: false,
    masquerade: false,
    owner: undefined,
  };
}

async function open({ isTakenOver = false } = {}) {
  const kernel = openFakeKernel();
  await kernel.reconcile("sandbox", [{ kind: "netns", path: ns.path }], signal);
  const services = new ServiceTable();
  let refusals = 0;
  const reconcile: Kernel["reconcile"] = async (unit, objects, until) => {
    if (refusals-- > 0) throw new Error("refused");
    return kernel.reconcile(unit, objects, until);
  };
  let again = () => {};
  const after: Clock["after"] = (_delayMs, run) => {
    again = run;
    return { [Symbol.dispose]() {} };
  };
  /** The backends of the client's UDP flows to the virtual IP. */
  const flows = new Set<string>();
  const flushConntrack: Kernel["flushConntrack"] = async (_ns, { replySource, isTranslation }) => {
    for (const backend of [...flows].map(parseIp)) {
      if (replySource === backend || isTranslation?.({ address: parseIp("10.0.1.2"), port: 53, backend }))
        flows.delete(backend);
    }
    return 0;
  };
  const synced = new Hub<void>();
  const barrier = new RestartBarrier({
    kernel: { reconcile },
    peerTable: { whenSynced: (_id, listener) => synced.listen(listener) },
    clock: systemClock,
    log: silentLog,
  });
  barrier.recovered();
  const balancers = new Balancers({
    kernel: { reconcile, flushConntrack, tableError: () => undefined } as unknown as Kernel,
    services,
    peerTable: {},
    barrier,
    declared: { changes: new Hub(), permanentIps: () => new Map(), isHeld: () => false },
    clock: { ...systemClock, after },
    log: silentLog,
  });
  using _adoption = isTakenOver ? barrier.adopt("client") : undefined;
  await balancers.enter({ id: "client", path: ns.path, networks: ["n"] }, signal);
  return {
    services,
    balancers,
    flows,
    sync: () => synced.emit(),
    buckets: () => kernel.elements(ns, table, "slots"),
    refuse: (times: number) => {
      refusals = times;
    },
    again: () => again(),
  };
}

test("what the kernel refused is done again", async () => {
  const { services, balancers, buckets, flows, refuse, again } = await open();
  services.set("n", "a", record("10.0.1.5"));
  await balancers.settled();
  assert.deepEqual(buckets(), ["10.0.1.2 . 0 : 10.0.1.5"]);
  refuse(1);
  services.delete("n", "a");
  services.set("n", "b", record("10.0.1.6"));
  await balancers.settled();
  assert.deepEqual(buckets(), ["10.0.1.2 . 0 : 10.0.1.5"]);
  flows.add("10.0.1.5");
  again();
  await balancers.settled();
  assert.deepEqual([...flows], [], "a flow that the old table has led to the old task");
  assert.deepEqual(buckets(), ["10.0.1.2 . 0 : 10.0.1.6"]);
  await balancers[Symbol.asyncDispose]();
});

test("a flow from before a restart follows a service that has no task when the old table is replaced", async () => {
  const { services, balancers, flows, sync } = await open({ isTakenOver: true });
  await using _ = balancers;
  flows.add("10.0.1.5");
  sync();
  await balancers.settled();
  flows.add("10.0.1.6");
  services.set("n", "other", { ...record("10.0.1.5"), serviceId: "other", virtualIp: parseIp("10.0.1.3") });
  services.set("n", "b", record("10.0.1.6"));
  await balancers.settled();
  assert.deepEqual([...flows], ["10.0.1.6"]);
});

test("a recreated service takes its virtual IP from the stopping tasks of the removed one, and keeps it", async () => {
  const { services, balancers, buckets } = await open();
  await using _ = balancers;
  services.set("n", "a", record("10.0.1.5"));
  await balancers.settled();
  for (const change of [
    () => services.set("n", "b", { ...record("10.0.1.6"), serviceId: "again" }),
    () => services.set("n", "a", { ...record("10.0.1.5"), phase: "draining" }),
    () => services.delete("n", "a"),
  ]) {
    change();
    await balancers.settled();
    assert.deepEqual(buckets(), ["10.0.1.2 . 0 : 10.0.1.6"]);
  }
});
