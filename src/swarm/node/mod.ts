/**
 * This host as a node of a swarm: its membership and certificate, its session with a manager, the tasks that it is
 * given, and what it publishes to other nodes. On a manager it also opens the manager.
 */

export { type ImportedMember, storeImportedMember } from "./imported-member.ts";
export { mountJson, type TaskEngine } from "./tasks/mod.ts";

import type { Gossip } from "../../core/gossip/mod.ts";
import type { PeerTable, SwarmNetworks } from "../../core/network/mod.ts";
import type { Hub } from "../../lib/base/async.ts";
import type { Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { Swarm } from "../shared/swarm.ts";
import { SwarmNode } from "./swarm-node.ts";
import type { SwarmOptions } from "./swarm-options.ts";

/** A swarm as the daemon uses it: for the API, and for the requests of the network module. */
export interface OpenSwarm extends Swarm {
  readonly networks: SwarmNetworks & {
    /**
     * Called after a restart, when all living containers are back: releases every attachment of this node that is not
     * in the set.
     */
    keepOnly(attachmentIds: ReadonlySet<string>): Promise<void>;
  };
  readonly peerTable: PeerTable;
  gossip(): Gossip | undefined;
  /** Reports that a new gossip is open, or the old one is closed. */
  readonly gossipChanges: Pick<Hub<void>, "listen">;
  /** Continues the membership from before a restart. `options.networks()` must work from now on. Returns soon. */
  resume(signal: AbortSignal): Promise<void>;
  /** Gets the image of a task that is about to move here. @throws {EngineError} if the task could not start. */
  prepareTask(task: Task, signal: AbortSignal): Promise<void>;
  /** Leaves this node's service tasks as they are, for the next weftd. */
  releaseTasks(): void;
  /** Stops this node's service tasks because the host shuts down. Their manager replaces them. */
  stopTasks(signal: AbortSignal): Promise<void>;
  /** The same for those of these tasks that the leader does not move. It may overlap with `announceShutdown`. */
  stopStayingTasks(ids: ReadonlySet<string>, signal: AbortSignal): Promise<void>;
  /** Comes before `stopTasks`. Resolves when the tasks that can run on other nodes do so. */
  announceShutdown(signal: AbortSignal): Promise<void>;
}

/** Reads this node's membership. Nothing is connected before `resume`. */
export function openSwarm(options: SwarmOptions, signal: AbortSignal): Promise<OpenSwarm> {
  return SwarmNode.open(options, signal);
}
export { volumeHandlers } from "./volumes/volume-handlers.ts";
