// Networks lose their subnets while leaders and nodes die, and services are renamed. The oracles: no name that a task
// has resolved ever leads elsewhere, and in the end the swarm is like one whose networks were created so.
import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import type { Clock } from "../../src/lib/base/clock.ts";
import { formatCidr, networkOf, parseCidr } from "../../src/lib/base/ip.ts";
import { silentLog } from "../../src/lib/base/log.ts";
import { seedsOf } from "../../src/lib/base/testing-search.ts";
import { NetworkCalls } from "../../src/lib/wire/gen/node_networks_pb.ts";
import { NetworkSchema, type Service, ServiceSchema } from "../../src/lib/wire/gen/swarm_objects_pb.ts";
import { EndpointSpecSchema } from "../../src/lib/wire/gen/swarm_specs_pb.ts";
import {
  NetworkAttachmentConfigSchema,
  NodeDescriptionSchema,
  NodeStatus_State,
  UpdateConfig_UpdateOrder,
} from "../../src/lib/wire/gen/swarm_types_pb.ts";
import { AddressPointers, auditAddresses } from "../../src/swarm/manager/allocator/addresses.ts";
import { Allocator } from "../../src/swarm/manager/allocator/allocator.ts";
import { allocateNodes, nodesTouched } from "../../src/swarm/manager/allocator/attachments.ts";
import { allocateNetwork } from "../../src/swarm/manager/allocator/networks.ts";
import { PortPointers } from "../../src/swarm/manager/allocator/ports.ts";
import { planNetworkUpdate } from "../../src/swarm/manager/control/network-update.ts";
import { Renumbering } from "../../src/swarm/manager/control/renumbering.ts";
import { removeService } from "../../src/swarm/manager/control/service-writes.ts";
import { ServiceWorld } from "../../src/swarm/manager/orchestrator/testing.ts";
import { serviceSpec, updateConfig } from "../../src/swarm/manager/orchestrator/testing-specs.ts";
import { Scheduler } from "../../src/swarm/manager/scheduler/scheduler.ts";
import { channelTo, type NodeHandlers, provide } from "../../src/swarm/shared/calls/channel.ts";
import { newCapabilities } from "../../src/swarm/shared/node-release.ts";
import type { Draft, ObjectStore } from "../../src/swarm/shared/state/objects.ts";
import { isLive } from "../../src/swarm/shared/state/tasks.ts";
import { orderFiles } from "./ordered-files.ts";

orderFiles();

const nodeIds = ["n1", "n2", "n3", "n4"];
const moves = [
  { id: "ingress", from: "10.1.0.0/24", to: "10.11.0.0/24" },
  { id: "front", from: "10.2.0.0/24", to: "10.12.0.0/24" },
  { id: "back", from: "10.3.0.0/24", to: "10.13.0.0/25" },
] as const;

interface Wanted {
  readonly name: string;
  readonly aliases: readonly string[];
  readonly networks: readonly string[];
  readonly port: number | undefined;
  readonly replicas: number;
}

/** The leader's loops. A node has applied what the store has for it. */
function lead({ objects, clock }: { readonly objects: ObjectStore; readonly clock: Clock }): Disposable {
  const loops = new DisposableStack();
  const pointers = { addresses: new AddressPointers(), ports: new PortPointers() };
  const common = { objects, clock, log: silentLog };
  const reallocate = (draft: Draft) =>
    void allocateNodes(draft, nodesTouched(draft, draft.edited()), pointers.addresses);
  const to = (nodeId: string) => {
    const getAppliedNetwork = ({ networkId }: { readonly networkId: string }) => {
      const attachment = objects.get("node", nodeId)?.attachments.find(({ network }) => network?.id === networkId);
      return { subnets: attachment?.network?.ipam?.configs.map(({ subnet }) => subnet) ?? [] };
    };
    return channelTo([provide(NetworkCalls, { getAppliedNetwork } as unknown as NodeHandlers<typeof NetworkCalls>)]);
  };
  loops.use(new Allocator({ ...common, pointers })).start();
  loops.use(new Scheduler({ ...common, reallocate })).start();
  loops.use(new Renumbering({ ...common, features: [], pointers: pointers.addresses, nodes: { to } })).start();
  return loops;
}

async function open(seed: number, subnet: "from" | "to"): Promise<ServiceWorld> {
  const world = await ServiceWorld.open({ nodes: nodeIds.length, seed, scheduler: lead });
  const description = create(NodeDescriptionSchema, { weftVersion: "1.0.0", weftCapabilities: [...newCapabilities] });
  for (const id of nodeIds) await world.changeNode(id, (node) => ({ ...node, description }));
  await world.objects.write((draft) => {
    for (const move of moves) {
      const ipam = { configs: [{ subnet: move[subnet] }] };
      const spec = { annotations: { name: move.id }, ingress: move.id === "ingress", ipam };
      const network = create(NetworkSchema, { id: move.id, spec });
      draft.put("network", allocateNetwork(network, { others: draft.list("network"), pools: [] }));
    }
  });
  return world;
}

async function add(world: ServiceWorld, { name, aliases, networks, port, replicas }: Wanted): Promise<void> {
  const attachments = networks.map((target) =>
    create(NetworkAttachmentConfigSchema, { target, aliases: [...aliases] }),
  );
  const update = updateConfig({ order: UpdateConfig_UpdateOrder.START_FIRST, delayMs: 1000 });
  const spec = serviceSpec(name, { replicas, update, task: { networks: attachments } });
  if (port !== undefined)
    spec.endpoint = create(EndpointSpecSchema, { ports: [{ targetPort: 80, publishedPort: port }] });
  await world.objects.write((draft) =>
    draft.put("service", create(ServiceSchema, { id: name, spec, specVersion: { index: 1n } })),
  );
  await world.settle();
}

/** Lets each task resolve all names once when it runs, as nginx does, and checks at each write where these addresses lead. */
function watchCallers(world: ServiceWorld, faults: Set<string>): void {
  const resolved = new Map<string, readonly { readonly name: string; readonly addr: string }[]>();
  const hasName = ({ id, spec }: Service, name: string) =>
    id === name || spec?.task?.networks[0]?.aliases.includes(name);
  const hasAddress = ({ endpoint, weftFormerVirtualIps }: Service, addr: string) =>
    [...(endpoint?.virtualIps ?? []), ...weftFormerVirtualIps].some((one) => one.addr === addr);

  world.watch = () => {
    const services = world.objects.list("service");
    const subnets = world.objects
      .list("network")
      .flatMap(({ ipam }) => ipam?.configs.map(({ subnet }) => subnet) ?? []);
    for (const task of services.flatMap(({ id }) => world.running(id))) {
      const own = task.networks.map(({ network }) => network?.id).filter((id) => id !== "ingress");
      const visible = () =>
        services.flatMap(({ id: name, endpoint }) =>
          (endpoint?.virtualIps ?? []).flatMap(({ networkId, addr }) =>
            own.includes(networkId) ? { name, addr } : [],
          ),
        );
      const names = resolved.get(task.id) ?? visible();
      resolved.set(task.id, names);

      for (const { name, addr } of names) {
        const reached = services.filter((service) => hasAddress(service, addr));
        if (reached.length !== 1 || !reached.every((one) => hasName(one, name)))
          faults.add(`${task.id} has lost ${name} at ${addr}`);
      }
      const used = [...task.networks.flatMap(({ addresses }) => addresses), ...names.map(({ addr }) => addr)];
      for (const addr of used)
        if (!subnets.includes(subnetOf(addr))) faults.add(`${task.id} uses ${addr}, whose subnet is gone`);
    }
  };
}

function subnetOf(addr: string): string {
  return formatCidr(networkOf(parseCidr(addr)));
}

/** Everything about addresses, but for the choice within a subnet and the places of tasks. */
function describe({ objects }: ServiceWorld) {
  const sorted = (lines: readonly unknown[]) => lines.map((line) => JSON.stringify(line)).sort();
  const tasks = objects.list("task").filter(isLive);
  const needs = (nodeId: string, networkId: string) =>
    networkId === "ingress" ||
    tasks.some((task) => task.nodeId === nodeId && task.networks.some(({ network }) => network?.id === networkId));
  return {
    networks: sorted(
      objects.list("network").map(({ id, spec, ipam }) => ({
        id,
        named: spec?.ipam?.configs.map(({ subnet }) => subnet),
        subnets: ipam?.configs.map(({ subnet, gateway, weftRetiring }) => [subnet, gateway, weftRetiring]),
      })),
    ),
    services: sorted(
      objects.list("service").map(({ id, endpoint }) => ({
        id,
        ports: endpoint?.ports.map(({ publishedPort }) => publishedPort),
        virtualIps: endpoint?.virtualIps.map(({ addr }) => subnetOf(addr)),
      })),
    ),
    tasks: sorted(
      tasks.map(({ serviceId, networks }) => [serviceId, networks.flatMap(({ addresses }) => addresses.map(subnetOf))]),
    ),
    misfitNodes: objects.list("node").flatMap(({ id: nodeId, attachments }) =>
      moves.flatMap(({ id, to }) => {
        const held = attachments
          .filter(({ network }) => network?.id === id)
          .flatMap(({ addresses }) => addresses.map(subnetOf));
        return held.join() === (needs(nodeId, id) ? to : "") ? [] : `${nodeId} has [${held}] on ${id}`;
      }),
    ),
    duplicates: auditAddresses(objects),
  };
}

const seeds = seedsOf({ sample: 4, round: 20 });

for (const seed of seeds) {
  test(`renumbered networks are like those that were created so (SEED=${seed})`, async () => {
    const world = await open(seed, "from");
    const below = (bound: number) => world.random.below(bound);
    const wanted = Array.from(
      { length: 5 },
      (_, i): Wanted => ({
        name: `s${i}`,
        aliases: [],
        networks: [["front"], ["back"], ["front", "back"]][below(3)] ?? [],
        port: below(2) === 0 ? 8000 + i : undefined,
        replicas: 1 + below(3),
      }),
    );
    const faults = new Set<string>();
    watchCallers(world, faults);
    for (const one of wanted) await add(world, one);

    const renumber = ({ id, from, to }: (typeof moves)[number]) =>
      world.objects.write((draft) => {
        const subnets = { addSubnets: [{ subnet: to, auxiliary: {} }], removeSubnets: [from] };
        const update = { networkId: id, ...subnets, addLabels: {}, removeLabels: [], dryRun: false };
        draft.put("network", planNetworkUpdate(draft, update, []).network);
      });
    const rename = async () => {
      const old = wanted.shift() ?? assert.fail();
      const renamed = { ...old, name: `new-${old.name}`, aliases: [old.name], port: undefined };
      wanted.push(renamed);
      await add(world, renamed);
      await world.objects.write((draft) => removeService(draft, old.name, []));
    };
    const lost = nodeIds[below(nodeIds.length)] ?? assert.fail();
    const acts = [
      ...moves.map((move) => () => renumber(move)),
      ...Array.from({ length: 4 }, () => () => world.restartManager()),
      rename,
      rename,
      () => world.setState(lost, NodeStatus_State.DOWN),
    ];
    while (acts.length > 0) {
      await acts.splice(below(acts.length), 1)[0]?.();
      for (let steps = below(6); steps > 0; steps--) await world.step();
      if (below(3) === 0) await world.run(below(2000));
    }

    await world.run(120_000);
    const subnets = moves.map(({ id }) =>
      world.objects
        .get("network", id)
        ?.ipam?.configs.map(({ subnet }) => subnet)
        .join(),
    );
    assert.deepEqual(
      subnets,
      moves.map(({ to }) => to),
      "a node that is down holds nothing up",
    );
    await world.setState(lost, NodeStatus_State.READY);
    await world.run(60_000);
    assert.deepEqual([...faults], []);

    const created = await open(seed, "to");
    for (const one of wanted) await add(created, one);
    assert.deepEqual(describe(world), describe(created));
    assert.deepEqual(describe(world).misfitNodes, []);
  });
}
