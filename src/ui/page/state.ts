import type { AddressStatus, Finding, NodeTunnels, PeerStatus } from "../../api/mod.ts";
import type {
  ContainerView,
  HostView,
  Kind,
  Lists,
  Message,
  NetworkView,
  NodeView,
  ServiceView,
  TaskView,
} from "../model.ts";
import { noTraffic, type Traffic } from "./traffic.ts";

type Tables = { readonly [K in Kind]: ReadonlyMap<string, Lists[K]> };

/** Everything that the page knows. */
export interface PageState extends Tables {
  readonly host: HostView | undefined;
  /** Whether all lists have arrived once. */
  readonly isReady: boolean;
  /** The reason why the daemon does not answer; undefined while it does. */
  readonly lost: string | undefined;
  readonly findings: readonly Finding[];
  readonly tunnels: readonly NodeTunnels[];
  readonly addresses: readonly AddressStatus[];
  readonly peers: readonly PeerStatus[];
}

export const emptyState: PageState = {
  host: undefined,
  isReady: false,
  lost: undefined,
  findings: [],
  tunnels: [],
  addresses: [],
  peers: [],
  nodes: new Map(),
  services: new Map(),
  tasks: new Map(),
  networks: new Map(),
  containers: new Map(),
};

/** The world after a message. Pure. */
export function applyMessage(world: PageState, message: Message): PageState {
  switch (message.kind) {
    case "host":
      return { ...world, host: message.host, lost: undefined };
    case "ready":
      return { ...world, isReady: true };
    case "lost":
      return { ...world, lost: message.why };
    case "findings":
      return { ...world, findings: message.findings };
    case "addresses":
      return { ...world, addresses: message.addresses };
    case "peers":
      return { ...world, peers: message.peers };
    case "tunnels":
      return { ...world, tunnels: message.nodes };
    case "quiet":
    case "traffic":
    case "flows":
      return world;
    case "all":
      return { ...world, [message.of]: new Map(message.items.map((item) => [item.id, item])) };
    case "some": {
      const table = new Map<string, Lists[Kind]>(world[message.of]);
      const found = new Set(message.items.map(({ id }) => id));
      for (const id of message.ids) if (!found.has(id)) table.delete(id);
      for (const item of message.items) table.set(item.id, item);
      return { ...world, [message.of]: table };
    }
  }
}

/** The state of a task, reduced to the differences that matter to a person. */
export type Condition = "running" | "starting" | "stopping" | "failed" | "lost" | "ended";

const startingStates = ["new", "pending", "assigned", "accepted", "preparing", "ready", "starting"];
const failedStates = ["failed", "rejected", "orphaned"];

export function conditionOf(task: TaskView, node: NodeView | undefined): Condition {
  const isWanted = task.desired === "running" || task.desired === "ready" || task.desired === "complete";
  if (failedStates.includes(task.state)) return "failed";
  const isStarting = startingStates.includes(task.state);
  if ((!isStarting || !isWanted) && task.state !== "running") return "ended";
  if (node?.state === "down") return "lost";
  if (isStarting) return "starting";
  return isWanted ? "running" : "stopping";
}

/** Something that is on networks: a service, or a plain container. */
export interface Member {
  readonly key: string;
  readonly name: string;
  readonly page: "services" | "containers";
  readonly networks: ReadonlyMap<string, string>;
}

/** The world sorted by what belongs together. It is computed once for each change. */
export interface Index {
  readonly world: PageState;
  readonly traffic: Traffic;
  readonly nodes: readonly NodeView[];
  readonly services: readonly ServiceView[];
  readonly networks: readonly NetworkView[];
  /** Only plain containers, without those of services. */
  readonly containers: readonly ContainerView[];
  /**
   * The tasks of each service that run, start or stop, sorted by slot. A failed task is only there until another one
   * has its slot.
   */
  readonly current: ReadonlyMap<string, readonly Placed[]>;
  readonly onNode: ReadonlyMap<string, readonly Placed[]>;
  /** All known tasks of each service, the newest first. */
  readonly history: ReadonlyMap<string, readonly Placed[]>;
  readonly members: readonly Member[];
  /** The colours of services and networks by id, as hues in degrees. */
  readonly hues: ReadonlyMap<string, number>;
}

export interface Placed {
  readonly task: TaskView;
  readonly name: string;
  readonly service: ServiceView | undefined;
  readonly node: NodeView | undefined;
  readonly condition: Condition;
}

/** Sorts `web.10` after `web.9`. The collator is made only once, which is ten times as fast as `localeCompare`. */
const { compare } = new Intl.Collator("en", { numeric: true });
const byName = (a: { readonly name: string }, b: { readonly name: string }) => compare(a.name, b.name);

export function indexOf(world: PageState): Index {
  const services = [...world.services.values()].sort(byName);
  const placed = [...world.tasks.values()]
    .filter(({ service }) => service !== "")
    .map((task) => place(task, world))
    .sort((a, b) => b.task.createdMs - a.task.createdMs);
  const history = Map.groupBy(placed, ({ task }) => task.service);
  const current = new Map([...history].map(([service, all]) => [service, currentOf(all)]));
  const containers = [...world.containers.values()].sort(byName);
  return {
    world,
    traffic: noTraffic,
    services,
    nodes: [...world.nodes.values()].sort(byName),
    networks: [...world.networks.values()].sort((a, b) => Number(b.isOfSwarm) - Number(a.isOfSwarm) || byName(a, b)),
    containers,
    current,
    onNode: Map.groupBy([...current.values()].flat().sort(byName), ({ task }) => task.node),
    history,
    members: [...services.map(serviceMember), ...containerMembers(world, containers)],
    hues: new Map([...huesOf(services), ...huesOf([...world.networks.values()])]),
  };
}

const hueCount = 12;

/**
 * Chooses a colour by the name, or the next one if an older object has it. So objects keep their colours when new ones
 * are added.
 */
function huesOf(
  all: readonly Pick<ServiceView, "id" | "name" | "createdMs">[],
): readonly (readonly [string, number])[] {
  let taken = new Set<number>();
  return [...all]
    .sort((a, b) => a.createdMs - b.createdMs)
    .map(({ id, name }) => {
      if (taken.size === hueCount) taken = new Set();
      let hue = [...name].reduce((hash, letter) => (hash * 31 + (letter.codePointAt(0) ?? 0)) % 65_521, 7) % hueCount;
      while (taken.has(hue)) hue = (hue + 1) % hueCount;
      taken.add(hue);
      return [id, (hue * 360) / hueCount + 10] as const;
    });
}

function place(task: TaskView, world: PageState): Placed {
  const service = world.services.get(task.service);
  const node = world.nodes.get(task.node);
  const slot = task.slot > 0 ? String(task.slot) : (node?.name ?? task.node);
  return { task, service, node, name: `${service?.name ?? task.service}.${slot}`, condition: conditionOf(task, node) };
}

/** @param all the newest first */
function currentOf(all: readonly Placed[]): readonly Placed[] {
  const taken = new Set<string>();
  const kept = all.filter(({ name, condition, task }) => {
    const isFirst = !taken.has(name);
    taken.add(name);
    if (condition === "ended") return false;
    // A failed task that was not replaced still shows that its slot is empty. If it was asked to end, there is no such
    // slot any more.
    return condition === "failed" ? isFirst && task.desired !== "remove" : true;
  });
  return kept.sort(byName);
}

function serviceMember({ id, name, networks }: ServiceView): Member {
  return { key: id, name, page: "services", networks: new Map(networks.map((at) => [at.network, at.address])) };
}

/**
 * The running containers of this host, and containers of other hosts. The manager only knows the addresses of the
 * latter.
 */
function containerMembers(world: PageState, containers: readonly ContainerView[]): readonly Member[] {
  const local = containers
    .filter(({ state, networks }) => state === "running" && networks.length > 0)
    .map(({ id, name, networks }) => ({ id, name, networks }));
  const known = new Set(local.map(({ id }) => id));
  const elsewhere = [...world.tasks.values()].filter(
    ({ service, container, state }) => service === "" && state === "running" && !known.has(container),
  );
  const others = Map.groupBy(elsewhere, ({ container }) => container);
  const remote = [...others].map(([id, attached]) => {
    const node = world.nodes.get(attached[0]?.node ?? "")?.name ?? "another host";
    const name = attached.find(({ containerName }) => containerName !== "")?.containerName ?? id.slice(0, 12);
    return { id, name: `${name} on ${node}`, networks: attached.flatMap(({ networks }) => networks) };
  });
  return [...local, ...remote].map(({ id, name, networks }) => ({
    key: id,
    name,
    page: "containers" as const,
    networks: new Map(networks.map((at) => [at.network, at.address])),
  }));
}
