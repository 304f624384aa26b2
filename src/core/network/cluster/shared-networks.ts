import { isDeepStrictEqual } from "node:util";
import { KeyedMutex } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import { contains } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { KeyedLoop } from "../../../lib/base/reconcile.ts";
import type { DataPathMonitor } from "../drivers/overlay/data-path/mod.ts";
import { isSameLayout, type OverlayDriver, withFormerSubnets } from "../drivers/overlay/mod.ts";
import type { NodeMesh } from "../ingress/mod.ts";
import { policyLabelsIn } from "../labels/policy.ts";
import type { Network, SwarmNetwork } from "../model/model.ts";
import { connectsHosts } from "../model/scope.ts";
import type { PeerTable } from "../model/swarm.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import type { NetworkRecord } from "../networks/catalogue/records.ts";
import type { NetworkPolicy } from "../policy/network-policy.ts";
import { isBalancer } from "../sandbox/balancer-request.ts";
import { hasNames } from "../sandbox/names.ts";
import type { Sandboxes } from "../sandbox/sandboxes.ts";
import type { DeclaredServices } from "../services/declared-services.ts";
import type { Discovery } from "../services/discovery.ts";
import type { DrainAcks } from "../services/drain-acks.ts";
import { NetworkRules } from "./network-rules.ts";
import type { TunnelGuard } from "./tunnel-guard.ts";

interface SharedNetworksDeps {
  readonly catalogue: Catalogue;
  readonly overlay: OverlayDriver;
  readonly discovery: Discovery;
  readonly declared: DeclaredServices;
  readonly drainAcks: DrainAcks;
  readonly peerTable: PeerTable;
  readonly sandboxes: Sandboxes;
  readonly mesh: NodeMesh;
  readonly dataPath: Pick<DataPathMonitor, "open" | "close">;
  readonly policy: Pick<NetworkPolicy, "networkChanged">;
  readonly tunnelGuard: TunnelGuard;
  readonly ensureGatewayBridge: (signal: AbortSignal) => Promise<Network>;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * The networks that this host shares with others: the record, gossip, other nodes' names, and this node's own endpoint.
 * The agent installs and removes them.
 */
export class SharedNetworks implements AsyncDisposable {
  readonly rules: NetworkRules;
  readonly #deps: SharedNetworksDeps;
  readonly #mutex = new KeyedMutex();
  /** Each network in the form that its containers here have, and the watch of other nodes' names on it. */
  readonly #known = new Map<string, { readonly network: Network; readonly watch: Disposable }>();
  /** Why the last change of an installed network has failed. */
  readonly #problems = new Map<string, string>();
  /** Networks to be removed when their last container endpoint is gone. */
  readonly #doomed = new Set<string>();
  /**
   * Networks that the manager has requested since this process started. Others are kept for their containers until it
   * requests them again.
   */
  readonly #requested = new Set<string>();
  /** Networks that are up. */
  readonly #installed = new Set<string>();
  /**
   * Removes networks that nobody uses. It takes the kernel 50 ms, and those who end a container need not wait for it.
   */
  readonly #reaping: KeyedLoop<string>;

  constructor(deps: SharedNetworksDeps) {
    this.#deps = deps;
    this.rules = new NetworkRules({
      ...deps,
      apply: (id, signal) => this.#applyRules(id, signal),
      storedRules: (id) => {
        const record = deps.catalogue.record(id);
        return record && policyLabelsIn(record.network.spec.labels);
      },
    });
    this.#reaping = new KeyedLoop({
      clock: deps.clock,
      apply: (id, signal) => this.#reapOne(id, signal),
      onRefused: (network, error) =>
        deps.log.error("cannot remove an unused swarm network, trying again", { network, error: messageOf(error) }),
      keysPerTurn: 1,
    });
  }

  /**
   * Networks from before the restart are usable at once, so that their containers can be taken over before a manager
   * answers.
   */
  async start(signal: AbortSignal): Promise<void> {
    for (const { network } of this.#records()) {
      await this.#unlessItCannot(network, signal, () => this.#know(network, signal));
    }
  }

  /** Opens this node's endpoints on ingress and on the networks that are in use. After a reboot, few are. */
  async reopenBalancers(signal: AbortSignal): Promise<void> {
    await this.#deps.tunnelGuard.close(signal);
    for (const { network } of this.#records()) {
      await this.#mutex.run(network.id, async () => {
        // The agent may already have installed this network, or removed it.
        const record = this.#deps.catalogue.record(network.id);
        if (record === undefined || this.#installed.has(network.id)) return;
        await this.#unlessItCannot(network, signal, () =>
          network.spec.ingress || this.#requested.has(network.id) || this.#hasContainers(network.id)
            ? this.#open(record, signal)
            : this.#forgetUnused(record.network, signal),
        );
      });
    }
  }

  /** Gives the mesh its endpoint on docker_gwbridge again. */
  async reopenIngress(signal: AbortSignal): Promise<void> {
    for (const { network } of this.#records().filter((record) => record.network.spec.ingress)) {
      await this.#mutex.run(network.id, async () => {
        const record = this.#deps.catalogue.record(network.id);
        if (record !== undefined) await this.#open(record, signal);
      });
    }
  }

  async install({ network: assigned, nodeAddress, formerAddresses }: SwarmNetwork, signal: AbortSignal): Promise<void> {
    await this.#deps.tunnelGuard.close(signal);
    this.#requested.add(assigned.id);
    // This waits for removals, because the new network may have a VNI or a subnet of one that is being removed.
    await this.#reaping.settle();
    await this.#mutex.run(assigned.id, async () => {
      const before = this.#deps.catalogue.record(assigned.id);
      const network = withFormerSubnets(this.rules.withCurrentLabels(assigned, before?.network), before?.network);
      this.#doomed.delete(network.id);
      const record = { network, ...(nodeAddress && { nodeAddress }), ...(formerAddresses && { formerAddresses }) };
      try {
        if (JSON.stringify(before) !== JSON.stringify(record)) {
          await this.#deps.catalogue.putNetwork(record);
          crashPoint("network.store");
        }
        await this.#know(network, signal);
        await this.#open(record, signal);
        this.#installed.add(network.id);
        this.#problems.delete(network.id);
      } catch (error) {
        if (this.#installed.has(network.id)) this.#problems.set(network.id, messageOf(error));
        if (signal.aborted || this.#installed.has(network.id)) throw error;
        // The record must go, because nobody would remove a network that was never installed.
        if (!network.spec.ingress) this.#requested.delete(network.id);
        if (before === undefined) await this.#forgetOrRetry(network, signal);
        else if (!network.spec.ingress) this.#reaping.mark([network.id]);
        throw error;
      }
    });
  }

  /** The network as this host's containers have it, after a change that is under way; undefined if it is not here. */
  applied(networkId: string): Promise<{ readonly network: Network; readonly problem: string } | undefined> {
    return this.#mutex.run(networkId, async () => {
      const network = this.#known.get(networkId)?.network;
      return network && { network, problem: this.#problems.get(networkId) ?? "" };
    });
  }

  #applyRules(networkId: string, signal: AbortSignal): Promise<void> {
    const { catalogue, overlay, policy } = this.#deps;
    return this.#mutex.run(networkId, async () => {
      const record = catalogue.record(networkId);
      if (record === undefined) return;
      const network = this.rules.withCurrentLabels(record.network);
      if (!isDeepStrictEqual(network, record.network)) await catalogue.putNetwork({ ...record, network });
      policy.networkChanged();
      await overlay.ensureNetwork(network, signal);
      // Other hosts learn from an endpoint's record whether rules are in force for it.
      for (const endpoint of catalogue.endpointsOn(networkId)) overlay.announceAgain?.(network, endpoint);
    });
  }

  remove(networkId: string, signal: AbortSignal): Promise<void> {
    return this.#mutex.run(networkId, async () => {
      const network = this.#deps.catalogue.network(networkId);
      if (network === undefined || !connectsHosts(network)) return;
      this.#requested.delete(networkId);
      this.#installed.delete(networkId);
      this.#doomed.add(networkId);
      await this.#forgetOrRetry(network, signal);
    });
  }

  /** Removes a network if nothing uses it. If that fails, as it does on a full disk, it is tried again later. */
  async #forgetOrRetry(network: Network, signal: AbortSignal): Promise<void> {
    try {
      await this.#forgetUnused(network, signal);
    } catch (error) {
      this.#reaping.mark([network.id]);
      throw error;
    }
  }

  /** Removes networks that were only waiting for their last container. */
  async reap(signal: AbortSignal): Promise<void> {
    for (const id of this.#unasked()) await this.#reapOne(id, signal);
  }

  /** Like `reap`, without waiting for it. */
  reapSoon(): void {
    this.#reaping.mark(this.#unasked());
  }

  #unasked(): readonly string[] {
    return (
      this.#records()
        .map(({ network }) => network)
        // A node is always on ingress, even if it cannot reach its manager.
        .filter(({ id, spec }) => !this.#requested.has(id) && (!spec.ingress || this.#doomed.has(id)))
        .map(({ id }) => id)
    );
  }

  #reapOne(networkId: string, signal: AbortSignal): Promise<void> {
    return this.#mutex.run(networkId, async () => {
      const network = this.#deps.catalogue.network(networkId);
      // The manager may have requested the network in the meantime.
      if (network !== undefined && !this.#requested.has(networkId)) await this.#forgetUnused(network, signal);
    });
  }

  /** Finishes the removals that have begun. The next start removes what is left. */
  async stopReaping(): Promise<void> {
    await this.#reaping.settle();
    await this.#reaping.stop();
  }

  async setIngress(ingress: SwarmNetwork | undefined, signal: AbortSignal): Promise<void> {
    await this.#deps.tunnelGuard.close(signal);
    for (const { network } of this.#records()) {
      if (network.spec.ingress && network.id !== ingress?.network.id) await this.remove(network.id, signal);
    }
    if (ingress === undefined) return;
    await this.install(ingress, signal);
    // The bridge comes second, so that its subnet avoids that of ingress.
    await this.#deps.ensureGatewayBridge(signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.rules.stop();
    for (const { watch } of this.#known.values()) watch[Symbol.dispose]();
    this.#known.clear();
    await this.#deps.overlay[Symbol.asyncDispose]();
  }

  /**
   * Runs `act`, and only logs its error: a network that cannot be used must not keep this host from starting. Its users
   * get the error later.
   */
  async #unlessItCannot(network: Network, signal: AbortSignal, act: () => Promise<void>): Promise<void> {
    try {
      await act();
    } catch (error) {
      if (signal.aborted) throw error;
      this.#deps.log.error("cannot use a swarm network from before the restart", { network: network.spec.name, error });
    }
  }

  #records() {
    return this.#deps.catalogue.records().filter(({ network }) => connectsHosts(network));
  }

  async #know(network: Network, signal: AbortSignal): Promise<void> {
    const { overlay, declared, drainAcks, policy, sandboxes } = this.#deps;
    await overlay.ensureNetwork(network, signal);
    const before = this.#known.get(network.id);
    if (before !== undefined && isSameLayout(before.network, network)) return;

    before?.watch[Symbol.dispose]();
    this.#known.set(network.id, { network, watch: this.#watchNames(network) });
    if (hasNames(network)) declared.join(network);
    if (before === undefined) return drainAcks.join(network.id);
    policy.networkChanged();
    sandboxes.followNetwork(network.id);
  }

  /** Gossip may be ahead of the manager. An endpoint in a new subnet gets no calls until containers have a route to it. */
  #watchNames(network: Network): Disposable {
    const { catalogue, peerTable, discovery } = this.#deps;
    return peerTable.watchNames(network.id, (endpointId, name) => {
      if (catalogue.endpoint(endpointId) !== undefined) return;
      const isReachable = name !== undefined && network.pools.some(({ subnet }) => contains(subnet, name.address));
      if (isReachable) discovery.set({ id: network.id, hasNames: hasNames(network) }, name);
      else discovery.delete(network.id, endpointId);
    });
  }

  async #open({ network, nodeAddress, formerAddresses = [] }: NetworkRecord, signal: AbortSignal): Promise<void> {
    const { sandboxes, mesh, dataPath } = this.#deps;
    if (nodeAddress === undefined) {
      if (!network.spec.ingress) await this.#closeBalancer(network, signal);
      return mesh.networksChanged(signal);
    }
    const { netnsPath } = await sandboxes.openBalancer(
      { network, addresses: [...formerAddresses, nodeAddress] },
      signal,
    );
    if (!network.spec.ingress) return mesh.networksChanged(signal);
    await mesh.open(network, { path: netnsPath, address: nodeAddress }, signal);
    dataPath.open(network, { path: netnsPath });
  }

  async #closeBalancer(network: Network, signal: AbortSignal): Promise<void> {
    const { catalogue, sandboxes } = this.#deps;
    const own = catalogue.endpointsOn(network.id).find(({ sandboxId }) => isBalancer(sandboxId));
    if (own !== undefined) await sandboxes.close(own.sandboxId, signal);
  }

  #hasContainers(networkId: string): boolean {
    return this.#deps.catalogue.endpointsOn(networkId).some(({ sandboxId }) => !isBalancer(sandboxId));
  }

  async #forgetUnused(network: Network, signal: AbortSignal): Promise<void> {
    const { catalogue, sandboxes, overlay, discovery } = this.#deps;
    if (this.#hasContainers(network.id)) return;
    const endpoints = catalogue.endpointsOn(network.id);
    this.#deps.dataPath.close(network.id);
    if (network.spec.ingress) await this.#deps.mesh.close(network, signal);
    for (const sandboxId of new Set(endpoints.map((endpoint) => endpoint.sandboxId))) {
      await sandboxes.close(sandboxId, signal);
    }
    this.#known.get(network.id)?.watch[Symbol.dispose]();
    this.#known.delete(network.id);
    this.#problems.delete(network.id);
    this.#deps.drainAcks.leave(network.id);
    this.#deps.declared.leave(network.id);
    discovery.deleteNetwork(network.id);
    await overlay.removeNetwork(network, signal);
    crashPoint("network.remove");
    await catalogue.deleteNetwork(network.id);
    await this.#deps.mesh.networksChanged(signal);
    this.#doomed.delete(network.id);
  }
}
