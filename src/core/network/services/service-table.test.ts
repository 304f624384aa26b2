import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Hub } from "../../../lib/base/async.ts";
import { type IpAddress, parseIp } from "../../../lib/base/ip.ts";
import { openNameTable } from "../dns/mod.ts";
import type { DataPathMonitor } from "../drivers/overlay/data-path/mod.ts";
import type { RemoteName } from "../model/swarm.ts";
import { keepingFlows, takesConnections } from "../model/task-traffic.ts";
import { balance } from "./balancer-table.ts";
import { Discovery } from "./discovery.ts";
import { type ServiceState, ServiceTable } from "./service-table.ts";

const vip = parseIp("10.0.1.2");
const address = (last: number): IpAddress => parseIp(`10.0.1.${last}`);

function record(last: number, change: Partial<RemoteName> = {}): RemoteName {
  return {
    endpointId: `e${last}`,
    name: `web.${last}`,
    serviceName: "web",
    serviceId: "svc",
    virtualIp: vip,
    address: address(last),
    serviceAliases: ["www"],
    taskAliases: [],
    phase: "active",
    ingressPorts: [],
    isWeft: true,
    sourceAffinity: false,
    masquerade: false,
    owner: parseIp(`192.168.1.${last}`),
    ...change,
  };
}

const taking = (state: ServiceState | undefined) =>
  state?.backends.filter(takesConnections).map((backend) => backend.address);

test("a service is what its tasks' records together say, and is told of whenever that changes", () => {
  const table = new ServiceTable();
  const reported: ServiceState[] = [];
  using _watch = table.watch("n", (state) => reported.push(state));
  table.set("n", "e11", record(11));
  table.set("n", "e12", record(12));
  table.set("other", "e13", record(13));
  assert.equal(reported.length, 2);
  assert.deepEqual(taking(reported.at(-1)), [address(11), address(12)]);
  table.set("n", "e11", record(11, { phase: "draining" }));
  assert.deepEqual(taking(reported.at(-1)), [address(12)]);
  table.set("n", "e12", record(12, { serviceId: "svc2" }));
  assert.deepEqual(
    table.services("n").map(({ serviceId, backends }) => `${serviceId} ${backends.length}`),
    ["svc 1", "svc2 1"],
  );
  table.delete("n", "e11");
  assert.deepEqual([reported.at(-1)?.backends, reported.at(-1)?.virtualIp], [[], vip]);
  table.deleteNetwork("n");
  assert.deepEqual(table.services("n"), []);
});

test("nodes that do not answer get nothing while others are left", () => {
  const table = new ServiceTable();
  const reported: ServiceState[] = [];
  for (const last of [11, 12]) table.set("n", `e${last}`, record(last));
  using _watch = table.watch("n", (state) => reported.push(state));
  table.setUnreachable(new Set([parseIp("192.168.1.11")]));
  assert.deepEqual(taking(reported.at(-1)), [address(12)]);
  table.setUnreachable(new Set([parseIp("192.168.1.11"), parseIp("192.168.1.12")]));
  assert.deepEqual(taking(reported.at(-1)), [address(11), address(12)]);
  table.set("n", "e13", record(13, { owner: undefined }));
  assert.deepEqual(taking(reported.at(-1)), [address(13)]);
  table.setUnreachable(new Set());
  assert.deepEqual(taking(reported.at(-1)), [address(11), address(12), address(13)]);
});

test("blocked tasks get no new connections while others are left, and stay in the list of tasks", () => {
  const blocked = new Set<string>();
  const changes: DataPathMonitor["changes"] = new Hub();
  const setBlocked = (...endpointIds: readonly string[]) => {
    const changed = [...blocked.symmetricDifference(new Set(endpointIds))];
    blocked.clear();
    for (const id of endpointIds) blocked.add(id);
    changes.emit(changed.map((endpointId) => ({ networkId: "n", endpointId })));
  };
  const names = openNameTable();
  const services = new ServiceTable(undefined, undefined, { changes, isBlocked: (_network, id) => blocked.has(id) });
  const discovery = new Discovery({ names, services, balanced: async () => {} });
  const view = names.view(() => [{ id: "n", name: "front", links: new Map() }]);
  const network = { id: "n", hasNames: true };
  let state = {} as ServiceState;
  using _watch = services.watch("n", (latest) => {
    state = latest;
  });
  const assertUsed = (...lasts: readonly number[]) => {
    assert.deepEqual(balance({ ...state, virtualIp: vip }, []).buckets.toSorted(), lasts.map(address));
    assert.deepEqual(view.lookup("web", 4)?.toSorted(), lasts.map(address));
  };
  const keeping = () => keepingFlows(state.backends).map(({ endpointId }) => endpointId);
  for (const last of [11, 12]) discovery.set(network, record(last, { virtualIp: undefined }));

  setBlocked("e11");
  assertUsed(12);
  assert.deepEqual(keeping(), ["e12"]);
  assert.deepEqual(view.lookup("tasks.web", 4)?.toSorted(), [address(11), address(12)]);
  assert.deepEqual(view.lookup("web.11", 4), [address(11)]);
  const preferring = state.backends.map((one) =>
    one.traffic === "blocked" ? { ...one, isPreferred: true as const } : one,
  );
  assert.deepEqual(balance({ ...state, virtualIp: vip, backends: preferring }, []).buckets, [address(12)]);

  setBlocked("e11", "e12");
  assertUsed(11, 12);
  assert.deepEqual(keeping(), ["e11", "e12"]);

  setBlocked("e11");
  discovery.set(network, record(12, { virtualIp: undefined, phase: "draining" }));
  assertUsed(11);
  assert.deepEqual(keeping(), ["e11", "e12"]);

  discovery.set(network, record(12, { virtualIp: undefined }));
  setBlocked();
  assertUsed(11, 12);
});

test("names follow the tasks that get traffic, a virtual IP's once it is balanced", async () => {
  const names = openNameTable();
  const services = new ServiceTable();
  const balancing = Promise.withResolvers<void>();
  const discovery = new Discovery({ names, services, balanced: () => balancing.promise });
  const view = names.view(() => [{ id: "n", name: "front", links: new Map() }]);
  const network = { id: "n", hasNames: true };
  for (const last of [11, 12]) discovery.set(network, record(last));
  discovery.set(network, record(13, { serviceId: "db", serviceName: "db", virtualIp: undefined }));
  discovery.set(network, record(14, { serviceId: "db", serviceName: "db", virtualIp: undefined }));
  await nextTurn();
  assert.equal(view.lookup("web", 4), undefined, "nobody is sent to an address that leads nowhere yet");
  balancing.resolve();
  await nextTurn();
  assert.deepEqual(view.lookup("web", 4), [vip]);
  assert.deepEqual(view.lookup("www", 4), [address(13), address(14), vip], "an alias of two services");
  assert.deepEqual(view.lookup("tasks.web", 4), [address(11), address(12)]);
  assert.deepEqual(view.lookup("db", 4), [address(13), address(14)], "no virtual IP");
  assert.deepEqual(view.lookup("web", 6), [], "known, without an address of that family");
  assert.equal(view.reverse(vip), "web.front");
  assert.equal(view.reverse(address(12)), "web.12.front");

  services.setUnreachable(new Set([parseIp("192.168.1.12"), parseIp("192.168.1.14")]));
  assert.deepEqual(view.lookup("tasks.web", 4), [address(11)]);
  assert.deepEqual(view.lookup("db", 4), [address(13)]);
  discovery.delete("n", "e11");
  assert.deepEqual(view.lookup("tasks.web", 4), [address(12)], "nobody else is left");
  services.setUnreachable(new Set());
  assert.deepEqual(view.lookup("db", 4), [address(13), address(14)]);

  discovery.set(network, record(12, { phase: "draining" }));
  assert.deepEqual(view.lookup("web", 4), [vip], "as long as there is a backend");
  assert.equal(view.lookup("tasks.web", 4), undefined);
  assert.deepEqual(view.lookup("web.12", 4), [address(12)], "its own name lasts");
  discovery.delete("n", "e12");
  assert.equal(view.lookup("web", 4), undefined);
  assert.deepEqual(view.lookup("www", 4), [address(13), address(14)], "the other service's is still there");
  assert.equal(view.reverse(vip), undefined);

  discovery.set({ id: "ingress", hasNames: false }, record(15));
  assert.equal(services.services("ingress").length, 1);
  const onIngress = names.view(() => [{ id: "ingress", name: "ingress", links: new Map() }]);
  assert.equal(onIngress.lookup("web", 4), undefined);
  discovery.deleteNetwork("n");
  assert.equal(view.lookup("db", 4), undefined);
});

test("a service made again, or given another virtual IP, is found by what its living tasks say", async () => {
  const names = openNameTable();
  const services = new ServiceTable();
  const discovery = new Discovery({ names, services, balanced: async () => {} });
  const view = names.view(() => [{ id: "n", name: "front", links: new Map() }]);
  const network = { id: "n", hasNames: true };
  discovery.set(network, record(11));
  discovery.set(network, record(12, { serviceId: "again", virtualIp: address(3) }));
  services.setUnreachable(new Set([parseIp("192.168.1.11")]));
  await nextTurn();
  assert.deepEqual(view.lookup("web", 4), [address(3)], "the former one's node fell silent before it was removed");
  discovery.delete("n", "e12");
  services.setUnreachable(new Set());

  discovery.set(network, record(11, { phase: "draining" }));
  discovery.set(network, record(12, { virtualIp: address(4) }));
  assert.equal(services.services("n")[0]?.virtualIp, address(4), "what is balanced");
  await nextTurn();
  assert.deepEqual(view.lookup("web", 4), [address(4)]);
});

test("a change of one backend is a change of its bucket and, with their number, of the virtual IP's counter", () => {
  const table = new ServiceTable();
  for (const last of [11, 12, 13]) table.set("n", `e${last}`, record(last));
  const state = () => table.services("n")[0] as ServiceState;
  const elementsOf = ({ elements }: ReturnType<typeof balance>) => [...elements.values()].flat();
  const lines = (balanced: ReturnType<typeof balance>) =>
    elementsOf(balanced).map(({ key, value }) => `${key} : ${value}`);
  const first = balance(state(), []);
  assert.deepEqual(lines(first), [
    "10.0.1.2 . 0 : 10.0.1.11",
    "10.0.1.2 . 1 : 10.0.1.12",
    "10.0.1.2 . 2 : 10.0.1.13",
    "10.0.1.2 : jump turn_10_0_1_2",
  ]);
  table.set("n", "e11", record(11, { phase: "draining" }));
  const second = balance(state(), first.buckets);
  assert.deepEqual(lines(second), [
    "10.0.1.2 . 0 : 10.0.1.13",
    "10.0.1.2 . 1 : 10.0.1.12",
    "10.0.1.2 : jump turn_10_0_1_2",
  ]);
  assert.deepEqual(
    [first, second].map((balanced) => elementsOf(balanced).at(-1)?.roundRobin?.count),
    [3, 2],
  );
  for (const last of [12, 13]) table.set("n", `e${last}`, record(last, { phase: "draining" }));
  assert.deepEqual(lines(balance(state(), second.buckets)), ["10.0.1.2 : drop"], "who asks is to ask again");
  table.set("n", "e12", record(12, { virtualIp: undefined }));
  table.set("n", "e13", record(13, { virtualIp: undefined }));
  table.set("n", "e11", record(11, { virtualIp: undefined }));
  assert.deepEqual(lines(balance(state(), [])), []);
});
