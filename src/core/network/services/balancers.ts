import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../lib/base/clock.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import { familyOf, type IpAddress, type IpFamily } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { KeyedLoop } from "../../../lib/base/reconcile.ts";
import { canWriteHeaders, type Kernel, type KernelObject, type Netns, type Translation } from "../../kernel/mod.ts";
import type { LearntUnit, RestartBarrier } from "../model/restart-barrier.ts";
import type { PeerTable } from "../model/swarm.ts";
import { BalancedFamily } from "./balanced-family.ts";
import { balancerTable, overIpv6 } from "./balancer-table.ts";
import type { DeclaredServices } from "./declared-services.ts";
import { addressesOf, type Flush, flushFlows, resetConnections } from "./flush-flows.ts";
import type { ServiceState, ServiceTable } from "./service-table.ts";

interface BalancersDeps {
  readonly kernel: Kernel;
  readonly services: ServiceTable;
  readonly declared: Pick<DeclaredServices, "changes" | "permanentIps" | "isHeld">;
  readonly peerTable: Pick<PeerTable, "watchAbandoned">;
  readonly barrier: Pick<RestartBarrier, "openUnit">;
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
  readonly unit: LearntUnit;
  /** False until the kernel has the unit's objects for the first time. */
  isApplied: boolean;
  hasTable: boolean;
  /** Backends whose flows are to be balanced again. */
  cuts: Set<IpAddress>;
  /** Whether flows may lead to addresses that this process has never known as backends. */
  hasStaleFlows: boolean;
  /** Tasks that were given up, and whose TCP connections are to be reset. */
  resets: Set<IpAddress>;
}

interface BalancedNetwork {
  readonly clients: Set<string>;
  readonly changed: Map<string, ServiceState>;
  readonly subscriptions: readonly Disposable[];
  readonly families: Readonly<Record<IpFamily, BalancedFamily>>;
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

  /** Adds a sandbox on these networks. Resolves when its table is up to date, or is held back. */
  async enter(sandbox: BalancedSandbox, signal: AbortSignal): Promise<void> {
    if (!this.#clients.has(sandbox.id) && sandbox.networks.length === 0) return;
    const client = this.#clients.getOrInsertComputed(sandbox.id, () => this.#newClient(sandbox));
    const left = client.sandbox.networks.filter((id) => !sandbox.networks.includes(id));
    client.sandbox = sandbox;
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
    client.unit.close();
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

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { subscriptions } of this.#networks.values()) for (const one of subscriptions) one[Symbol.dispose]();
    this.#networks.clear();
    await Promise.all([this.#tables.stop(), this.#cutting.stop(), this.#computing]);
  }

  #newClient(sandbox: BalancedSandbox): Client {
    const repeat = () => {
      client.hasStaleFlows = true;
      this.#tables.mark([sandbox.id]);
    };
    const client: Client = {
      sandbox,
      unit: this.#deps.barrier.openUnit({ sandboxId: sandbox.id, repeat }),
      isApplied: false,
      hasTable: false,
      cuts: new Set(),
      hasStaleFlows: false,
      resets: new Set(),
    };
    return client;
  }

  #network(id: string): BalancedNetwork {
    const found = this.#networks.get(id);
    if (found !== undefined) return found;
    const { services, declared, peerTable } = this.#deps;
    const subscriptions = [
      services.watch(id, (service) => {
        this.#networks.get(id)?.changed.set(service.serviceId, service);
        this.#computing ??= this.#computeSoon();
      }),
      declared.changes.listen(({ networkId, serviceId }) => {
        if (networkId === id) this.#setPermanent(id, serviceId);
      }),
    ];
    const abandoned = peerTable.watchAbandoned?.(id, (task) => this.#resetSoon(id, addressesOf(task)));
    if (abandoned !== undefined) subscriptions.push(abandoned);
    const network: BalancedNetwork = {
      clients: new Set(),
      changed: new Map(services.services(id).map((service) => [service.serviceId, service])),
      subscriptions,
      families: { 4: new BalancedFamily(4), 6: new BalancedFamily(6) },
    };
    this.#networks.set(id, network);
    for (const serviceId of declared.permanentIps(id).keys()) this.#setPermanent(id, serviceId);
    return network;
  }

  #setPermanent(networkId: string, serviceId: string): void {
    const network = this.#networks.get(networkId);
    if (network === undefined) return;
    const virtualIps = this.#deps.declared.permanentIps(networkId).get(serviceId) ?? [];
    const isHeld = this.#deps.declared.isHeld(serviceId);
    for (const family of Object.values(network.families)) family.setPermanent(serviceId, { virtualIps, isHeld });
    this.#tables.mark(network.clients);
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
      const cuts = changed.flatMap((state) => [families[4].put(state), families[6].put(overIpv6(state))]);
      const lost = cuts.flatMap((one) => one.lost);
      const hasStarted = cuts.some((one) => one.hasStarted);
      network.changed.clear();
      for (const id of network.clients) {
        const client = this.#clients.get(id);
        if (client === undefined) continue;
        for (const address of lost) client.cuts.add(address);
        client.hasStaleFlows ||= hasStarted;
      }
      this.#tables.mark(network.clients);
    }
  }

  async #apply(client: Client, signal: AbortSignal): Promise<void> {
    const { id, path, networks, hasIpv6 } = client.sandbox;
    const ns: Netns = { path };
    const tables: KernelObject[] = [{ kind: "netns", path }];
    const elements: KernelObject[] = [];
    for (const family of hasIpv6 ? ([4, 6] as const) : ([4] as const)) {
      const table = balancerTable(family, { writesHeaders: canWriteHeaders(this.#deps.kernel) });
      tables.push({ kind: "nft-table", ns, table });
      for (const name of networks) {
        const parts = this.#networks.get(name)?.families[family].parts;
        if (parts === undefined || parts.size === 0) continue;
        elements.push({ kind: "nft-elements", ns, group: { family: table.family, table: table.name, name, parts } });
      }
    }

    const isBalanced = client.hasTable || elements.length > 0;
    const objects = isBalanced ? [...tables, ...elements] : [];
    client.isApplied = await client.unit.reconcile({ name: unitOf(id), networks, objects, tables }, signal);
    if (!client.isApplied) return;
    client.hasTable = isBalanced;
    if (client.hasStaleFlows || client.cuts.size > 0) this.#cutting.mark([id]);
  }

  #isStale({ sandbox }: Client, flow: Translation): boolean {
    return sandbox.networks.some((id) => this.#networks.get(id)?.families[familyOf(flow.address)].isStale(flow));
  }

  #isBackend({ sandbox }: Client, ip: IpAddress): boolean {
    return sandbox.networks.some((id) => this.#networks.get(id)?.families[familyOf(ip)].isBackend(ip));
  }

  async #cutFlows(id: string, signal: AbortSignal): Promise<void> {
    const client = this.#clients.get(id);
    if (client === undefined) return;
    const flush = this.#flushIn(client.sandbox, signal);
    const { cuts, hasStaleFlows, resets } = client;
    client.resets = new Set();
    // An outdated table would send the flows to the same backends again.
    if (client.isApplied && !this.#tables.refused.has(id)) {
      client.cuts = new Set();
      client.hasStaleFlows = false;
      await flushFlows(flush, cuts);
      if (hasStaleFlows) await flush({ isHalfOpen: true, isTranslation: (flow) => this.#isStale(client, flow) });
    }
    await resetConnections(flush, resets, ({ backend }) => this.#isBackend(client, backend));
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

function unitOf(sandboxId: string): string {
  return `services/${sandboxId}`;
}
