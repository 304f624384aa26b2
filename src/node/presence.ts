import type { Gossip } from "../gossip/mod.ts";
import type { ManagingStart, OwnManager } from "../manager/mod.ts";
import type { CertificateStore } from "../swarm/ca/certificate-store.ts";
import type { NodeCredentials } from "../swarm/ca/model.ts";
import { certificatesOf, etcdOf } from "../swarm/host-options.ts";
import type { Member } from "../swarm/membership.ts";
import { findManagerFault } from "../swarm/state/manager-ability.ts";
import { ActiveNode, type ActiveNodeStart } from "./active-node.ts";
import { toldAddresses } from "./own-address.ts";
import type { SwarmOptions } from "./swarm-options.ts";

export type PresenceListener = Pick<
  ActiveNodeStart,
  "onGossip" | "formerPeers" | "onManagers" | "onDataPathPort" | "onRole" | "underlay"
> &
  Pick<ManagingStart, "onSuccessor" | "onTunnel">;

/** This node's work in its swarm: its manager, if it is one, and its agent. */
export class Presence {
  readonly #options: SwarmOptions;
  readonly #own: OwnManager;
  readonly #listener: PresenceListener;
  readonly #closed: AbortSignal;
  #node: ActiveNode | undefined;
  #isRegistered = false;

  /** @param closed ends everything that is started here. */
  constructor(options: SwarmOptions, own: OwnManager, listener: PresenceListener, closed: AbortSignal) {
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
    const { onSuccessor, onTunnel } = this.#listener;
    const manager =
      member.role === "manager"
        ? await this.#own.open({ member, credentials, onSuccessor, onTunnel }, signal)
        : undefined;
    // A manager's own transport is always there, and passes on to the leader what the manager itself cannot answer.
    const managers = manager === undefined ? member.managers : [{ nodeId, address: manager.peer.addr }];
    const told = await toldAddresses({ addresses, managers });
    const options = this.#options;
    const { hostname, engineVersion, genericResources = [] } = options;
    const node = new ActiveNode(
      {
        ...this.#options,
        seal: this.#own.seal,
        certificates: this.certificates,
        facts: {
          hostname,
          engineVersion,
          genericResources,
          // The labels are read each time, because they can change.
          get labels() {
            return options.labels;
          },
        },
        encryptionFault: (family) => this.#options.kernel.securityFault("host", family),
        managerFault: () => findManagerFault(etcdOf(this.#options).program),
      },
      {
        ...this.#listener,
        nodeId,
        credentials,
        managers,
        ...told,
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
      },
      () => {}, // closed before it was ready
    );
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
