import type { Gossip } from "../../core/gossip/mod.ts";
import { familyOf } from "../../lib/base/ip.ts";
import type { LocalManager, RunningManagerStart } from "../manager/mod.ts";
import type { CertificateStore } from "../shared/ca/certificate-store.ts";
import type { NodeCredentials } from "../shared/ca/model.ts";
import { certificatesOf, etcdOf, routedSubnetsOfHost } from "../shared/host-options.ts";
import type { Member } from "../shared/membership.ts";
import { findManagerProblem } from "../shared/state/manager-support.ts";
import { ActiveNode, type ActiveNodeStart } from "./active-node.ts";
import { type AdvertisedAddresses, advertisedAddresses } from "./advertised-addresses.ts";
import type { SwarmOptions } from "./swarm-options.ts";

export type NodeRuntimeListener = Pick<
  ActiveNodeStart,
  | "onGossip"
  | "formerPeers"
  | "resources"
  | "onResources"
  | "onManagers"
  | "onDataPathPort"
  | "onRole"
  | "onCopy"
  | "underlay"
> &
  Pick<RunningManagerStart, "onSuccessor" | "onTunnel" | "onForward"> & {
    readonly onBegin: () => Promise<void>;
    /** Called when a manager has answered for the first time since the node began, or since that manager moved. */
    readonly onManagerReached: () => void;
  };

/** The node's description says whether it can encrypt, which is tried on the main thread. */
export function loadEncryptionModules({ kernel }: SwarmOptions, advertised: AdvertisedAddresses): Promise<void> {
  return kernel.loadModules(`ipsec${familyOf(advertised.dataPathAddress)}`);
}

/** This node's work in its swarm: its manager, if it is one, and its agent. */
export class NodeRuntime {
  readonly #options: SwarmOptions;
  readonly #own: LocalManager;
  readonly #listener: NodeRuntimeListener;
  readonly #closed: AbortSignal;
  #node: ActiveNode | undefined;
  #isRegistered = false;

  /** @param closed ends everything that is started here. */
  constructor(options: SwarmOptions, own: LocalManager, listener: NodeRuntimeListener, closed: AbortSignal) {
    this.#options = options;
    this.#own = own;
    this.#listener = listener;
    this.#closed = closed;
  }

  get node(): ActiveNode | undefined {
    return this.#node;
  }

  get gossip(): Gossip | undefined {
    return this.#node?.gossip;
  }

  /** Whether a manager has accepted this node since it started. */
  get isRegistered(): boolean {
    return this.#isRegistered;
  }

  get certificates(): CertificateStore {
    return certificatesOf({ ...this.#options, seal: this.#own.seal });
  }

  /** Starts the manager, if we are one, then agent and gossip. */
  async begin(member: Member, credentials: NodeCredentials, signal: AbortSignal): Promise<void> {
    const { nodeId, addresses, dataPathPort } = member;
    const { onSuccessor, onTunnel, onForward } = this.#listener;
    const manager =
      member.role === "manager"
        ? await this.#own.open({ member, credentials, onSuccessor, onTunnel, onForward }, signal)
        : undefined;
    // A manager's own transport is always there, and passes on to the leader what the manager itself cannot answer.
    const managers = manager === undefined ? member.managers : [{ nodeId, address: manager.peer.addr }];
    const advertised = await advertisedAddresses({ addresses, managers });
    const options = this.#options;
    await loadEncryptionModules(options, advertised);
    const { hostname, engineVersion, proxyVersion = "", genericResources = [] } = options;
    const node = new ActiveNode(
      {
        ...this.#options,
        seal: this.#own.seal,
        certificates: this.certificates,
        facts: {
          hostname,
          engineVersion,
          proxyVersion,
          genericResources,
          // The labels are read each time, because they can change.
          get labels() {
            return options.labels;
          },
        },
        encryptionProblem: (family) => this.#options.kernel.securityProblem("host", family),
        routedSubnets: () => routedSubnetsOfHost(this.#options),
        managerProblem: () => findManagerProblem(etcdOf(this.#options).programs),
      },
      {
        ...this.#listener,
        nodeId,
        credentials,
        managers,
        ...advertised,
        bindAddress: addresses.listen.address,
        dataPathPort,
        manager,
      },
      this.#closed,
    );
    this.#node = node;
    node.agent.registered(node.signal).then(
      () => {
        this.#isRegistered = true;
        this.#listener.onManagerReached();
      },
      () => {}, // closed before it was ready
    );
    await this.#listener.onBegin();
  }

  /** Settles when a manager has accepted the node; at once if it does not run. */
  async registered(signal: AbortSignal): Promise<void> {
    await this.#node?.agent.registered(signal);
  }

  /**
   * Ends the node's tasks and removes its networks.
   * @throws if something could not be ended. The node then continues; call `stay`.
   */
  async clear(role: "none" | "worker" | "manager", signal: AbortSignal): Promise<void> {
    // The node leaves its manager first, so that nothing is started again here.
    if (role === "worker" || this.#own.managing?.quorum.isShared === true) await this.#node?.agent.leave(signal);
    await this.#node?.tasks.leave(signal);
    await this.#options.networks().leaveSwarm(signal);
    await this.#node?.agent.announceLeft(signal);
  }

  stay(): void {
    this.#node?.tasks.stay();
    this.#node?.agent.stay();
  }

  async end(): Promise<void> {
    const node = this.#node;
    const manager = this.#own.release();
    this.#node = undefined;
    this.#isRegistered = false;
    await node?.[Symbol.asyncDispose]();
    await manager?.[Symbol.asyncDispose]();
  }
}
