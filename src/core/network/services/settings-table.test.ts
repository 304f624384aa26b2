import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { parseIp } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { aesSeal, MemoryStore } from "../../../lib/store/mod.ts";
import { openNameTable } from "../dns/mod.ts";
import type { ServiceSettings } from "../model/service-settings.ts";
import type { RemoteName } from "../model/swarm.ts";
import { balance } from "./balancer-table.ts";
import { Discovery } from "./discovery.ts";
import { type ServiceState, ServiceTable } from "./service-table.ts";
import { SettingsTable } from "./settings-table.ts";

const [oldVip, newVip] = [parseIp("10.0.1.2"), parseIp("10.0.1.200")];
const plain = { sourceAffinity: false, masquerade: false };

function settingsOf(version: number, change: Partial<ServiceSettings> = {}): ServiceSettings {
  return { serviceId: "web", version, task: plain, namedPorts: [], virtualIps: { n: oldVip }, ...change };
}

function record(last: number, change: Partial<RemoteName> = {}): RemoteName {
  return {
    endpointId: `e${last}`,
    name: `web.${last}`,
    serviceName: "web",
    serviceId: "web",
    virtualIp: oldVip,
    address: parseIp(`10.0.1.${last}`),
    serviceAliases: [],
    taskAliases: [],
    phase: "active",
    ingressPorts: [],
    isWeft: true,
    ...plain,
    owner: undefined,
    ...change,
  };
}

function openNode(whenBalanced = async () => {}) {
  const deps = { store: new MemoryStore(), seal: aesSeal(new Uint8Array(32)), log: silentLog };
  const settings = new SettingsTable(deps);
  const services = new ServiceTable(settings);
  const names = openNameTable();
  const discovery = new Discovery({ names, services, balanced: whenBalanced });
  const states = new Map<string, ServiceState>();
  services.watch("n", (state) => states.set(state.serviceId, state));
  return {
    deps,
    settings,
    states,
    discovery,
    view: names.view(() => [{ id: "n", name: "back", links: new Map() }]),
    send: (...changed: readonly ServiceSettings[]) => settings.update({ isComplete: false, changed, removed: [] }),
    gossip: (one: RemoteName) => discovery.set({ id: "n", hasNames: true }, one),
    balanced: (id: string) =>
      [...balance(states.get(id) ?? assert.fail(id), []).elements.values()]
        .flat()
        .flatMap(({ set, key }) => (set === "services" ? key : [])),
  };
}

test("settings are there after a restart, and a complete list replaces them even with lower versions", async () => {
  const { deps, settings, send } = openNode();
  const restored = settingsOf(3, { task: { ...plain, nodeAffinity: true, drainMs: 5 } });
  send(settingsOf(7), settingsOf(8, { serviceId: "db" }));
  settings.update({ isComplete: true, changed: [restored], removed: [] });
  await settings[Symbol.asyncDispose]();
  const next = new SettingsTable(deps);
  await next.load();
  assert.deepEqual([next.get("web"), next.get("db")], [restored, undefined]);
});

test("the manager's settings win over tasks' records, unless a record has a higher version", () => {
  const { send, gossip, states } = openNode();
  gossip(record(11));
  send(settingsOf(7, { task: { ...plain, masquerade: true } }));
  assert.equal(states.get("web")?.masquerade, true);
  gossip(record(12, { settingsVersion: 9 }));
  assert.equal(states.get("web")?.masquerade, false);
});

test("DNS has one virtual IP, and the former one is balanced until another service takes it", async () => {
  const { send, gossip, view, balanced } = openNode();
  gossip(record(11));
  send(settingsOf(7, { virtualIps: { n: newVip } }));
  await nextTurn();
  assert.deepEqual(view.lookup("web", 4), [newVip]);
  assert.deepEqual(balanced("web"), [newVip, oldVip]);
  gossip(record(12, { serviceId: "db", serviceName: "db" }));
  assert.deepEqual([balanced("web"), balanced("db")], [[newVip], [oldVip]]);
});

test("a new container waits until names have left a former virtual IP, and not for a new service", async () => {
  let balancing = Promise.withResolvers<void>();
  const { send, gossip, view, discovery } = openNode(() => balancing.promise);
  gossip(record(11));
  await discovery.whenCurrent(["n"]);
  balancing.resolve();
  await nextTurn();

  balancing = Promise.withResolvers<void>();
  send(settingsOf(7, { virtualIps: { n: newVip } }));
  const found = discovery.whenCurrent(["n"]).then(() => view.lookup("web", 4));
  await discovery.whenCurrent(["other"]);
  await nextTurn();
  assert.deepEqual(view.lookup("web", 4), [oldVip], "running containers do not balance the new one yet");
  balancing.resolve();
  assert.deepEqual(await found, [newVip]);
});

test("a task's higher version of the settings brings back no former virtual IP, and ends none", async () => {
  const formerVirtualIps = [oldVip, parseIp("10.0.1.100")].map((address) => ({ networkId: "n", address }));
  for (const virtualIp of [oldVip, newVip]) {
    const { send, gossip, view, balanced } = openNode();
    gossip(record(11));
    send(settingsOf(7, { virtualIps: { n: newVip }, formerVirtualIps }));
    gossip(record(12, { virtualIp, settingsVersion: 9 }));
    await nextTurn();
    assert.deepEqual(view.lookup("web", 4), [newVip]);
    assert.deepEqual(balanced("web"), [newVip, ...formerVirtualIps.map(({ address }) => address)]);
  }
});

test("a node with outdated settings takes a virtual IP that they do not know from the tasks", async () => {
  const { send, gossip, view } = openNode();
  send(settingsOf(7));
  gossip(record(12, { virtualIp: newVip, settingsVersion: 9 }));
  await nextTurn();
  assert.deepEqual(view.lookup("web", 4), [newVip]);
});

test("under a manager that sends no settings, no virtual IP in DNS is dead either", async () => {
  const { gossip, view, balanced } = openNode();
  gossip(record(11));
  gossip(record(12, { virtualIp: newVip }));
  await nextTurn();
  assert.deepEqual(view.lookup("web", 4), [oldVip]);
  assert.deepEqual(balanced("web"), [oldVip, newVip]);
});

test("only one release of a blue-green update gets connections, and the other one when that has no task", () => {
  const { send, gossip, states } = openNode();
  const [blue, green] = [record(3, { name: "web.1.blue" }), record(4, { name: "web.1.green" })];
  const reached = () => [...new Set(balance(states.get("web") ?? assert.fail(), []).buckets)];
  send(settingsOf(1, { blueGreen: { previousTasks: ["blue"], isSwitched: false } }));
  gossip(blue);
  gossip(green);
  assert.deepEqual(reached(), [blue.address]);
  send(settingsOf(2, { blueGreen: { previousTasks: ["blue"], isSwitched: true } }));
  assert.deepEqual(reached(), [green.address]);
  gossip({ ...green, phase: "draining" });
  assert.deepEqual(reached(), [blue.address]);
});
