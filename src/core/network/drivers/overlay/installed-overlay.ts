import type { KeyedMutex } from "../../../../lib/base/async.ts";
import type { Clock } from "../../../../lib/base/clock.ts";
import { crashPoint } from "../../../../lib/base/crash-point.ts";
import { familyOf, formatCidr } from "../../../../lib/base/ip.ts";
import type { Log } from "../../../../lib/base/log.ts";
import { rateLimitedWarn } from "../../../../lib/base/rate-limited-warn.ts";
import type { Kernel, Netns } from "../../../kernel/mod.ts";
import { type DataPath, isSameDataPath } from "../../model/data-path-address.ts";
import type { Network } from "../../model/model.ts";
import type { RestartBarrier } from "../../model/restart-barrier.ts";
import type { OverlayPeer, PeerTable, SwarmNetworks } from "../../model/swarm.ts";
import { networkObjects, type OverlayHost, overlayNamespace, peerObjects } from "./desired.ts";
import type { DirectPaths } from "./direct/mod.ts";
import type { Encryption, NetworkSecurity } from "./encryption/mod.ts";
import { hasMulticast } from "./multicast.ts";
import { parseOverlayOptions } from "./options.ts";
import { peerProblem } from "./peer-problem.ts";
import { PeerProgrammer } from "./peer-programmer.ts";
import { type PeerKey, PeerSet } from "./peer-set.ts";
import type { OverlayPolicy } from "./policy.ts";
import { isSameLayout, segmentsOf, subnetsOf } from "./subnets.ts";

export interface GuardedOverlay {
  readonly id: string;
  readonly ns: Netns;
  readonly vnis: readonly number[];
}

/** Limits who may send VXLAN to an overlay (data-path/member-guard.ts). */
export interface SenderGuard {
  /** Must be called when the overlay's devices exist, and before its peers are programmed. Idempotent. */
  add(overlay: GuardedOverlay, dataPath: DataPath): Promise<void>;
  /** Must be called when its devices are gone, because another program may then use its VNIs. */
  remove(id: string): Promise<void>;
}

export interface InstalledOverlayDeps {
  readonly kernel: Kernel;
  readonly peers: PeerTable;
  readonly policy?: OverlayPolicy;
  /** Called when a remote endpoint comes or changes; with undefined when it goes, or its network does. */
  readonly onPeer?: (network: Network, endpointId: string, peer: OverlayPeer | undefined) => void;
  readonly memberGuard?: SenderGuard;
  readonly hasStoredEndpoints?: (networkId: string) => boolean;
  readonly barrier: Pick<RestartBarrier, "sweep">;
  readonly swarm: () => Pick<SwarmNetworks, "dataPath" | "hasTunnels">;
  /** The directory for namespace files, `<exec root>/netns`. Sandboxes have theirs there too. */
  readonly netnsDirectory: string;
  readonly clock: Clock;
  readonly log: Log;
}

/** The parts of the driver that all overlays of this host share. */
interface Shared {
  readonly encryption: Encryption;
  readonly direct: DirectPaths;
  /** Allows only one change of a network's namespace at a time. */
  readonly mutex: KeyedMutex;
  readonly closed: AbortSignal;
  readonly hostFor: (network: Network) => Omit<OverlayHost, "dataPath">;
  readonly ensureTuning: (signal: AbortSignal) => Promise<void>;
}

/**
 * An overlay that this host knows: its peers, and its namespace while it is up. Callers hold the network's lock for each
 * method that takes a signal.
 */
export class InstalledOverlay {
  network: Network;
  readonly peers: PeerSet;
  readonly programmer: PeerProgrammer;
  /** Encrypts the network's traffic; undefined for plain networks. */
  readonly security: NetworkSecurity | undefined;
  /** Records of this host's endpoints, as published but without `hostMac`. */
  readonly published = new Map<string, OverlayPeer>();
  /** Set during recovery, while running containers may use the namespace although they have not joined again. */
  awaitsEndpoints: boolean;
  /** Whether this process has created its namespace. */
  isUp = false;
  /** False while the namespace waits for the sweep of its peer entries. */
  isSwept = true;
  readonly #deps: InstalledOverlayDeps & Shared;
  readonly #log: Log;
  #watch: Disposable;
  /** The form of the network by which peers were judged and the namespace was built. */
  #applied: Network;
  #sweeping: Disposable | undefined;
  /** The local end of its tunnels while peers are programmed. After an interrupted change it stays undefined. */
  #dataPath: DataPath | undefined;

  constructor(network: Network, deps: InstalledOverlayDeps & Shared) {
    const { kernel, clock, encryption } = deps;
    const log = deps.log.child({ network: network.id });
    this.#deps = deps;
    this.#log = log;
    this.network = network;
    this.#applied = network;
    this.awaitsEndpoints = !encryption.isRecovered && deps.hasStoredEndpoints?.(network.id) === true;
    this.peers = new PeerSet({ floods: hasMulticast(network.spec) });
    this.security = parseOverlayOptions(network.spec.options).encrypted ? encryption.open(network) : undefined;
    this.programmer = new PeerProgrammer({
      kernel,
      clock,
      log,
      networkId: network.id,
      desired: (key) => peerObjects(this, key, deps.hostFor(this.network)),
      security: this.security,
    });
    this.#watch = this.#watchPeers();
  }

  /** A table that already has records reports them during this call. */
  #watchPeers(): Disposable {
    const { network } = this;
    // This log repeats warnings only seldom, because other nodes decide how many records there are.
    const warn = rateLimitedWarn(this.#log, this.#deps.clock);
    return this.#deps.peers.watchPeers(network.id, (endpointId, peer) => {
      const usable = peer === undefined ? undefined : this.#usable(network, peer, warn);
      const changed = this.peers.put(endpointId, usable);
      this.security?.record(endpointId, usable?.vtep);
      this.#deps.policy?.setPeer(network, endpointId, usable);
      this.mark(changed);
      this.#deps.onPeer?.(network, endpointId, usable);
    });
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

  publish(peer: OverlayPeer): void {
    const { id } = this.network;
    this.published.set(peer.endpointId, peer);
    const hostMac = this.#deps.direct.hostMac(id);
    this.#deps.peers.publishPeer(id, { ...peer, ...(hostMac !== undefined && { hostMac }) });
  }

  /** Has the kernel's entries for these peers brought up to date. */
  mark(keys: readonly PeerKey[]): void {
    this.programmer.mark(keys);
    this.#deps.direct.mark(this.network.id, keys);
  }

  /**
   * After a change of this node's data path address, tunnels start at the new one and other hosts are notified. The
   * kernel needs a new VXLAN device for this, so the entries move from the old one to the new one.
   */
  async follow(dataPath: DataPath, signal: AbortSignal): Promise<void> {
    const { network, published } = this;
    if (published.size === 0 && !this.isUp) return;
    if (isSameDataPath(this.#dataPath, dataPath)) return;

    await this.#stopTunnels(signal);
    this.isUp = false;
    this.#deps.encryption.refresh();
    await this.bringUp(dataPath, signal);
    for (const peer of published.values()) this.publish({ ...peer, vtep: dataPath.address });
    this.#deps.log.info("the local tunnel address has changed", { network: network.id, address: dataPath.address });
  }

  /** Brings changed subnets and a changed MTU to the namespace and the peers. No device is made again. */
  async followNetwork(signal: AbortSignal): Promise<void> {
    const { network } = this;
    if (isSameLayout(this.#applied, network)) return;

    if (this.#dataPath !== undefined) await this.bringUp(this.#dataPath, signal);
    this.#deps.direct.update(network);
    // Records in a new subnet may have come before it did.
    this.#watch[Symbol.dispose]();
    this.#watch = this.#watchPeers();
    this.#applied = network;
  }

  async bringUp(dataPath: DataPath, signal: AbortSignal): Promise<void> {
    const { kernel, direct, memberGuard, netnsDirectory, hostFor, ensureTuning } = this.#deps;
    const { network } = this;
    await ensureTuning(signal);

    const objects = networkObjects(network, { ...hostFor(network), dataPath });
    await this.security?.guard(dataPath, signal);
    try {
      await kernel.reconcile(`network/${network.id}`, objects, signal);
    } catch (error) {
      await this.#withdrawGuard();
      throw error;
    }
    crashPoint("overlay.network");

    // An encrypted network has its own guard for arriving frames, which no forged address passes.
    const vnis = this.security === undefined ? segmentsOf(network).map(({ vni }) => vni) : [];
    await memberGuard?.add({ id: network.id, ns: overlayNamespace(network, netnsDirectory), vnis }, dataPath);

    if (this.#dataPath === undefined) {
      await this.security?.start();
      this.programmer.start(this.peers.keys());
      const onHostMac = () => {
        for (const peer of this.published.values()) this.publish(peer);
      };
      direct.open(network, { peers: this.peers, onHostMac });
    }
    this.isUp = true;
    this.#dataPath = dataPath;
  }

  /**
   * Removes what is left of a network that did not come up. During recovery everything stays, because a namespace from
   * before the restart may still have devices in use.
   */
  async #withdrawGuard(): Promise<void> {
    const { kernel, encryption, closed, log } = this.#deps;
    const { network, security } = this;
    if (security === undefined || this.isUp || !encryption.isRecovered) return;
    try {
      await kernel.reconcile(`network/${network.id}`, [], closed);
      await security.unguard(closed);
    } catch (error) {
      log.warn("cannot clean up a network that failed to come up", { network: network.id, error });
    }
  }

  async takeDownIfUnused(signal: AbortSignal): Promise<void> {
    if (this.peers.localCount === 0 && !this.awaitsEndpoints) await this.takeDown(signal);
  }

  /** Removes the network's objects, but only a namespace that this process has brought up. What is left is swept later. */
  async takeDown(signal: AbortSignal): Promise<void> {
    if (!this.isUp) return;
    const { kernel, netnsDirectory, policy, encryption } = this.#deps;
    const { network } = this;
    await this.#stopTunnels(signal);
    await policy?.closeOverlay(network.id, signal);

    // The devices go first. If they went with the namespace, their VNIs would stay in use for a while.
    const unit = `network/${network.id}`;
    await kernel.reconcile(unit, [{ kind: "netns", ...overlayNamespace(network, netnsDirectory) }], signal);
    await kernel.reconcile(unit, [], signal);
    this.isUp = false;
    this.isSwept = true;
    crashPoint("overlay.network");

    await this.#deps.memberGuard?.remove(network.id);
    await this.security?.unguard(signal);
    await encryption.sweepIfDue();
  }

  async #stopTunnels(signal: AbortSignal): Promise<void> {
    this.#dataPath = undefined;
    await this.#deps.direct.close(this.network.id, signal);
    await this.programmer.clear(signal);
    crashPoint("overlay.peer");
    await this.security?.stop();
  }

  /** Removes the entries of peers that are gone, when the network is known. */
  sweepWhenKnown(): void {
    const { barrier, mutex } = this.#deps;
    const { id } = this.network;
    this.isSwept = false;
    this.#sweeping = barrier.sweep(id, (signal) => mutex.run(id, () => this.#sweep(signal)));
  }

  async #sweep(signal: AbortSignal): Promise<void> {
    const { kernel, netnsDirectory, encryption } = this.#deps;
    await this.programmer.settle();
    // Recovery has removed the namespaces of networks that are not up.
    const removed = this.isUp ? await kernel.sweepPeers(overlayNamespace(this.network, netnsDirectory), signal) : [];
    this.isSwept = true;
    if (removed.length > 0) this.#log.info("removed stale peers", { entries: removed.length });
    crashPoint("overlay.sweep");
    await encryption.sweepIfDue();
  }

  /** Stops following peers and sweeping. The kernel keeps its entries. */
  stopWatching(): void {
    this.#watch[Symbol.dispose]();
    this.#sweeping?.[Symbol.dispose]();
  }
}
