// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { isDeepStrictEqual } from "node:util";
import { KeyedMutex } from "../../../../lib/base/async.ts";
import type { Clock } from "../../../../lib/base/clock.ts";
import { crashPoint } from "../../../../lib/base/crash-point.ts";
import { EngineError } from "../../../../lib/base/errors.ts";
import { familyOf, formatCidr } from "../../../../lib/base/ip.ts";
import type { Log } from "../../../../lib/base/log.ts";
import { rateLimitedWarn } from "../../../../lib/base/rate-limited-warn.ts";
import type { Kernel, KernelObject } from "../../../kernel/mod.ts";
import type { SourceGuard } from "../../firewall/source-guard.ts";
import type { InheritedState } from "../../inherited-state.ts";
import type { Endpoint, Network } from "../../model.ts";
import { ingressSandboxId } from "../../scope.ts";
import type { OverlayPeer, PeerTable, SwarmNetworks } from "../../swarm.ts";
import { requestedSysctls } from "../bridge/desired.ts";
import type { Driver } from "../driver.ts";
import {
  endpointObjects,
  guardedPort,
  networkObjects,
  type OverlayHost,
  overlayNamespace,
  peerObjects,
  subnetsOf,
} from "./desired.ts";
import { DirectPaths } from "./direct/mod.ts";
import { Encryption, type NetworkSecurity } from "./encryption/mod.ts";
import type { EncryptionKey, EncryptionReport } from "./encryption/model.ts";
import { arpTable, hasMulticast } from "./multicast.ts";
import { overlayOptionKeys, parseOverlayOptions } from "./options.ts";
import { peerProblem } from "./peer-problem.ts";
import { PeerProgrammer } from "./peer-programmer.ts";
import { type PeerKey, PeerSet } from "./peer-set.ts";
import type { OverlayPolicy } from "./policy.ts";
import { tuningObjects } from "./tuning.ts";

export interface OverlayDeps {
  readonly kernel: Kernel;
  readonly peers: PeerTable;
  readonly sourceGuard: Pick<SourceGuard, "ensure" | "remove">;
  readonly policy?: OverlayPolicy;
  /** Called when a remote endpoint comes or changes; with undefined when it goes, or its network does. */
  readonly onPeer?: (network: Network, endpointId: string, peer: OverlayPeer | undefined) => void;
  readonly hasStoredEndpoints?: (networkId: string) => boolean;
  readonly inherited: Pick<InheritedState, "whenSweepable">;
  readonly swarm: () => Pick<SwarmNetworks, "dataPath" | "hasTunnels">;
  /** The directory for namespace files, `<exec root>/netns`. Sandboxes have theirs there too. */
  readonly netnsDirectory: string;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * `ensureNetwork` joins the network's gossip and keeps its peers in memory. Kernel objects are created with the first
 * `join` and removed with the last `leave`. Both also publish or withdraw the endpoint's peer record.
 */
export interface OverlayDriver extends Driver, AsyncDisposable {
  readonly direct: Pick<DirectPaths, "report" | "workingHosts">;
  /** Sets all keys of encrypted networks. Existing tunnels change to them without a gap. */
  setKeys(keys: readonly EncryptionKey[]): void;
  encryption(): Promise<EncryptionReport>;
  /** Called at the start, after all containers have joined again and before unclaimed objects are swept. */
  recovered(): Promise<void>;
  /** A network's endpoints on other hosts, as far as this host knows. */
  remotePeers(networkId: string): readonly OverlayPeer[];
  /** Resolves when every peer change seen so far is in the kernel. For tests and shutdown. */
  settle(): Promise<void>;
}

/** Opens the driver. Disposing it stops following peers. The kernel keeps everything, so containers continue. */
export function openOverlayDriver(deps: OverlayDeps): OverlayDriver {
  return new Overlays(deps);
}

/** A network that this host knows. Its kernel objects may not exist. */
interface Installed {
  network: Network;
  readonly peers: PeerSet;
  readonly programmer: PeerProgrammer;
  readonly watch: Disposable;
  readonly announcing: Map<string, Disposable>;
  /** Records of this host's endpoints, as published but without `hostMac`. */
  readonly published: Map<string, OverlayPeer>;
  /** Set during recovery, while running containers may use the namespace although they have not joined again. */
  awaitsEndpoints: boolean;
  /** Whether this process has created its namespace. */
  isUp: boolean;
  /** The local end of its tunnels while peers are programmed. After an interrupted change it stays undefined. */
  dataPath: DataPath | undefined;
  /** The wait before inherited peer entries are removed. */
  readonly sweeping: DisposableStack;
  /** Whether the namespace has no peer entries of an earlier process. */
  isSwept: boolean;
  /** Encrypts the network's traffic; undefined for plain networks. */
  readonly security: NetworkSecurity | undefined;
}

class Overlays implements OverlayDriver {
  readonly name = "overlay";
  readonly addresses = true;
  readonly direct: DirectPaths;
  readonly #deps: OverlayDeps;
  readonly #installed = new Map<string, Installed>();
  /** Allows only one change of a network's namespace at a time. */
  readonly #mutex = new KeyedMutex();
  readonly #closed = new AbortController();
  readonly #encryption: Encryption;
  #isTuned = false;
  /** Whether the kernel has nftables for bridges; undefined until a network needs that. */
  #filtersBridges: boolean | undefined;

  constructor(deps: OverlayDeps) {
    this.#deps = deps;
    this.direct = new DirectPaths(deps);
    const dataPath = () => deps.swarm().dataPath;
    this.#encryption = new Encryption({ ...deps, dataPath }, () => this.#secured());
  }

  check(spec: Network["spec"]): void {
    parseOverlayOptions(spec.options);
    for (const vni of spec.options[overlayOptionKeys.vniList]?.split(",") ?? []) {
      if (!/^\d+$/.test(vni) || Number(vni) >= 2 ** 24) {
        throw new EngineError("invalid", `invalid vxlan id value ${JSON.stringify(vni)} passed`);
      }
    }
  }

  remotePeers(networkId: string): readonly OverlayPeer[] {
    return this.#installed.get(networkId)?.peers.remote() ?? [];
  }

  setKeys(keys: readonly EncryptionKey[]): void {
    this.#encryption.setKeys(keys);
  }

  encryption(): Promise<EncryptionReport> {
    return this.#encryption.report();
  }

  async recovered(): Promise<void> {
    for (const [id, installed] of this.#installed) {
      if (!installed.awaitsEndpoints) continue;
      installed.awaitsEndpoints = false;
      await this.#mutex.run(id, () => this.#takeDownIfUnused(installed, this.#closed.signal));
    }
    await this.#encryption.recovered();
    await this.direct.recovered();
  }

  #secured() {
    return [...this.#installed.values()].flatMap(({ network, security, isUp, isSwept }) =>
      security === undefined ? [] : [{ network, security, isUp, isSynced: isSwept }],
    );
  }

  async settle(): Promise<void> {
    await Promise.all([...this.#installed.values()].map((installed) => installed.programmer.settle()));
    await this.#encryption.settle();
  }

  async ensureNetwork(network: Network, signal: AbortSignal): Promise<void> {
    subnetsOf(network);
    const known = this.#installed.get(network.id);
    if (known !== undefined) known.network = network;
    else this.#installed.set(network.id, this.#install(network));
    await this.#deps.peers.join(network.id);
    if (known === undefined) return;
    await this.#mutex.run(network.id, async () => {
      const { dataPath } = this.#deps.swarm();
      if (dataPath !== undefined) await this.#follow(known, dataPath, signal);
    });
  }

  /**
   * After a change of this node's data path address, tunnels start at the new one and other hosts are notified. The
   * kernel needs a new VXLAN device for this, so the entries move from the old one to the new one.
   */
  async #follow(installed: Installed, dataPath: DataPath, signal: AbortSignal): Promise<void> {
    const { network, dataPath: before, published } = installed;
    if (published.size === 0) return;
    if (before?.address === dataPath.address && before.portHostOrder === dataPath.portHostOrder) return;
    await this.#stopTunnels(installed, signal);
    installed.isUp = false;
    this.#encryption.refresh();
    await this.#bringUp(installed, dataPath, signal);
    for (const peer of published.values()) this.#publish(installed, { ...peer, vtep: dataPath.address });
    this.#deps.log.info("the local tunnel address has changed", { network: network.id, address: dataPath.address });
  }

  announceAgain(network: Network, endpoint: Endpoint): void {
    const installed = this.#installed.get(network.id);
    const before = installed?.published.get(endpoint.id);
    if (installed === undefined || before === undefined) return;
    const peer = { ...before, ...this.#deps.policy?.describe(network, endpoint) };
    if (!isDeepStrictEqual(peer, before)) this.#publish(installed, peer);
  }

  #publish({ network, published }: Installed, peer: OverlayPeer): void {
    published.set(peer.endpointId, peer);
    const hostMac = this.direct.hostMac(network.id);
    this.#deps.peers.publishPeer(network.id, { ...peer, ...(hostMac !== undefined && { hostMac }) });
  }

  #mark({ network, programmer }: Pick<Installed, "network" | "programmer">, keys: readonly PeerKey[]): void {
    programmer.mark(keys);
    this.direct.mark(network.id, keys);
  }

  #install(network: Network): Installed {
    const peers = new PeerSet({ floods: hasMulticast(network.spec) });
    const log = this.#deps.log.child({ network: network.id });
    // This log repeats warnings only seldom, because other nodes decide how many records there are.
    const warn = rateLimitedWarn(log, this.#deps.clock);
    const { encrypted } = parseOverlayOptions(network.spec.options);
    const security = encrypted ? this.#encryption.open(network) : undefined;
    const programmer = new PeerProgrammer({
      kernel: this.#deps.kernel,
      clock: this.#deps.clock,
      log,
      networkId: network.id,
      desired: (key) => peerObjects(installed, key, this.#host(installed.network)),
      security,
    });
    // A table that already has records reports them during this call.
    const watch = this.#deps.peers.watchPeers(network.id, (endpointId, peer) => {
      const usable = peer === undefined ? undefined : this.#usable(network, peer, warn);
      const changed = peers.put(endpointId, usable);
      security?.record(endpointId, usable?.vtep);
      this.#deps.policy?.setPeer(network, endpointId, usable);
      this.#mark({ network, programmer }, changed);
      this.#deps.onPeer?.(network, endpointId, usable);
    });
    const sweeping = new DisposableStack();
    const installed: Installed = {
      network,
      peers,
      programmer,
      watch,
      announcing: new Map(),
      published: new Map(),
      awaitsEndpoints: !this.#encryption.isRecovered && this.#deps.hasStoredEndpoints?.(network.id) === true,
      isUp: false,
      dataPath: undefined,
      sweeping,
      isSwept: this.#encryption.isRecovered,
      security,
    };
    const onSweepable = () => {
      // Recovery has removed the namespaces of networks that are not up.
      if (installed.isUp) this.#sweep(installed);
      else installed.isSwept = true;
    };
    if (!installed.isSwept) sweeping.use(this.#deps.inherited.whenSweepable(network.id, onSweepable));
    return installed;
  }

  /** Removes the inherited entries of peers that are gone. */
  #sweep(installed: Installed): void {
    void this.#mutex.run(installed.network.id, () => this.#sweepPeers(installed)); // logs its own failure
  }

  async #sweepPeers(installed: Installed): Promise<void> {
    const { kernel, netnsDirectory, log } = this.#deps;
    const { network, programmer, sweeping } = installed;
    await programmer.settle();
    if (!installed.isUp || sweeping.disposed) return;
    try {
      const removed = await kernel.sweepPeers(overlayNamespace(network, netnsDirectory), this.#closed.signal);
      installed.isSwept = true;
      if (removed.length > 0) log.info("removed stale peers", { network: network.id, entries: removed.length });
      crashPoint("overlay.sweep");
      await this.#encryption.sweepIfDue();
    } catch (error) {
      if (sweeping.disposed) return;
      log.warn("cannot remove stale peers, trying again", { network: network.id, error });
      sweeping.use(this.#deps.clock.after(sweepRetryMs, () => this.#sweep(installed)));
    }
  }

  /** Returns the record, unless it belongs to this host or cannot be programmed. */
  #usable(network: Network, peer: OverlayPeer, warn: Log["warn"]): OverlayPeer | undefined {
    const own = this.#deps.swarm().dataPath?.address;
    if (peer.vtep === own) return undefined;
    const problem = peerProblem(subnetsOf(network), peer, own === undefined ? undefined : familyOf(own));
    if (problem === undefined) return peer;
    warn("ignoring a peer record", {
      fault: problem,
      endpoint: peer.endpointId,
      address: formatCidr(peer.address),
      mac: peer.mac,
      vtep: peer.vtep,
    });
    return undefined;
  }

  removeNetwork(network: Network, signal: AbortSignal): Promise<void> {
    return this.#mutex.run(network.id, async () => {
      const installed = this.#installed.get(network.id);
      if (installed === undefined) return;
      await this.#takeDown(installed, signal);
      await installed.security?.unguard(signal);
      this.#installed.delete(network.id);
      installed.watch[Symbol.dispose]();
      installed.sweeping.dispose();
      this.#deps.peers.leave(network.id);
      this.#deps.policy?.forgetPeers(network.id);
      for (const { endpointId } of installed.peers.remote()) this.#deps.onPeer?.(network, endpointId, undefined);
    });
  }

  async join(network: Network, endpoint: Endpoint, namespacePath: string, signal: AbortSignal): Promise<void> {
    // This happens outside the lock, so that others can leave while it waits for keys.
    if (parseOverlayOptions(network.spec.options).encrypted) {
      await this.#encryption.admit(network, endpoint, namespacePath, signal);
    }
    return this.#mutex.run(network.id, async () => {
      const { netnsDirectory } = this.#deps;
      const dataPath = this.#dataPath(network);
      const objects = endpointObjects(network, endpoint, namespacePath, netnsDirectory);
      if (!this.#installed.has(network.id)) await this.ensureNetwork(network, signal);
      const installed = this.#installed.get(network.id) as Installed;
      await this.#follow(installed, dataPath, signal);
      await this.#bringUp(installed, dataPath, signal);
      const { mac, ipv4 } = endpoint;
      if (mac === undefined || ipv4 === undefined) return;
      try {
        const bridges = subnetsOf(network).map(({ bridge }) => bridge);
        await this.#deps.policy?.openOverlay(network.id, overlayNamespace(network, netnsDirectory), bridges);
        const port = guardedPort(network, endpoint, netnsDirectory);
        if (port !== undefined) await this.#deps.sourceGuard.ensure(endpoint, port, signal);
        await this.#ensureEndpoint({ endpoint, namespacePath, objects }, signal);
        crashPoint("overlay.endpoint");
      } catch (error) {
        // A failed endpoint must not keep an unused namespace.
        await this.#takeDownIfUnused(installed, signal);
        throw error;
      }
      // The endpoint is announced at once, because other hosts are waiting for it.
      const isEntry = network.spec.ingress && endpoint.sandboxId === ingressSandboxId;
      const own = { isWeft: true, ...(isEntry && { isEntry }), ...this.#deps.policy?.describe(network, endpoint) };
      this.#publish(installed, { endpointId: endpoint.id, address: ipv4, mac, vtep: dataPath.address, ...own });
      crashPoint("overlay.publish");
      const local = { endpointId: endpoint.id, address: ipv4, mac };
      this.#mark(installed, installed.peers.putLocal(local));
      installed.announcing.get(endpoint.id)?.[Symbol.dispose]();
      installed.announcing.set(endpoint.id, this.#announce(endpoint, namespacePath));
      await this.direct.settle(network.id);
    });
  }

  leave(network: Network, endpoint: Endpoint, signal: AbortSignal): Promise<void> {
    return this.#mutex.run(network.id, async () => {
      this.#installed.get(network.id)?.published.delete(endpoint.id);
      this.#deps.peers.withdrawPeer(network.id, endpoint.id);
      crashPoint("overlay.withdraw");
      await this.#deps.kernel.reconcile(`endpoint/${endpoint.id}`, [], signal);
      await this.#deps.sourceGuard.remove(endpoint.id, signal);
      crashPoint("overlay.endpoint");
      const installed = this.#installed.get(network.id);
      if (installed === undefined) return;
      installed.announcing.get(endpoint.id)?.[Symbol.dispose]();
      installed.announcing.delete(endpoint.id);
      this.#mark(installed, installed.peers.deleteLocal(endpoint.id));
      await this.#takeDownIfUnused(installed, signal);
    });
  }

  /**
   * Adds the endpoint's FDB entry to the bridge. Frames of a dying container elsewhere may teach it the old place
   * again, and a new port forwards nothing until the kernel has noticed its carrier.
   */
  #announce(endpoint: Endpoint, namespacePath: string): Disposable {
    const timers = new DisposableStack();
    const { ipv4, mac, interfaceName } = endpoint;
    if (ipv4 === undefined || mac === undefined) return timers;
    const send = () => this.#deps.kernel.announce({ path: namespacePath }, interfaceName, ipv4.address, mac);
    send();
    for (const delayMs of announcementsMs) timers.use(this.#deps.clock.after(delayMs, send));
    return timers;
  }

  async #bringUp(installed: Installed, dataPath: DataPath, signal: AbortSignal): Promise<void> {
    const { kernel } = this.#deps;
    const { network } = installed;
    if (!this.#isTuned) {
      await kernel.reconcile("overlay/tuning", await tuningObjects(), signal);
      this.#isTuned = true;
    }
    const objects = networkObjects(network, { ...this.#host(network), dataPath });
    await installed.security?.guard(dataPath, signal);
    try {
      await kernel.reconcile(`network/${network.id}`, objects, signal);
    } catch (error) {
      await this.#withdrawGuard(installed);
      throw error;
    }
    crashPoint("overlay.network");
    if (installed.dataPath === undefined) {
      await installed.security?.start();
      installed.programmer.start(installed.peers.keys());
      const onHostMac = () => {
        for (const peer of installed.published.values()) this.#publish(installed, peer);
      };
      this.direct.open(network, { peers: installed.peers, onHostMac });
    }
    installed.isUp = true;
    installed.dataPath = dataPath;
  }

  async #stopTunnels(installed: Installed, signal: AbortSignal): Promise<void> {
    installed.dataPath = undefined;
    await this.direct.close(installed.network.id, signal);
    await installed.programmer.clear(signal);
    crashPoint("overlay.peer");
    await installed.security?.stop();
  }

  async #takeDownIfUnused(installed: Installed, signal: AbortSignal): Promise<void> {
    if (installed.peers.localCount === 0 && !installed.awaitsEndpoints) await this.#takeDown(installed, signal);
  }

  /** Removes the network's objects, but only a namespace that this process has brought up. What is left is swept later. */
  async #takeDown(installed: Installed, signal: AbortSignal): Promise<void> {
    if (!installed.isUp) return;
    const { kernel, netnsDirectory } = this.#deps;
    const { network } = installed;
    await this.#stopTunnels(installed, signal);
    await this.#deps.policy?.closeOverlay(network.id, signal);
    // The devices go first. If they went with the namespace, their VNIs would stay in use for a while.
    await kernel.reconcile(
      `network/${network.id}`,
      [{ kind: "netns", ...overlayNamespace(network, netnsDirectory) }],
      signal,
    );
    await kernel.reconcile(`network/${network.id}`, [], signal);
    installed.isUp = false;
    installed.isSwept = true;
    crashPoint("overlay.network");
    await installed.security?.unguard(signal);
    await this.#encryption.sweepIfDue();
  }

  /**
   * Removes what is left of a network that did not come up. During recovery everything stays, because a namespace from
   * before the restart may still have devices in use.
   */
  async #withdrawGuard({ network, security, isUp }: Installed): Promise<void> {
    if (security === undefined || isUp || !this.#encryption.isRecovered) return;
    try {
      await this.#deps.kernel.reconcile(`network/${network.id}`, [], this.#closed.signal);
      await security.unguard(this.#closed.signal);
    } catch (error) {
      this.#deps.log.warn("cannot clean up a network that failed to come up", {
        network: network.id,
        error,
      });
    }
  }

  #host({ spec }: Network): Omit<OverlayHost, "dataPath"> {
    const { kernel, netnsDirectory } = this.#deps;
    if (!hasMulticast(spec)) return { netnsDirectory };
    this.#filtersBridges ??= kernel.tableError(arpTable) === undefined;
    return { netnsDirectory, carriesArp: this.#filtersBridges };
  }

  /**
   * Releases up to 0.6 ignored the kernel settings in an endpoint's options. A running container does not lose its network
   * because the kernel refuses one of them.
   */
  async #ensureEndpoint(
    wanted: { readonly endpoint: Endpoint; readonly namespacePath: string; readonly objects: readonly KernelObject[] },
    signal: AbortSignal,
  ): Promise<void> {
    const { kernel, log } = this.#deps;
    const { endpoint, objects } = wanted;
    const ns = { path: wanted.namespacePath };
    const unit = `endpoint/${endpoint.id}`;
    const sysctls = requestedSysctls(endpoint, ns);
    const mayOmit = sysctls.length > 0 && kernel.linkIndex(ns, endpoint.interfaceName) !== undefined;
    try {
      await kernel.reconcile(unit, [...objects, ...sysctls], signal);
    } catch (error) {
      if (!mayOmit) throw error;
      await kernel.reconcile(unit, objects, signal);
      log.warn("a running container's kernel settings are left out", { container: endpoint.containerName, error });
    }
  }

  #dataPath(network: Network): DataPath {
    const { dataPath } = this.#deps.swarm();
    if (dataPath !== undefined) return dataPath;
    const message = `cannot join network ${JSON.stringify(network.spec.name)}: this node has no data path address, expected to be part of a swarm`;
    throw new EngineError("unavailable", message);
  }

  /** The networks stay known: a container that is just starting or ending must not count as the last one on them. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort(new Error("closed"));
    for (const installed of this.#installed.values()) {
      for (const timers of installed.announcing.values()) timers[Symbol.dispose]();
      installed.watch[Symbol.dispose]();
      installed.sweeping.dispose();
      await installed.programmer.stop();
    }
    await this.direct[Symbol.asyncDispose]();
    await this.#encryption[Symbol.asyncDispose]();
  }
}

/** When an endpoint is announced again. Docker continues for two seconds (reference: network-data-plane 10.4). */
const announcementsMs = [20, 200];

const sweepRetryMs = 15_000;

type DataPath = NonNullable<SwarmNetworks["dataPath"]>;
