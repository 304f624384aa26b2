// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { Code, ConnectError } from "@connectrpc/connect";
import type { DataPath, Network, NetworkSpec, Reattachment, SwarmNetworks } from "../../core/network/mod.ts";
import type { Clock } from "../../lib/base/clock.ts";
import { EngineError, messageOf } from "../../lib/base/errors.ts";
import type { Cidr, IpAddress } from "../../lib/base/ip.ts";
import type { Network as NetworkObject } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { noLeader, type RunningManager } from "../manager/mod.ts";
import { defaultDataPathPort } from "../shared/defaults.ts";
import type { Member } from "../shared/membership.ts";
import { isUnanswered, rpcText } from "../shared/rpc-errors.ts";
import { decodeNetwork, decodeNetworkSpec, encodeNetworkSpec } from "../shared/state/network-codec.ts";
import { isPredefined } from "../shared/state/tasks.ts";
import { refusal } from "../shared/texts.ts";
import type { ActiveNode } from "./active-node.ts";
import { isDataPathOutside, knownAddress } from "./advertised-addresses.ts";

const attachTimeoutMs = 20_000;
const attachRetryMs = 200;

/** The codes by which a leader refuses an attachment on a network that it has. */
const refusalCodes: readonly Code[] = [Code.FailedPrecondition, Code.ResourceExhausted, Code.PermissionDenied];

/** The leader has a session with this node, but has not sent the attachment in time. */
class AttachTimeout extends EngineError {}

const decoded = new WeakMap<NetworkObject, Network>();
const decodedLists = new WeakMap<readonly NetworkObject[], readonly Network[]>();

/** Each lookup of a network by name lists them all. */
function decodeOnce(object: NetworkObject): Network {
  return decoded.getOrInsertComputed(object, () => decodeNetwork(object));
}

export interface SwarmNetworksOptions {
  readonly role: () => SwarmNetworks["role"];
  readonly node: () => ActiveNode | undefined;
  readonly managing: () => Pick<RunningManager, "control" | "leaderClient"> | undefined;
  /** The membership of a node that is locked or could not begin its work. Its containers keep their networks. */
  readonly waiting?: () => Member | undefined;
  readonly isLocked?: () => boolean;
  readonly hasTunnels?: () => boolean;
  readonly isTunnelAddress?: (address: IpAddress) => boolean;
  readonly clock: Clock;
}

/** The cluster's networks, as this host's network module sees them. */
export class ClusterNetworks implements SwarmNetworks {
  readonly #options: SwarmNetworksOptions;
  /** The attachments that containers use. They outlast the node's work, which begins again with a new address or role. */
  readonly #used = new Set<string>();
  /** Whether all containers from before a restart are back, so that `#used` is complete. */
  #isRecovered = false;

  constructor(options: SwarmNetworksOptions) {
    this.#options = options;
  }

  get role(): SwarmNetworks["role"] {
    return this.#options.role();
  }

  get isLocked(): boolean {
    return this.#options.isLocked?.() === true;
  }

  get hasTunnels(): boolean {
    return this.#options.hasTunnels?.() === true;
  }

  get dataPath(): DataPath | undefined {
    const node = this.#options.node() ?? this.#waitingNode();
    if (node === undefined) return undefined;
    const { dataPathAddress: address, dataPathPort: portHostOrder } = node;
    const isBehindNat = node.isDataPathOutside && this.#options.isTunnelAddress?.(address) !== true;
    return { address, portHostOrder, ...(isBehindNat && { isBehindNat }) };
  }

  #waitingNode(): Pick<ActiveNode, "dataPathAddress" | "dataPathPort" | "isDataPathOutside"> | undefined {
    const waiting = this.#options.waiting?.();
    if (waiting === undefined) return undefined;
    const { addresses, dataPathPort = defaultDataPathPort } = waiting;
    const dataPathAddress = addresses.dataPath ?? knownAddress(addresses);
    return dataPathAddress && { dataPathAddress, dataPathPort, isDataPathOutside: isDataPathOutside(addresses) };
  }

  list(): readonly Network[] {
    const objects = this.#options.managing()?.control.networks() ?? [];
    return decodedLists.getOrInsertComputed(objects, () => objects.map(decodeOnce));
  }

  find(networkId: string): Network | undefined {
    const object = this.#options.managing()?.control.network(networkId);
    return object === undefined || isPredefined(object) ? undefined : decodeOnce(object);
  }

  requestedSpec(networkId: string): NetworkSpec | undefined {
    const spec = this.#options.managing()?.control.network(networkId)?.spec;
    return spec && decodeNetworkSpec(spec);
  }

  predefined(): readonly Network[] {
    return this.#options.managing()?.control.predefinedNetworks().map(decodeOnce) ?? [];
  }

  attachable(): readonly Network[] {
    return this.#options.node()?.shared.attachableNetworks() ?? [];
  }

  retiringSubnets(networkId: string): readonly Cidr[] {
    return this.#options.node()?.shared.retiringSubnets(networkId) ?? [];
  }

  hasName(name: string): boolean {
    return this.#options.node()?.shared.hasNetworkNamed(name) === true;
  }

  get mayHaveOtherNames(): boolean {
    if (this.role === "none") return false;
    const node = this.#options.node();
    if (node === undefined || node.agent.aloneMs > 0) return true;
    return !node.shared.hasAllNetworkNames && this.predefined().length === 0;
  }

  async create(spec: NetworkSpec, signal: AbortSignal): Promise<Network> {
    signal.throwIfAborted();
    const { control, leaderClient } = this.#managing("create");
    const message = encodeNetworkSpec(spec);
    const created = await leaderClient.change({
      local: () => control.createNetwork(message),
      remote: (leader) => leader.createNetwork({ spec: message }),
    });
    return decodeNetwork(created);
  }

  async remove(networkId: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { control, leaderClient } = this.#managing("remove");
    await leaderClient.change<unknown>({
      local: () => control.removeNetwork(networkId),
      remote: (leader) => leader.removeNetwork({ id: networkId }),
    });
  }

  async attach(
    request: Parameters<SwarmNetworks["attach"]>[0],
    signal: AbortSignal,
  ): Promise<{ readonly attachmentId: string; readonly networkId: string; readonly addresses: readonly Cidr[] }> {
    const node = this.#options.node();
    if (node === undefined) throw refusal(this.isLocked ? "locked" : "noSwarm");
    const { target } = request;
    // A new leader is elected much sooner, so nobody waits for one that has been away for longer than this.
    const timeout = this.#options.clock.timeout(attachTimeoutMs - node.agent.aloneMs);
    const until = AbortSignal.any([signal, timeout, node.signal]);
    let attachmentId: string | undefined;
    const { claims } = node.worker;
    using _ = claims.begin(request);
    try {
      attachmentId = await claims.claim(request, until);
      attachmentId ??= await this.#attachWithRetry(node, request, until);
      const running = await node.worker.running(attachmentId, until);
      claims.use(attachmentId);
      this.#used.add(attachmentId);
      return running;
    } catch (error) {
      if (attachmentId !== undefined) claims.release(attachmentId);
      if (timeout.aborted && node.agent.aloneMs > 0) throw this.#withoutLeader(target, error);
      if (timeout.aborted) {
        // compat: the message of `docker run` if the manager does not answer.
        const text =
          "attaching to network failed, make sure your network options are correct and check manager logs: context deadline exceeded";
        throw new AttachTimeout("internal", text, { cause: error });
      }
      if (signal.aborted) throw signal.reason;
      const reason = error instanceof ConnectError ? rpcText(error) : messageOf(error);
      throw new EngineError("internal", `Could not attach to network ${target}: ${reason}`, { cause: error });
    }
  }

  async reattach(request: Parameters<SwarmNetworks["attach"]>[0], signal: AbortSignal): Promise<Reattachment> {
    if (this.role === "none") return { kind: "no-network" };
    try {
      return { kind: "granted", ...(await this.attach(request, signal)) };
    } catch (error) {
      // compat: dockerd's leader never answers a request for an address that is taken.
      if (error instanceof AttachTimeout) return { kind: "refused", reason: "it has assigned none in time" };

      const cause = error instanceof EngineError ? error.cause : undefined;
      if (!(cause instanceof ConnectError)) throw error;
      if (cause.code === Code.NotFound) return { kind: "no-network" };
      if (refusalCodes.includes(cause.code)) return { kind: "refused", reason: cause.rawMessage };
      throw error;
    }
  }

  /** Releases an attachment. Waits only briefly for the manager, and notifies it later if it does not answer. */
  async detach(attachmentId: string): Promise<void> {
    this.#used.delete(attachmentId);
    const node = this.#options.node();
    if (node === undefined) return;
    if (node.agent.aloneMs > 0) node.worker.claims.release(attachmentId);
    else await node.worker.claims.releaseNow(attachmentId, node.signal);
  }

  /**
   * Called after a restart, when all living containers are back: releases every old attachment that is not in the set.
   * Returns at once, because the manager may be away for long.
   */
  async keepOnly(attachmentIds: ReadonlySet<string>): Promise<void> {
    const isMember = (this.#options.node() ?? this.#options.waiting?.()) !== undefined;
    if (isMember) for (const id of attachmentIds) this.#used.add(id);
    this.#isRecovered = true;
    await this.begun();
  }

  /** Called when the node's work has begun. It installs the networks of used attachments, and releases the others. */
  async begun(): Promise<void> {
    const node = this.#options.node();
    if (node === undefined || !this.#isRecovered) return;
    void node.worker.claims.keepOnly(this.#used, node.signal).catch(() => {}); // only ever ended by the node's own end
  }

  /** Requests an attachment, and repeats the request if the manager is just restarting. Its refusal is final. */
  async #attachWithRetry(
    node: ActiveNode,
    request: Parameters<SwarmNetworks["attach"]>[0],
    signal: AbortSignal,
  ): Promise<string> {
    for (;;) {
      try {
        return await node.agent.attachNetwork(request, signal);
      } catch (error) {
        const isAway = isUnanswered(error) || (error instanceof ConnectError && error.code === Code.Unavailable);
        if (signal.aborted || !isAway) throw error;
        await this.#options.clock.sleep(attachRetryMs, signal);
      }
    }
  }

  #withoutLeader(target: string, cause: unknown): EngineError {
    const reason = this.role === "manager" ? noLeader().rawMessage : "No manager of the swarm answers this host.";
    const name = this.list().find(({ id }) => id === target)?.spec.name ?? target;
    const text = `Could not attach to network ${name}: the swarm's leader gives containers their addresses. ${reason}`;
    return new EngineError("unavailable", text, { cause });
  }

  #managing(act: "create" | "remove"): Pick<RunningManager, "control" | "leaderClient"> {
    const managing = this.#options.managing();
    if (managing !== undefined) return managing;
    if (this.role === "none") throw refusal("noSwarm");
    if (this.isLocked) throw refusal("locked");
    if (act === "remove") throw refusal("notManager");
    const text =
      "Cannot create a multi-host network from a worker node. Please create the network from a manager node.";
    throw new EngineError("forbidden", text);
  }
}
