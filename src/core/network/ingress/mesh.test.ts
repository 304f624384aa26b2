import assert from "node:assert/strict";
import { test } from "node:test";
import { type Clock, systemClock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { type IpFamily, parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { type ConntrackMatch, type KernelObject, openFakeKernel } from "../../kernel/mod.ts";
import { hostTable } from "../firewall/host-table.ts";
import type { OverlayPeer, PeerTable } from "../model/swarm.ts";
import type { ReserveRequest } from "../portmapping/host-ports.ts";
import { type Backend, type ServiceState, ServiceTable } from "../services/service-table.ts";
import { testEndpoint, testNetwork, testRequest } from "../testing/records.ts";
import { MeshFlows } from "./flows.ts";
import { balancePorts } from "./port-desired.ts";
import { portLimitOf } from "./port-limit.ts";
import { PortOwners } from "./port-owners.ts";
import type { ReservedMeshPort } from "./published-port.ts";
import { meshTaskOf, taskObjects } from "./task-desired.ts";
import { subnetElements } from "./task-subnets.ts";
import { MeshTasks } from "./tasks.ts";
import { host, http, inside, open, record, refusing, sandbox, signal } from "./testing.ts";

function stopping(backend: Backend): Backend {
  return { ...backend, traffic: "draining" };
}

function service(change: Partial<ServiceState> = {}, ...addresses: readonly string[]): ServiceState {
  return {
    networkId: "n",
    serviceId: "s",
    name: "web",
    virtualIp: undefined,
    sourceAffinity: false,
    masquerade: false,
    backends: addresses.map((address) => ({
      endpointId: address,
      address: parseIp(address),
      traffic: "serving",
      isWeft: true,
      ingressPorts: [http],
      near: [],
    })),
    ...change,
  };
}

function elements(objects: readonly KernelObject[], set: string): readonly string[] {
  const all = objects.flatMap((object) => {
    if (object.kind === "nft-elements") return [...object.group.parts.values()].flat();
    return object.kind === "nft-element" ? [object.element] : [];
  });
  return all
    .filter((one) => one.set === set)
    .map(({ key, value }) => (value === undefined ? key : `${key} : ${value}`));
}

function balance(
  state: ServiceState,
  obeyingFamilies: readonly IpFamily[] = [],
  limit: Partial<ReservedMeshPort> = {},
) {
  const reserved = {
    port: http,
    service: state,
    hostRanges: undefined,
    bindings: [],
    holder: "",
    ipv6: "unasked",
  } as const;
  return balancePorts([{ ...reserved, ...limit }], state, { sandbox, obeyingFamilies, bucketsBefore: () => [] });
}

test("a port leads from the host to the sandbox, and by turns to its tasks", () => {
  const { objects } = balance(service({}, "10.0.0.5", "10.0.0.6"));
  assert.deepEqual(elements(objects, "learntMesh"), ["tcp . 8080 : 172.18.0.2 . 8080"]);
  assert.deepEqual(elements(objects, "learntMeshPorts"), ["172.18.0.2 . tcp . 8080"]);
  assert.deepEqual(elements(objects, "learntTurns"), ["0x06008080 : jump turn_0x06008080"]);
  assert.deepEqual(elements(objects, "learntPools"), ["tcp . 8080 : 0x06008080"]);
  assert.deepEqual(elements(objects, "learntSlots"), ["0x06008080 . 0 : 10.0.0.5", "0x06008080 . 1 : 10.0.0.6"]);
  assert.deepEqual(elements(objects, "learntKeeping"), ["0x06008080 . 10.0.0.5", "0x06008080 . 10.0.0.6"]);
});

test("the client's address is kept only towards our nodes, and where the service does not hide it", () => {
  const mixed = service({}, "10.0.0.5", "10.0.0.6");
  const [first, second] = mixed.backends;
  assert.ok(first !== undefined && second !== undefined);
  const { objects } = balance({ ...mixed, backends: [first, { ...second, isWeft: false }] });
  assert.deepEqual(elements(objects, "learntKeeping"), ["0x06008080 . 10.0.0.5"]);
  assert.deepEqual(elements(balance({ ...mixed, masquerade: true }).objects, "learntKeeping"), []);
});

test("a client whose address may be that of another on one of the task's networks does not keep it", () => {
  const two = service({}, "10.0.0.5", "10.0.0.6");
  const near = [parseCidr("10.0.5.0/24"), parseCidr("172.18.0.0/16"), parseCidr("172.18.0.0/24")];
  const backends = two.backends.map((one, i) => (i === 0 ? { ...one, near } : one));
  const objects = subnetElements({ ...two, backends }, { path: sandbox.path, hasIpv6: false });
  assert.deepEqual(elements(objects, "learntNear"), ["10.0.0.5 . 10.0.5.0/24", "10.0.0.5 . 172.18.0.0/16"]);
});

test("connections stay on the node if its own task prefers that, and only while it takes some", () => {
  const two = service({}, "10.0.0.5", "10.0.0.6");
  const own = two.backends[1]?.endpointId;
  const backends = two.backends.map((one) => (one.endpointId === own ? { ...one, isPreferred: true as const } : one));
  const buckets = (state: ServiceState) => elements(balance(state).objects, "learntSlots");
  assert.deepEqual(buckets({ ...two, backends }), ["0x06008080 . 0 : 10.0.0.6"]);
  const draining = backends.map((one) => (one.endpointId === own ? stopping(one) : one));
  assert.deepEqual(buckets({ ...two, backends: draining }), ["0x06008080 . 0 : 10.0.0.5"]);
});

test("one that drains has no bucket; while all do, calls wait", () => {
  const two = service({}, "10.0.0.5", "10.0.0.6");
  const drained = { ...two, backends: two.backends.map((one, i) => (i === 0 ? stopping(one) : one)) };
  assert.deepEqual(elements(balance(drained).objects, "learntSlots"), ["0x06008080 . 0 : 10.0.0.6"]);
  const all = { ...two, backends: two.backends.map(stopping) };
  assert.deepEqual(elements(balance(all).objects, "learntTurns"), ["0x06008080 : drop"]);
});

test("where two services say they have a port, the one with tasks has it, and of those the last", () => {
  const owners = new PortOwners();
  const old = service({ serviceId: "old" }, "10.0.0.5");
  assert.deepEqual(owners.put(old).at(-1), new Map([["tcp 7936", ["tcp 8080"]]]));
  owners.put(service({ serviceId: "new" }, "10.0.0.6"));
  assert.equal(owners.ownerOf("tcp 8080")?.service.serviceId, "new");
  owners.put({ ...old, serviceId: "new", backends: [] });
  assert.equal(owners.ownerOf("tcp 8080")?.service.serviceId, "old");
  owners.put({ ...old, backends: [] });
  assert.equal(owners.ownerOf("tcp 8080"), undefined);
  assert.deepEqual(owners.keys(), []);
});

const task = testEndpoint(testNetwork("ingress", { ingress: true }, "10.0.0.0/24"), "10.0.0.5", {
  request: {
    ...testRequest("ingress"),
    task: {
      addresses: [],
      serviceId: "s",
      serviceName: "web",
      virtualIp: undefined,
      aliases: [],
      ingressPorts: [http],
      sourceAffinity: false,
      masquerade: false,
    },
  },
});

test("a task leads the published port to its own, and lets in one that is the same", () => {
  const described = meshTaskOf(task, { path: "/ns/t", named: [] });
  assert.ok(described !== undefined);
  const tracking = { findsListeners: true, hasZones: true, writesHeaders: true, open: [] };
  assert.deepEqual(elements(taskObjects(described, tracking), "redirects"), ["tcp . 8080 : 10.0.0.5 . 80"]);
  assert.deepEqual(elements(taskObjects(described, tracking), "unchanged"), []);
  const same = taskObjects({ ...described, ports: [http, { ...http, publishedPort: 80 }] }, tracking);
  assert.deepEqual(elements(same, "redirects"), ["tcp . 8080 : 10.0.0.5 . 80", "tcp . 80 : 10.0.0.5 . 80"]);
  assert.deepEqual(elements(same, "unchanged"), ["tcp . 80"]);
  assert.equal(meshTaskOf({ ...task, request: testRequest("ingress") }, { path: "/ns/t", named: [] }), undefined);
});

test("nothing is changed before others have sent what they know; what is gone by then goes", async () => {
  const first = await open();
  first.sync();
  first.services.set("n", "a", record("a", "10.0.0.5"));
  first.services.set(
    "n",
    "b",
    record("b", "10.0.0.9", { serviceId: "gone", ingressPorts: [{ ...http, publishedPort: 99 }] }),
  );
  await first.mesh.settle();
  const published = ["tcp . 8080 : 172.18.0.2 . 8080", "tcp . 99 : 172.18.0.2 . 99"];
  assert.deepEqual(first.kernel.elements("host", host, "learntMesh"), published);
  await first.mesh[Symbol.asyncDispose]();

  const second = await open(first.kernel.restart());
  await second.kernel.sweep("/ns", signal);
  assert.deepEqual(second.kernel.elements("host", host, "learntMesh"), published);
  second.services.set("n", "c", record("c", "10.0.0.6"));
  await second.mesh.settle();
  const ns = { path: sandbox.path };
  assert.deepEqual(second.kernel.elements(ns, inside, "learntSlots"), [
    "0x06000099 . 0 : 10.0.0.9",
    "0x06008080 . 0 : 10.0.0.5",
  ]);
  const inForce = second.barrier.released("n").then(() => second.mesh.settle());
  assert.equal(await Promise.race([inForce, new Promise((resolve) => setImmediate(resolve, "not yet"))]), "not yet");
  second.sync();
  await inForce;
  assert.ok(second.kernel.elements(ns, inside, "learntSlots").includes("0x06008080 . 0 : 10.0.0.6"));
  await second.kernel.sweepPeers("host", signal);
  assert.deepEqual(second.kernel.elements("host", host, "learntMesh"), published.slice(0, 1));
});

test("a port obeys the host's input rules after a restart, before others have sent what they know", async () => {
  const table = hostTable(4, { obeysInput: true });
  const { objects } = balance(service({}, "10.0.0.5"), [4, 6]);
  const first = openFakeKernel();
  await first.reconcile("host", [table, ...objects.filter((one) => "ns" in one && one.ns === "host")], signal);
  const second = first.restart();
  await second.reconcile("host", [table], signal);
  await second.sweep("/ns", signal);
  assert.deepEqual(second.elements("host", host, "learntObeying"), ["tcp . 8080"]);
});

test("a port opens within two seconds after it can be reserved", async (t) => {
  const { services, taken, sync, hostPorts, advanceInTurns } = await open();
  const inUse = t.mock.method(hostPorts, "reserve", () => assert.fail("address already in use"));
  sync();
  services.set("n", "a", record("a", "10.0.0.5"));
  await advanceInTurns(100_000);
  assert.deepEqual([...taken], []);
  inUse.mock.restore();
  await advanceInTurns(2000);
  assert.deepEqual([...taken], ["mesh tcp 8080"]);
});

test("a port goes with its last task, and everything with the network", async () => {
  const { kernel, services, mesh, taken, sync } = await open();
  sync();
  services.set("n", "a", record("a", "10.0.0.5"));
  await mesh.settle();
  assert.deepEqual([...taken], ["mesh tcp 8080"]);
  services.delete("n", "a");
  await mesh.settle();
  assert.deepEqual([[...taken], kernel.elements("host", host, "learntMesh")], [[], []]);
  services.set("n", "a", record("a", "10.0.0.5"));
  await mesh.settle();
  await mesh.close("another", signal);
  assert.equal(taken.size, 1);
  await mesh.close("n", signal);
  assert.deepEqual([[...taken], kernel.elements("host", host, "meshes")], [[], []]);
});

test("without relays a port is published in IPv4 alone, unless its tasks take IPv6 clients", async () => {
  const { services, mesh, sync } = await open();
  sync();
  services.set("n", "a", record("a", "10.0.0.5"));
  await mesh.settle();
  const addresses = () => mesh.published().flatMap(({ bindings }) => bindings.map(({ hostAddress }) => hostAddress));
  assert.deepEqual(addresses(), ["0.0.0.0"]);
  services.set("n", "a", direct);
  await mesh.settle();
  assert.deepEqual(addresses(), ["0.0.0.0", "::"]);
});

const direct = record("a", "10.0.0.5", { ipv6: { address: parseIp("fd77:6566:7400::a00:5"), virtualIp: undefined } });
const host6 = { family: "ip6", name: "weft" } as const;

test("IPv6 clients are led in before a restarted node has learned of their service again", async () => {
  const first = await open();
  first.sync();
  first.services.set("n", "a", direct);
  await first.mesh.settle();
  await first.mesh[Symbol.asyncDispose]();
  const { kernel, mesh } = await open(first.kernel.restart());
  await kernel.sweep("/ns", signal);
  assert.ok(mesh.hasIpv6);
  assert.deepEqual(kernel.elements("host", host6, "learntMesh"), ["tcp . 8080 : fd77:6566:7400:1::2 . 8080"]);
  assert.deepEqual(kernel.elements({ path: sandbox.path }, { ...inside, family: "ip6" }, "learntSlots"), [
    "0x06008080 . 0 : fd77:6566:7400::a00:5",
  ]);
});

test("IPv4 works on a host that does not forward IPv6, or whose kernel refuses the way in", async () => {
  for (const forwards of [false, true]) {
    const refusals = new Map<string, number>();
    const { kernel, services, mesh, sync } = await open(openFakeKernel(), refusals, forwards);
    refusals.set("mesh/sandbox", 1);
    sync();
    services.set("n", "a", direct);
    await mesh.settle();
    assert.equal(mesh.published()[0]?.ipv6, "node");
    assert.equal(kernel.elements("host", host, "learntMesh").length, 1);
    assert.deepEqual(kernel.elements("host", host6, "learntMesh"), []);
  }
});

test("IPv6 clients are led in soon after the kernel or another program has stopped refusing", async (t) => {
  const refusals = new Map<string, number>();
  const { services, mesh, sync, hostPorts, advanceInTurns } = await open(openFakeKernel(), refusals);
  const reserve = hostPorts.reserve.bind(hostPorts);
  const inUse = t.mock.method(hostPorts, "reserve", (request: ReserveRequest) => {
    if (request.families.includes(6)) throw new EngineError("conflict", "address already in use");
    return reserve(request);
  });
  const state = () => [mesh.published()[0]?.ipv6, mesh.refused()];
  sync();
  services.set("n", "a", direct);
  await advanceInTurns(10_000);
  assert.deepEqual(state(), ["node", []]);
  inUse.mock.restore();
  refusals.set("mesh/sandbox", 1);
  await advanceInTurns(3000);
  assert.deepEqual(state(), ["direct", []]);
});

test("UDP flows through the sandbox end with their ingress network", async (t) => {
  const kernel = openFakeKernel();
  const flush = t.mock.method(kernel, "flushConntrack");
  const { mesh } = await open(kernel, new Map());
  await mesh.close("n", new AbortController().signal);
  const inSandbox = flush.mock.calls.map((call): readonly unknown[] => call.arguments).filter(([ns]) => ns !== "host");
  assert.deepEqual(inSandbox.at(-1)?.[1], { protocol: "udp" });
});

test("UDP flows that began before a port was published end also if the kernel refused the port at first", async (t) => {
  const [kernel, refusals] = [openFakeKernel(), new Map([["mesh/ports/udp 7936", 1]])];
  const flush = t.mock.method(kernel, "flushConntrack");
  const { services, mesh, sync, advanceInTurns } = await open(kernel, refusals);
  const searched = () => new Set(flush.mock.calls.map(({ arguments: [ns] }) => ns));
  sync();
  services.set("n", "a", record("a", "10.0.0.5", { ingressPorts: [{ ...http, protocol: "udp" }] }));
  await mesh.settle();
  assert.deepEqual(searched(), new Set());
  await advanceInTurns(3000);
  await mesh.settle();
  assert.deepEqual(searched(), new Set(["host", { path: sandbox.path }]));
});

test("a connection to a lost task is reset although another service's task has got its address", async () => {
  const matches: ConntrackMatch[] = [];
  const kernel = { links: () => [], flushConntrack: async (_: unknown, match: ConntrackMatch) => matches.push(match) };
  using flows = new MeshFlows({ kernel, log: silentLog }, sandbox, async () => {});
  const services = new ServiceTable();
  services.watch("n", (service) => flows.changed(service));
  const lost = record("a", "10.0.0.5");
  flows.abandoned(lost);
  services.set("n", "b", record("b", "10.0.0.5", { ingressPorts: [{ ...http, publishedPort: 9090 }] }));
  await flows.cutPending();
  const isReset = (port: number) =>
    matches.some((match) => match.isTranslation?.({ address: sandbox.uplink.address, port, backend: lost.address }));
  assert.deepEqual([8080, 9090].map(isReset), [true, false]);
});

test("a task whose record ends and begins again keeps its opening connections, unlike its address", async () => {
  const matches: ConntrackMatch[] = [];
  const kernel = { links: () => [], flushConntrack: async (_: unknown, match: ConntrackMatch) => matches.push(match) };
  using flows = new MeshFlows({ kernel, log: silentLog }, sandbox, async () => {});
  const services = new ServiceTable();
  services.watch("n", (service) => flows.changed(service));
  services.set("n", "a", record("a", "10.0.0.5"));
  for (const next of ["a", "b"]) {
    services.delete("n", "a");
    flows.abandoned(record("a", "10.0.0.5"));
    services.set("n", next, record(next, "10.0.0.5"));
    await flows.cutPending();
    assert.equal(matches.length > 0, next === "b");
  }
});

test("while an update changes the ports, each leads to the tasks that have it", async () => {
  const { kernel, services, mesh, sync } = await open();
  sync();
  const moved = { ingressPorts: [{ ...http, publishedPort: 9090 }] };
  const buckets = async () => {
    await mesh.settle();
    return kernel.elements({ path: sandbox.path }, inside, "learntSlots");
  };
  services.set("n", "b", record("b", "10.0.0.5"));
  services.set("n", "c", record("c", "10.0.0.6"));
  // The id of this service comes first, but it must not speak for the others.
  services.set("n", "a", record("a", "10.0.0.7", moved));
  assert.deepEqual(await buckets(), [
    "0x06008080 . 0 : 10.0.0.5",
    "0x06008080 . 1 : 10.0.0.6",
    "0x06009090 . 0 : 10.0.0.7",
  ]);
  services.set("n", "b", record("b", "10.0.0.5", { phase: "draining" }));
  assert.deepEqual(await buckets(), ["0x06008080 . 0 : 10.0.0.6", "0x06009090 . 0 : 10.0.0.7"]);
  services.set("n", "c", record("c", "10.0.0.6", { phase: "draining" }));
  assert.deepEqual(await buckets(), ["0x06009090 . 0 : 10.0.0.7"]);
  assert.deepEqual(kernel.elements("host", host, "learntMesh"), ["tcp . 9090 : 172.18.0.2 . 9090"]);
});

test("taking the mesh down goes on where the kernel refused", async () => {
  const refusals = new Map<string, number>();
  const { kernel, services, mesh, taken, sync } = await open(openFakeKernel(), refusals);
  sync();
  services.set("n", "a", record("a", "10.0.0.5"));
  await mesh.settle();
  refusals.set("mesh/ports/tcp 7936", 1);
  await assert.rejects(mesh.close("n", signal), /refused/);
  assert.deepEqual([...taken], ["mesh tcp 8080"]);
  await mesh.close("n", signal);
  assert.deepEqual([[...taken], kernel.elements("host", host, "learntMesh")], [[], []]);
});

test("a task knows the way back to every entry of ours, and to no other engine's", async () => {
  const kernel = openFakeKernel();
  const ns = { path: "/ns/t" };
  await kernel.reconcile("sandbox", [{ kind: "netns", path: ns.path }], signal);
  kernel.addForeignLink(ns, task.interfaceName);
  const address = { address: parseIp("10.0.0.5"), prefix: 24 };
  await kernel.reconcile("address", [{ kind: "address", ns, link: task.interfaceName, address }], signal);
  let report: (endpointId: string, peer: OverlayPeer | undefined) => void = () => {};
  const peerTable = {
    watchPeers: (_: string, listener: typeof report) => {
      report = listener;
      return { [Symbol.dispose]() {} };
    },
  } as unknown as PeerTable;
  const refusals = new Map([[`mesh/task/${task.id}/10.0.0.3`, 1]]);
  let again = () => {};
  const after: Clock["after"] = (_delayMs, run) => {
    again = run;
    return { [Symbol.dispose]() {} };
  };
  const clock = { ...systemClock, after };
  await using tasks = new MeshTasks({ kernel: refusing(kernel, refusals), peerTable, clock, log: silentLog });
  tasks.setOwn(task.networkId, [parseIp("10.0.0.2")]);
  await tasks.ensure(task, { path: ns.path, named: [] }, signal);
  const peer = (last: number, isEntry: boolean): OverlayPeer => ({
    endpointId: `${last}`,
    address: { address: parseIp(`10.0.0.${last}`), prefix: 24 },
    mac: task.mac as OverlayPeer["mac"],
    vtep: parseIp("192.0.2.1"),
    isEntry,
  });
  report("3", peer(3, true));
  report("4", peer(4, false));
  await tasks.settle();
  const entries = () => kernel.elements(ns, inside, "learntEntries").map((text) => text.slice(0, 17));
  assert.deepEqual(entries(), ["02:42:0a:00:00:02"], "the kernel refused the other one");
  again();
  await tasks.settle();
  assert.deepEqual(entries(), ["02:42:0a:00:00:02", "02:42:0a:00:00:03"]);
  report("3", undefined);
  await tasks.settle();
  assert.deepEqual(entries(), ["02:42:0a:00:00:02"]);
  await tasks.remove(task.id, signal);
  assert.deepEqual(kernel.tables(ns), []);
});

test("a limited port is translated only at its addresses, and guarded where weftd relays it", () => {
  const limitedTo = ["10.1.0.5", "fd00::5"].map((address) => ({
    protocol: "tcp" as const,
    containerPort: 8080,
    hostPort: 8080,
    hostAddress: parseIp(address),
  }));
  const { objects } = balance(service({}, "10.0.0.5"), [4, 6], { bindings: limitedTo, hostRanges: [] });
  assert.deepEqual([...elements(objects, "learntMesh"), ...elements(objects, "learntObeying")], []);
  assert.deepEqual(elements(objects, "learntLimitedTo"), ["10.1.0.5 . tcp . 8080 : 172.18.0.2 . 8080"]);
  assert.deepEqual(elements(objects, "limitedRelayed"), ["fd00::5 . tcp . 8080"]);
});

test("the settings or a single task limit a port, whatever the other tasks say", () => {
  const open = service({}, "10.0.0.5", "10.0.0.6");
  const hostRanges = [parseCidr("10.1.0.0/24")];
  const backends = open.backends.map((one, i) => (i === 0 ? one : { ...one, ingressPorts: [{ ...http, hostRanges }] }));
  assert.equal(portLimitOf(http, open), undefined);
  assert.deepEqual(portLimitOf(http, { ...open, backends }), hostRanges);
  assert.deepEqual(portLimitOf(http, { ...open, backends, publishOn: "127.0.0.1:99" }), hostRanges);
  assert.deepEqual(portLimitOf(http, { ...open, backends, publishOn: "127.0.0.1" }), [parseCidr("127.0.0.1/32")]);
});
