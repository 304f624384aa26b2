import type { Clock } from "../../lib/base/clock.ts";
import type { IpAddress } from "../../lib/base/ip.ts";
import type { Log } from "../../lib/base/log.ts";
import type { Random } from "../../lib/base/random.ts";
import type { Scope } from "../../lib/base/scope.ts";
import type { SessionMessage } from "../../lib/wire/gen/swarm_dispatcher_pb.ts";
import type { Manager } from "../manager/mod.ts";
import type { NodeCredentials } from "../shared/ca/model.ts";
import { dialManager, type ManagerConnection, type ManagerRoute, trustOf } from "../shared/connection.ts";
import { type ManagerPeer, Remotes } from "../shared/remotes.ts";
import type { Agent } from "./agent/agent.ts";
import { findMovedManagers } from "./agent/moved-managers.ts";
import { confirmNewManagers } from "./agent/new-managers.ts";
import type { NodeGossip } from "./node-gossip.ts";
import { rejectionReason } from "./rejection.ts";

export interface ManagerAccess {
  readonly nodeId: string;
  readonly advertiseAddress: IpAddress;
  readonly managers: readonly ManagerPeer[];
  /** The manager on this node, if there is one. */
  readonly manager: Manager | undefined;
  readonly onManagers: (managers: readonly ManagerPeer[]) => void;
  readonly underlay: {
    /** The `host:port` of a manager inside the tunnels, if this node should use it. */
    pathTo(nodeId: string): { readonly address: string; readonly isAlive: boolean } | undefined;
  };
}

interface KnownManagersOptions extends ManagerAccess {
  readonly credentials: () => NodeCredentials;
  readonly agent: () => Agent;
  readonly gossip: () => NodeGossip;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** The managers that this node knows, and its connections to them: in this process, through a tunnel, or directly. */
export class KnownManagers {
  readonly remotes: Remotes;
  readonly #options: KnownManagersOptions;
  #reported: string;
  #isConfirming = false;
  /** The manager of the session, if that runs outside the tunnels. */
  #outsideTo: ManagerPeer | undefined;

  constructor(options: KnownManagersOptions) {
    this.#options = options;
    this.remotes = new Remotes(options.managers);
    this.#reported = JSON.stringify(this.remotes.list());
  }

  /** Takes the list that a manager has sent. */
  replace(managers: SessionMessage["managers"]): void {
    this.remotes.replace(managers);
    this.#report();
    if (this.remotes.former === undefined || this.#isConfirming) return;
    this.#options.scope.run("swarm-new-managers", (until) => this.#confirm(until));
  }

  /** The address of a manager and the certificate to show there; undefined if no such manager is known. */
  find(managerId: string): ManagerRoute | undefined {
    const { underlay, credentials } = this.#options;
    const peer = underlay.pathTo(managerId) ?? this.remotes.list().find(({ nodeId }) => nodeId === managerId);
    return peer && { address: peer.address, own: credentials() };
  }

  routeTo({ nodeId, address }: ManagerPeer): ManagerRoute {
    const { manager, underlay, credentials } = this.#options;
    const local = nodeId === this.#options.nodeId ? manager?.localAddress : undefined;
    return { address: local ?? underlay.pathTo(nodeId)?.address ?? address, own: credentials() };
  }

  connectAny(): ManagerConnection | undefined {
    const peer = this.remotes.pick(this.#options.random);
    return peer && this.#connect(peer);
  }

  connectSession(peer: ManagerPeer): ManagerConnection {
    this.#outsideTo = this.#options.underlay.pathTo(peer.nodeId) === undefined ? peer : undefined;
    return this.#connect(peer);
  }

  /** Moves the session into a tunnel that has begun to work. */
  followTunnels(): void {
    const { underlay, agent } = this.#options;
    if (this.#outsideTo === undefined || underlay.pathTo(this.#outsideTo.nodeId)?.isAlive !== true) return;
    this.#outsideTo = undefined;
    agent().reconnect();
  }

  /** Looks for managers among the members of gossip whenever this node has lost them all. */
  findMoved(signal: AbortSignal): Promise<void> {
    const { advertiseAddress, agent, gossip, credentials, clock, log } = this.#options;
    return findMovedManagers(
      {
        remotes: this.remotes,
        members: () => (gossip().current?.members() ?? []).filter(({ address }) => address !== advertiseAddress),
        isAlone: () => agent().lastError !== undefined && rejectionReason(agent().lastError) === "",
        untilUnregistered: (until) => agent().unregistered(until),
        credentials,
        onFound: (manager) => {
          log.info("a manager's address has changed", { manager: manager.address });
          this.remotes.add(manager);
          agent().reconnect();
        },
        clock,
      },
      signal,
    );
  }

  #connect(peer: ManagerPeer): ManagerConnection {
    const { manager, nodeId } = this.#options;
    if (manager !== undefined && peer.nodeId === nodeId) return { transport: manager.transport, close: () => {} };
    const { address, own } = this.routeTo(peer);
    return dialManager(address, trustOf(own));
  }

  async #confirm(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    this.#isConfirming = true;
    try {
      await confirmNewManagers({ remotes: this.remotes, connect: (peer) => this.#connect(peer), clock }, signal);
      this.#report();
    } finally {
      this.#isConfirming = false;
    }
  }

  #report(): void {
    const { onManagers, agent, gossip } = this.#options;
    const now = JSON.stringify(this.remotes.list());
    if (now === this.#reported) return;
    this.#reported = now;
    onManagers(this.remotes.list());
    agent().managersChanged();
    gossip().rejoin();
  }
}
