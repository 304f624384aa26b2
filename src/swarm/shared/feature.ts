// The interface by which a feature, such as HTTP routing, plugs into the swarm. The swarm calls these hooks, and a
// feature calls `Swarm`. The daemon lists its features in daemon/features.ts.

import type { ContainerLifecycle, Images, TaskIdentity } from "../../core/engine/mod.ts";
import type { Clock } from "../../lib/base/clock.ts";
import type { IpAddress } from "../../lib/base/ip.ts";
import type { Log } from "../../lib/base/log.ts";
import type { Scope } from "../../lib/base/scope.ts";
import type { Seal, Store } from "../../lib/store/mod.ts";
import type { AssignmentChange } from "../../lib/wire/gen/swarm_dispatcher_pb.ts";
import type { Config, Node, Service, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ContainerSpec, ServiceSpec } from "../../lib/wire/gen/swarm_specs_pb.ts";
import type { Channel } from "./calls/channel.ts";
import type { KindRule } from "./resources/rule.ts";
import type { NodeResources } from "./resources/table.ts";
import type { SwarmMigration } from "./state/migrations.ts";
import type { Draft, ObjectChange, ObjectStore, View } from "./state/objects.ts";
import type { PolicyUpdate, TaskNeeds } from "./swarm.ts";

/**
 * A feature has the hooks that it needs. None of them waits. One that gets a `Draft` runs inside the leader's write,
 * and refuses all of it by throwing: see `invalid` and `refusingAsInvalid` in manager/mod.ts.
 */
export interface SwarmFeature {
  // Admission of a change

  /**
   * Runs before `createService`, `updateService` (also for a rollback) and `removeService` write. Other writes of a
   * service skip it, above all these:
   *
   * - The orchestrator's rollback of a failed update. A feature refuses or completes that in `planRollback`.
   * - A new version of a secret or config (data-versions.ts), which changes the references to it.
   * - `updatePolicy`, which changes the labels of network policy, and has checks of its own.
   *
   * A feature cannot refuse the last two. A loop in `lead` sees them once they are stored.
   */
  admitService?(draft: Draft, request: ServiceRequest): void;
  /** Runs when the draft has a change that `admitService` has seen, or the creation or removal of a network. */
  completeWrite?(draft: Draft, change: ObjectChange): void;
  /** Has a say in the spec that a rollback leads to. `spec` is the result of the features before this one. */
  planRollback?(view: View, service: Service, spec: ServiceSpec): RollbackPlan;
  /** Whether the attachment is the feature's. Its network need not be attachable, and can be removed in spite of it. */
  ownsAttachment?(view: View, attachment: AttachmentRequest): boolean;
  /** Makes the write of `ServiceChanges.updatePolicy`. */
  updatePolicy?(draft: Draft, updates: readonly PolicyUpdate[]): void;

  // Records

  /** The kinds of resources that users may write, with their checks. */
  readonly resourceRules?: readonly KindRule[];
  /** Bring the objects that earlier releases have stored into today's form, before any other hook sees them. */
  readonly migrations?: readonly SwarmMigration[];
  /** Runs when a manager begins to lead with records from a backup. */
  afterRestore?(draft: Draft): void;
  /** The ids of the images that managers keep, and copy from each other, while the config exists. */
  imagesKeptBy?(config: Config): readonly string[];
  /** Further attributes of a change's event in `docker events`. */
  eventAttributes?(change: ObjectChange, stored: StoredBatch): Readonly<Record<string, string>>;

  // The leader's loops

  /** Starts loops over the records. The result is disposed when the term ends. */
  lead?(term: LeaderContext): Disposable;

  // Messages to nodes

  /** Carries only HTTP's routes and certificates. Other data reaches nodes as resources. */
  readonly feed?: Feed;

  // Tasks

  /** On the leader: returns a new task as it is stored. `node` is undefined if the scheduler will choose one. */
  completeTask?(task: Task, node: Node | undefined): Task;
  /** On the leader: whether a task of a global service must be replaced, although it has its service's spec. */
  isOutdated?(service: Service, node: Node | undefined, task: Task): boolean;
  /** On a node: how it runs a task of the feature's own. Undefined for all other tasks. */
  prepareTask?(task: Task): PreparedTask | undefined;

  // Each node

  /** Starts work in `node.scope`, which closes when the node stops or leaves. */
  startOnNode?(node: NodeContext): void;
  /** The addresses that the feature may put on this host's links. The node never takes one for its own. */
  hostAddresses?(resources: NodeResources): readonly IpAddress[];
}

/** The features of a daemon. Their hooks are called in this order. */
export type Features = readonly SwarmFeature[];

export interface ServiceRequest {
  /** Undefined for a creation. */
  readonly before: Service | undefined;
  /** Undefined for a removal. */
  readonly after: Service | undefined;
  readonly isRollback: boolean;
}

export interface RollbackPlan {
  readonly spec: ServiceSpec;
  /** Why even that spec is refused; undefined if it is not. */
  readonly violation: string | undefined;
  /** For the rollback of a failed update, which skips `completeWrite`: writes what must be stored with it. */
  readonly apply?: (draft: Draft) => void;
}

export interface AttachmentRequest {
  readonly nodeId: string;
  readonly containerId: string;
  readonly networkId: string;
}

export interface StoredBatch {
  /** The changes that were stored together, in their order. */
  readonly batch: readonly ObjectChange[];
  /** The records after all of them. */
  readonly view: View;
}

export interface LeaderContext {
  readonly objects: ObjectStore;
  /** All features, for a loop's own writes of services. */
  readonly features: Features;
  readonly nodes: { to(nodeId: string): Channel };
  /** Aborts when the term ends. */
  readonly signal: AbortSignal;
  /** A `ReconcileLoop` notes its last error here, for the doctor. */
  readonly failures: Map<string, string>;
  readonly clock: Clock;
  readonly log: Log;
}

/** Assignments that the leader sends a node besides its tasks. Nodes pass only a `WeftRoute` to the listener. */
export interface Feed {
  /** Whether any node may have to hear of the change. Only such changes are offered to each node's feed. */
  isAffectedBy(change: ObjectChange): boolean;
  /** Called on the leader for each stream of assignments. */
  open(): NodeFeed;
  readonly listener: FeedListener;
}

/** Remembers what one node has been sent. */
export interface NodeFeed {
  /** Called when one of the node's tasks is sent or checked. `task` is undefined if the node no longer has it. */
  setTask(id: string, task: Task | undefined): void;
  /** Returns whether the node may need a message because of the change. */
  note(change: ObjectChange): boolean;
  /** The changes to send since the last call. */
  changes(view: View): readonly AssignmentChange[];
}

/** Receives a feed on a node. Its methods are quick and do not throw. */
export interface FeedListener {
  /**
   * @param kind the node stores a `service`, and repeats it after a restart. It never stores a `certificate`.
   * @param data undefined if the manager takes it back.
   */
  readonly receive: (kind: "service" | "certificate", id: string, data: Uint8Array | undefined) => void;
  /** Called when the manager has sent its complete list. */
  readonly markComplete: () => void;
}

export interface PreparedTask {
  /** Runs in place of the container in the task's spec. */
  readonly container: ContainerSpec;
  /** Added to the container's record. */
  readonly identity: Partial<TaskIdentity>;
}

export interface NodeContext {
  readonly scope: Pick<Scope, "run" | "keep">;
  /** The records of this node's manager; undefined on a worker. */
  readonly objects: View | undefined;
  readonly resources: NodeResources;
  readonly images: Pick<Images, "find" | "remove" | "events"> | undefined;
  /** Resolves when the containers from before a restart are back. */
  readonly engine: () => Promise<{ readonly containers: Pick<ContainerLifecycle, "list" | "events"> }>;
  readonly needs: () => Promise<TaskNeeds>;
  /** Adds a listener for the pulls of images that this host lacked. The task waits for it, so it must not reject. */
  readonly onPull: (listener: (image: string) => Promise<void>) => void;
  readonly dataRoot: string;
  readonly store: Store;
  readonly seal: Seal;
  readonly clock: Clock;
  readonly log: Log;
}
