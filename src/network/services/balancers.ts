import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../base/clock.ts";
import { Condition } from "../../base/condition.ts";
import { messageOf } from "../../base/errors.ts";
import { familyOf, type IpAddress, type IpFamily } from "../../base/ip.ts";
import type { Log } from "../../base/log.ts";
import { KeyedLoop } from "../../base/reconcile.ts";
import { canWriteHeaders, type Kernel, type KernelObject, type Netns, type NftElement } from "../../kernel/mod.ts";
import type { InheritedState } from "../inherited-state.ts";
import type { PeerTable } from "../swarm.ts";
import { type BalancedService, balance, balancerTable, overIpv6, servedVirtualIps } from "./balancer-table.ts";
import { addressesOf, type Flush, flushFlows, flushStaleFlows, keepingFlows, resetConnections } from "./flush-flows.ts";
import type { ServiceState, ServiceTable } from "./service-table.ts";

interface BalancersDeps {
  readonly kernel: Kernel;
  readonly services: ServiceTable;
  readonly peerTable: Pick<PeerTable, "watchAbandoned">;
  readonly inherited: InheritedState;
  readonly clock: Clock;
  readonly log: Log;
}

/** A sandbox with balanced virtual IPs. */
export interface BalancedSandbox {
  readonly id: string;
  readonly path: string;
  /** The ids of the sandbox's swarm networks with names. */
  readonly networks: readonly string[];
  /** Whether it has an IPv6 address on one of them. Only then it gets a table for that family. */
  readonly hasIpv6?: boolean;
}

interface Client {
  sandbox: BalancedSandbox;
  /** Set after a restart: the old table stays until all its networks are replaceable. */
  isHeld: boolean;
  hasTable: boolean;
  /** The pending argument of `flushFlows`. */
  cuts: Map<IpAddress, IpAddress>;
  /** Tasks that were given up, and whose TCP connections are to be reset. */
  resets: Set<IpAddress>;
}

interface BalancedNetwork {
  readonly clients: Set<string>;
  readonly changed: Map<string, ServiceState>;
  readonly subscriptions: readonly Disposable[];
  isReplaceable: boolean;
  readonly families: Readonly<Record<IpFamily, BalancedFamily>>;
}

/** The services of a network in one address family. */
interface BalancedFamily {
  readonly services: Map<string, BalancedService>;
  /** The elements of all services. The sandboxes share them; a change creates a new map. */
  parts: ReadonlyMap<string, readonly NftElement[]>;
  /** The backends that can be reached, by service. */
  readonly reachable: Map<string, ReadonlyMap<IpAddress, IpAddress>>;
}

/**
 * Keeps the balancing table of every sandbox up to date. A change is one small transaction for each sandbox on the
 * network, and the event loop runs between two of them.
 */
export class Balancers implements AsyncDisposable {
  readonly #deps: BalancersDeps;
  readonly #clients = new Map<string, Client>();
  readonly #networks = new Map<string, BalancedNetwork>();
  /** Brings sandboxes' tables into the kernel. */
  readonly #tables: KeyedLoop<string>;
  /** Cuts connections in sandboxes, once new ones go elsewhere in all of them. */
  readonly #cutting: KeyedLoop<string>;
  #computing: Promise<void> | undefined;
  /** Resolves when a table may have been released. A new promise replaces it then. */
  readonly #released = new Condition();

  constructor(deps: BalancersDeps) {
    this.#deps = deps;
    const { clock, log } = deps;
    this.#tables = new KeyedLoop({
      clock,
      apply: async (id, signal) => {
        const client = this.#clients.get(id);
        if (client !== undefined) await this.#apply(client, signal);
      },
      onRefused: (sandbox, error) =>
        log.error("cannot update a container's load balancing, trying again", { sandbox, error: messageOf(error) }),
      keysPerTurn: 1,
    });
    this.#cutting = new KeyedLoop({
      clock,
      apply: async (id, signal) => {
        await this.#computing;
        await this.#tables.settle();
        await this.#cutFlows(id, signal);
      },
      onRefused: () => {},
      keysPerTurn: 1,
    });
  }

  /** Adds a sandbox on these networks. Resolves when its table is up to date, or when the old one is kept. */
  async enter(
    sandbox: BalancedSandbox,
    options: { readonly isTakenOver: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const known = this.#clients.get(sandbox.id);
    if (known === undefined && sandbox.networks.length === 0) return;
    const client = known ?? {
      sandbox,
      isHeld: options.isTakenOver,
      hasTable: false,
      cuts: new Map(),
      resets: new Set(),
    };
    const left = client.sandbox.networks.filter((id) => !sandbox.networks.includes(id));
    client.sandbox = sandbox;
    this.#clients.set(sandbox.id, client);
    for (const id of left) this.#leaveNetwork(sandbox.id, id);
    for (const id of sandbox.networks) this.#network(id).clients.add(sandbox.id);
    this.#compute();
    this.#tables.forget(sandbox.id);
    await this.#apply(client, signal);
  }

  /** Removes a sandbox together with its namespace. */
  async leave(sandboxId: string, signal: AbortSignal): Promise<void> {
    const client = this.#clients.get(sandboxId);
    if (client === undefined) return;
    this.#clients.delete(sandboxId);
    this.#tables.forget(sandboxId);
    for (const id of client.sandbox.networks) this.#leaveNetwork(sandboxId, id);
    this.#notifyReleased();
    await this.#deps.kernel.reconcile(unitOf(sandboxId), [], signal);
  }

  /** Resolves when all changes so far are in the kernel. */
  async settled(): Promise<void> {
    while (this.#computing !== undefined || !this.#tables.isIdle || !this.#cutting.isIdle) {
      await this.#computing;
      await this.#tables.settle();
      await this.#cutting.settle();
    }
  }

  /** Like `settled`, but also waits until no sandbox on the network uses a table from before the restart. */
  async inForce(networkId: string): Promise<void> {
    // Before that it is not known which containers exist.
    await this.#deps.inherited.whenRecovered();
    for (await this.settled(); this.#isHolding(networkId); await this.settled()) await this.#released.next();
  }

  #isHolding(networkId: string): boolean {
    return [...(this.#networks.get(networkId)?.clients ?? [])].some((id) => this.#clients.get(id)?.isHeld === true);
  }

  #notifyReleased(): void {
    this.#released.notify();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { subscriptions } of this.#networks.values()) for (const one of subscriptions) one[Symbol.dispose]();
    this.#networks.clear();
    await Promise.all([this.#tables.stop(), this.#cutting.stop(), this.#computing]);
  }

  #network(id: string): BalancedNetwork {
    const found = this.#networks.get(id);
    if (found !== undefined) return found;
    const { services, peerTable, inherited } = this.#deps;
    const subscriptions = [
      services.watch(id, (service) => {
        this.#networks.get(id)?.changed.set(service.serviceId, service);
        this.#computing ??= this.#computeSoon();
      }),
      inherited.whenReplaceable(id, () => {
        const network = this.#networks.get(id);
        if (network === undefined) return;
        network.isReplaceable = true;
        this.#tables.mark(network.clients);
      }),
    ];
    const abandoned = peerTable.watchAbandoned?.(id, (task) => this.#resetSoon(id, addressesOf(task)));
    if (abandoned !== undefined) subscriptions.push(abandoned);
    const network: BalancedNetwork = {
      clients: new Set(),
      changed: new Map(services.services(id).map((service) => [service.serviceId, service])),
      subscriptions,
      isReplaceable: false,
      families: { 4: noServices(), 6: noServices() },
    };
    this.#networks.set(id, network);
    return network;
  }

  #resetSoon(networkId: string, addresses: readonly IpAddress[]): void {
    const clients = this.#networks.get(networkId)?.clients ?? [];
    for (const id of clients) for (const address of addresses) this.#clients.get(id)?.resets.add(address);
    this.#cutting.mark(clients);
  }

  #leaveNetwork(sandboxId: string, id: string): void {
    const network = this.#networks.get(id);
    network?.clients.delete(sandboxId);
    if (network?.clients.size !== 0) return;
    for (const one of network.subscriptions) one[Symbol.dispose]();
    this.#networks.delete(id);
  }

  /** Computes changes that arrive together in one go. */
  async #computeSoon(): Promise<void> {
    await nextTurn();
    this.#computing = undefined;
    this.#compute();
  }

  /** Computes what changed, once for all sandboxes. */
  #compute(): void {
    for (const network of this.#networks.values()) {
      if (network.changed.size === 0) continue;
      const { families } = network;
      const changed = [...network.changed.values()];
      const cuts = new Map([...update(families[4], 4, changed), ...update(families[6], 6, changed.map(overIpv6))]);
      network.changed.clear();
      this.#tables.mark(network.clients);
      if (cuts.size === 0) continue;
      for (const id of network.clients)
        for (const [address, vip] of cuts) this.#clients.get(id)?.cuts.set(address, vip);
      this.#cutting.mark(network.clients);
    }
  }

  async #apply(client: Client, signal: AbortSignal): Promise<void> {
    const { kernel } = this.#deps;
    const { id, path, networks, hasIpv6 } = client.sandbox;
    if (client.isHeld && !this.#mayRelease(client)) return;
    const ns: Netns = { path };
    const objects: KernelObject[] = [{ kind: "netns", path }];
    for (const family of hasIpv6 ? ([4, 6] as const) : ([4] as const)) {
      const table = balancerTable(family, { writesHeaders: canWriteHeaders(kernel) });
      objects.push({ kind: "nft-table", ns, table });
      for (const name of networks) {
        const parts = this.#networks.get(name)?.families[family].parts;
        if (parts === undefined || parts.size === 0) continue;
        objects.push({ kind: "nft-elements", ns, group: { family: table.family, table: table.name, name, parts } });
      }
    }
    const isBalanced = client.hasTable || objects.some(({ kind }) => kind === "nft-elements");
    // The content of an old table is unknown, so it is replaced, or removed if nothing is balanced.
    if (isBalanced || client.isHeld) await kernel.reconcile(unitOf(id), objects, signal);
    if (!isBalanced && client.isHeld) await kernel.reconcile(unitOf(id), [], signal);
    if (client.isHeld && isBalanced)
      await flushStaleFlows(this.#flushIn(client.sandbox, signal), this.#backendsOf(networks));
    const wasHeld = client.isHeld;
    client.isHeld = false;
    client.hasTable = isBalanced;
    if (wasHeld) this.#notifyReleased();
  }

  /** The backends of all services on these networks, with their virtual IPs. */
  #backendsOf(networks: readonly string[]): ReadonlyMap<IpAddress, IpAddress> {
    const families = networks.flatMap((id) => Object.values(this.#networks.get(id)?.families ?? {}));
    return new Map(families.flatMap(({ reachable }) => [...reachable.values()].flatMap((of) => [...of])));
  }

  #mayRelease({ sandbox }: Client): boolean {
    return sandbox.networks.every((id) => this.#networks.get(id)?.isReplaceable !== false);
  }

  #isBackend({ sandbox }: Client, ip: IpAddress): boolean {
    return sandbox.networks.some((id) =>
      this.#networks
        .get(id)
        ?.families[familyOf(ip)].reachable.values()
        .some((backends) => backends.has(ip)),
    );
  }

  async #cutFlows(id: string, signal: AbortSignal): Promise<void> {
    const client = this.#clients.get(id);
    if (client === undefined) return;
    const { cuts, resets } = client;
    client.cuts = new Map();
    client.resets = new Set();
    const flush = this.#flushIn(client.sandbox, signal);
    if (client.hasTable) await flushFlows(flush, cuts);
    await resetConnections(flush, resets, (ip) => this.#isBackend(client, ip));
  }

  /** The result never rejects. */
  #flushIn({ id, path }: BalancedSandbox, signal: AbortSignal): Flush {
    const { kernel, log } = this.#deps;
    return (match) =>
      kernel
        .flushConntrack({ path }, match, signal)
        .catch((error) => log.debug("could not flush connection tracking", { sandbox: id, error: messageOf(error) }));
  }
}

function noServices(): BalancedFamily {
  return { services: new Map(), parts: new Map(), reachable: new Map() };
}

/**
 * Brings the services of one family up to date.
 * @returns the flows to cut: those to backends that cannot be reached any more, and the untranslated ones of virtual
 * IPs that have got their first backend.
 */
function update(
  known: BalancedFamily,
  family: IpFamily,
  changed: readonly ServiceState[],
): readonly [IpAddress, IpAddress][] {
  const parts = new Map(known.parts);
  const cuts: [IpAddress, IpAddress][] = [];
  for (const state of changed) {
    const { serviceId } = state;
    const before = known.services.get(serviceId);
    const balanced = balance(state, before?.slots ?? [], family);
    const servedBefore = servedVirtualIps(before);
    for (const vip of servedVirtualIps(balanced)) if (!servedBefore.includes(vip)) cuts.push([vip, vip]);
    if (balanced.elements.length === 0) {
      known.services.delete(serviceId);
      parts.delete(serviceId);
    } else {
      known.services.set(serviceId, balanced);
      if (!isSame(parts.get(serviceId), balanced.elements)) parts.set(serviceId, balanced.elements);
    }
    const reachable = reachableOf(state);
    cuts.push(...[...(known.reachable.get(serviceId) ?? [])].filter(([address]) => !reachable.has(address)));
    if (reachable.size === 0) known.reachable.delete(serviceId);
    else known.reachable.set(serviceId, reachable);
  }
  known.parts = parts;
  return cuts;
}

function unitOf(sandboxId: string): string {
  return `services/${sandboxId}`;
}

/** The backends that answer, including stopping ones, with their virtual IP. */
function reachableOf({ virtualIp, backends }: ServiceState): ReadonlyMap<IpAddress, IpAddress> {
  if (virtualIp === undefined) return new Map();
  return new Map(keepingFlows(backends).map(({ address }) => [address, virtualIp]));
}

function isSame(a: readonly NftElement[] | undefined, b: readonly NftElement[]): boolean {
  if (a?.length !== b.length) return false;
  return a.every(({ set, key, value }, index) => {
    const other = b[index];
    return other !== undefined && set === other.set && key === other.key && value === other.value;
  });
}
