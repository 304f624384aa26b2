// Checks how the balancers, DNS, the proxy and flows treat a task, for every combination of the facts about it and
// about a second task of its service.
// `expectedOf` states the rules from those facts, and knows nothing of traffic states.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { openNameTable } from "../../src/core/network/dns/mod.ts";
import { balancePorts } from "../../src/core/network/ingress/port-desired.ts";
import { PortOwners } from "../../src/core/network/ingress/port-owners.ts";
import { usualBalancing } from "../../src/core/network/model/balancing.ts";
import type { ServicePort, TaskPhase } from "../../src/core/network/model/model.ts";
import type { ServiceSettings } from "../../src/core/network/model/service-settings.ts";
import type { RemoteName } from "../../src/core/network/model/swarm.ts";
import { BalancedFamily } from "../../src/core/network/services/balanced-family.ts";
import { balance, overIpv6 } from "../../src/core/network/services/balancer-table.ts";
import { Discovery } from "../../src/core/network/services/discovery.ts";
import { DrainAcks } from "../../src/core/network/services/drain-acks.ts";
import { type ServiceState, ServiceTable } from "../../src/core/network/services/service-table.ts";
import { noPeers } from "../../src/core/network/testing/fake.ts";
import { standbyTasksOf, tasksOf } from "../../src/features/http-routing/backend-tasks.ts";
import type { Backend as ProxyBackend } from "../../src/features/http-routing/table.ts";
import { Hub } from "../../src/lib/base/async.ts";
import { systemClock } from "../../src/lib/base/clock.ts";
import { type IpAddress, parseCidr, parseIp } from "../../src/lib/base/ip.ts";

interface Facts {
  readonly phase: TaskPhase;
  readonly isNodeSilent: boolean;
  readonly isBlocked: boolean;
  readonly isOfPreviousRelease: boolean;
}

interface Situation {
  /** The first task is the one that is examined. Only it has an IPv6 address. */
  readonly tasks: readonly [Facts, ...Facts[]];
  readonly update: "none" | "before the switch" | "after the switch";
}

/** A `fallback` address is in an answer only if nothing else has the name. */
type Listed = "yes" | "fallback" | "no";

interface Treatment {
  readonly virtualIp: boolean;
  readonly virtualIpv6: boolean;
  readonly mesh: boolean;
  /** Whether a port that only this task publishes is open. */
  readonly ownPort: boolean;
  readonly proxy: boolean;
  readonly oldAssets: boolean;
  readonly keepsFlows: boolean;
  readonly taskName: Listed;
  readonly inTasksName: Listed;
  readonly inRoundRobinName: Listed;
  readonly virtualIpName: Listed;
  readonly resolvesInIpv6: boolean;
  readonly hasSrv: boolean;
  readonly hasReverseName: boolean;
  readonly confirmsDrain: boolean;
  readonly keepsConfirmation: boolean;
}

function expectedOf({ tasks, update }: Situation): Treatment {
  const [task] = tasks;
  const backends = tasks.filter(({ phase }) => phase !== "starting");

  // A node that does not answer counts only while another task's node does.
  const active = backends.filter(({ phase }) => phase === "active");
  const answering = active.filter(({ isNodeSilent }) => !isNodeSilent);
  const usable = answering.length > 0 ? answering : active;

  // The release that a blue-green update has not chosen is idle, unless the chosen one has no task.
  const chosen = usable.filter(({ isOfPreviousRelease }) => isOfPreviousRelease === (update === "before the switch"));
  const taking = update === "none" || chosen.length === 0 ? usable : chosen;

  const isBackend = backends.includes(task);
  const isUsable = usable.includes(task);
  const isTaking = taking.includes(task);
  const isIdle = isUsable && !isTaking;
  const isLost = task.isNodeSilent && !isTaking;
  const isDraining = task.phase === "draining" && !task.isNodeSilent;
  const isPassedOver = task.isBlocked && taking.some(({ isBlocked }) => !isBlocked);

  function listed(one: Facts): Listed {
    if (!usable.includes(one)) return "no";
    return taking.includes(one) && one.isNodeSilent ? "fallback" : "yes";
  }
  function listedInRoundRobin(one: Facts): Listed {
    const isAvoided = one.isBlocked || !taking.includes(one);
    return usable.includes(one) && isAvoided ? "fallback" : listed(one);
  }
  /** For a name that both tasks have. */
  function besideOthers(listedOf: (one: Facts) => Listed): Listed {
    const isDisplaced = listedOf(task) === "fallback" && tasks.some((one) => listedOf(one) === "yes");
    return isDisplaced ? "no" : listedOf(task);
  }
  const anyName = backends.length > 0 ? "fallback" : "no";

  return {
    virtualIp: isTaking && !isPassedOver,
    virtualIpv6: isTaking,
    mesh: isTaking && !isPassedOver,
    ownPort: isTaking || (isBackend && taking.length === 0),
    proxy: isTaking && !isPassedOver,
    oldAssets: isIdle && update === "after the switch" && !task.isBlocked,
    keepsFlows: isBackend && !isLost && !isPassedOver,
    taskName: isDraining ? "fallback" : listed(task),
    inTasksName: besideOthers(listed),
    inRoundRobinName: besideOthers(listedInRoundRobin),
    virtualIpName: backends.some((one) => listed(one) === "yes") ? "yes" : anyName,
    resolvesInIpv6: isBackend && taking.every((one) => one === task),
    hasSrv: isUsable,
    hasReverseName: isUsable || isDraining,
    confirmsDrain: isDraining,
    keepsConfirmation: !isUsable,
  };
}

const network = { id: "n", hasNames: true };
const virtualIp = parseIp("10.0.1.2");
const sharedPort: ServicePort = { name: "", protocol: "tcp", publishedPort: 8080, targetPort: 80 };
const addressOf = (index: number) => parseIp(`10.0.1.${10 + index}`);
const nodeOf = (index: number) => parseIp(`192.168.1.${10 + index}`);
const examined = { address: addressOf(0), ipv6: parseIp("fd00::10"), endpointId: "e0", name: "web.1.t0" };

function recordOf(index: number, phase: TaskPhase): RemoteName {
  return {
    endpointId: `e${index}`,
    name: `web.1.t${index}`,
    serviceName: "web",
    serviceId: "svc",
    virtualIp,
    address: addressOf(index),
    ...(index === 0 && { ipv6: { address: examined.ipv6, virtualIp: parseIp("fd00::2") } }),
    serviceAliases: [],
    taskAliases: [],
    phase,
    ingressPorts: [sharedPort, { ...sharedPort, publishedPort: 9000 + index }],
    isWeft: true,
    ...usualBalancing,
    owner: nodeOf(index),
  };
}

/** A node that knows these facts. */
async function openNode({ tasks, update }: Situation, mode: "vip" | "dnsrr") {
  const indexesOf = (is: (task: Facts) => boolean) => tasks.flatMap((task, index) => (is(task) ? index : []));
  const previousTasks = indexesOf((task) => task.isOfPreviousRelease).map((index) => `t${index}`);
  const blocked = indexesOf((task) => task.isBlocked).map((index) => `e${index}`);
  const settings: ServiceSettings = {
    serviceId: "svc",
    version: 1,
    task: usualBalancing,
    namedPorts: [],
    virtualIps: {},
    ...(update !== "none" && { blueGreen: { previousTasks, isSwitched: update === "after the switch" } }),
  };

  const names = openNameTable();
  const services = new ServiceTable({ get: () => settings, changes: new Hub() }, undefined, {
    isBlocked: (_networkId, endpointId) => blocked.includes(endpointId),
    changes: new Hub(),
  });
  const discovery = new Discovery({ names, services, balanced: async () => {} });

  services.setUnreachable(new Set(indexesOf((task) => task.isNodeSilent).map(nodeOf)));
  for (const [index, { phase }] of tasks.entries()) {
    discovery.set(network, { ...recordOf(index, phase), ...(mode === "dnsrr" && { virtualIp: undefined }) });
  }
  await nextTurn();

  const empty = { ...usualBalancing, networkId: "n", serviceId: "svc", name: "web", virtualIp, backends: [] };
  const service: ServiceState = services.services("n")[0] ?? empty;
  return { names, service, view: names.view(() => [{ id: "n", name: "front", links: new Map() }]) };
}

type Node = Awaited<ReturnType<typeof openNode>>;

/** Looks the name up twice, the second time with a container that has it too. */
function listing({ names, view }: Node, name: string, address: IpAddress): Listed {
  const isListed = () => view.lookup(name, 4)?.includes(address) === true;
  const isListedAlone = isListed();

  names.set("n", "rival", { names: [name], addresses: [parseIp("10.0.1.99")] });
  const isListedBesideRival = isListed();
  names.delete("n", "rival");

  if (isListedBesideRival) return "yes";
  return isListedAlone ? "fallback" : "no";
}

/** Whether the node confirms the task's drain after it has seen these states. */
async function isConfirmed(states: readonly ServiceState[]): Promise<boolean> {
  const changes = new Hub<ServiceState>();
  const services = new ServiceTable();
  services.watch = (_networkId, listener) => changes.listen(listener);
  let confirmed: readonly string[] = [];
  using acks = new DrainAcks({
    services,
    peerTable: {
      ...noPeers,
      publishDrainAcks: (_networkId, endpoints) => {
        confirmed = endpoints;
      },
    },
    clock: systemClock,
    isOwn: () => false,
    inForce: async () => {},
    diverted: async () => {},
  });

  acks.join("n");
  for (const state of states) changes.emit(state);
  await nextTurn();
  await nextTurn();
  return confirmed.includes(examined.endpointId);
}

function meshBucketsOf(service: ServiceState): readonly IpAddress[] {
  const sandbox = {
    path: "/ns/ingress_sbox",
    ingress: { link: "eth0", address: parseIp("10.0.0.2") },
    subnets: [parseCidr("10.0.0.0/24")],
    mtuBytes: 1450,
    uplink: { link: "eth1", address: parseIp("172.18.0.2") },
  };
  const reserved = {
    port: sharedPort,
    service,
    hostRanges: undefined,
    bindings: [],
    holder: "",
    ipv6: "unasked",
  } as const;
  const { ports } = balancePorts([reserved], service, { sandbox, obeyingFamilies: [], bucketsBefore: () => [] });
  return ports.flatMap(({ buckets }) => buckets);
}

const calm: Facts = { phase: "active", isNodeSilent: false, isBlocked: false, isOfPreviousRelease: false };
const { service: whileDraining } = await openNode({ tasks: [{ ...calm, phase: "draining" }], update: "none" }, "vip");
const route = { targets: [{ network: "n", serviceId: "svc", port: 80 }], options: {} } as unknown as ProxyBackend;

async function observe(situation: Situation): Promise<Treatment> {
  const node = await openNode(situation, "vip");
  const roundRobin = await openNode(situation, "dnsrr");
  const { service, view } = node;
  const { address } = examined;

  const family = new BalancedFamily(4);
  family.put(service);
  const joined = new Map([["n", { services: new Map([["svc", service]]) }]]);
  const isExamined = (one: { readonly address: string }) => one.address === address;

  const hasSrv = view.lookupPort("web", "80", "tcp")?.some(({ addresses }) => addresses.includes(address)) === true;

  return {
    virtualIp: balance(service, []).buckets.includes(address),
    virtualIpv6: balance(overIpv6(service), [], 6).buckets.includes(examined.ipv6),
    mesh: meshBucketsOf(service).includes(address),
    ownPort: new PortOwners().put(service).some((keys) => [...keys.values()].flat().includes("tcp 9000")),
    proxy: tasksOf(route, joined).some(isExamined),
    oldAssets: standbyTasksOf(route, joined).some(isExamined),
    keepsFlows: family.isBackend(address),
    taskName: listing(node, examined.name, address),
    inTasksName: listing(node, "tasks.web", address),
    inRoundRobinName: listing(roundRobin, "web", address),
    virtualIpName: listing(node, "web", virtualIp),
    resolvesInIpv6: view.lookup("web", 6)?.length === 1,
    hasSrv,
    hasReverseName: view.reverse(address) !== undefined,
    confirmsDrain: await isConfirmed([service]),
    keepsConfirmation: await isConfirmed([whileDraining, service]),
  };
}

function* allFacts(): Generator<Facts> {
  for (const phase of ["starting", "active", "draining"] as const) {
    for (const isNodeSilent of [false, true]) {
      for (const isBlocked of [false, true]) {
        for (const isOfPreviousRelease of [false, true]) yield { phase, isNodeSilent, isBlocked, isOfPreviousRelease };
      }
    }
  }
}

function* situationsOf(update: Situation["update"]): Generator<Situation> {
  for (const task of allFacts()) {
    yield { tasks: [task], update };
    for (const other of allFacts()) yield { tasks: [task, other], update };
  }
}

for (const update of ["none", "before the switch", "after the switch"] as const) {
  test(`a task gets the traffic that the facts about it call for (blue-green update: ${update})`, async () => {
    for (const situation of situationsOf(update)) {
      assert.deepEqual(await observe(situation), expectedOf(situation), JSON.stringify(situation));
    }
  });
}
