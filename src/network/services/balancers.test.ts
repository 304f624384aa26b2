import assert from "node:assert/strict";
import { test } from "node:test";
import { type Clock, systemClock } from "../../base/clock.ts";
import { parseIp } from "../../base/ip.ts";
import { silentLog } from "../../base/log.ts";
import { type Kernel, openFakeKernel } from "../../kernel/mod.ts";
import { noPeers } from "../fake.ts";
import { InheritedState } from "../inherited-state.ts";
import type { RemoteName } from "../swarm.ts";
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
    disabled: false,
    ingressPorts: [],
    isWeft: true,
    sourceAffinity: false,
    masquerade: false,
    owner: undefined,
  };
}

async function open() {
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
  const balancers = new Balancers({
    kernel: { reconcile, flushConntrack: async () => 0, tableError: () => undefined } as unknown as Kernel,
    services,
    peerTable: {},
    inherited: new InheritedState({ peerTable: noPeers, clock: systemClock }),
    clock: { ...systemClock, after },
    log: silentLog,
  });
  await balancers.enter({ id: "client", path: ns.path, networks: ["n"] }, { isTakenOver: false }, signal);
  return {
    services,
    balancers,
    slots: () => kernel.elements(ns, table, "slots"),
    refuse: (times: number) => {
      refusals = times;
    },
    again: () => again(),
  };
}

test("what the kernel refused is done again", async () => {
  const { services, balancers, slots, refuse, again } = await open();
  services.set("n", "a", record("10.0.1.5"));
  await balancers.settled();
  assert.deepEqual(slots(), ["10.0.1.2 . 0 : 10.0.1.5"]);
  refuse(1);
  services.delete("n", "a");
  services.set("n", "b", record("10.0.1.6"));
  await balancers.settled();
  assert.deepEqual(slots(), ["10.0.1.2 . 0 : 10.0.1.5"]);
  again();
  await balancers.settled();
  assert.deepEqual(slots(), ["10.0.1.2 . 0 : 10.0.1.6"]);
  await balancers[Symbol.asyncDispose]();
});
