import { create } from "@bufbuild/protobuf";
import { type AssignmentChange, AssignmentChange_AssignmentAction } from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import { ConfigSchema, SecretSchema, type Task, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { ResourceType, TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { NodeFeed } from "../../shared/feature.ts";
import { withLimitedPortsApart } from "../../shared/limited-ports.ts";
import { isForManagersOnly } from "../../shared/state/managers-only.ts";
import type { ClaimsView, View } from "../../shared/state/objects.ts";
import { isSameMessage } from "../../shared/state/same-message.ts";
import { isLive, stateOf } from "../../shared/state/tasks.ts";
import { withRegistryAuth } from "./registry-auth.ts";
import { change } from "./shared-assignments.ts";

const { UPDATE, REMOVE } = AssignmentChange_AssignmentAction;
/** The same size as other engines use. */
const maxChangesPerMessage = 100;
/** An agent accepts 4 MiB in a message. What is not counted here (task specs) is small. */
const maxDataPerMessage = 2 * 1024 * 1024;

/** A secret or config, as `secret/ID` or `config/ID`. */
type DependencyKey = `${"secret" | "config"}/${string}`;

/**
 * The things that a worker was sent: its tasks from ASSIGNED on, and the secrets and configs of tasks that have not
 * ended (reference: swarm-control-plane 7.4). The cost depends on what is checked, not on all of its tasks.
 */
export class WorkerAssignments {
  readonly #nodeId: string;
  readonly #tasks = new Map<string, Task>();
  /** The tasks on this node that need each secret or config. */
  readonly #users = new Map<DependencyKey, Set<string>>();
  readonly #feeds: readonly NodeFeed[];

  constructor(nodeId: string, feeds: readonly NodeFeed[] = []) {
    this.#nodeId = nodeId;
    this.#feeds = feeds;
  }

  /**
   * The changes that the worker needs for these tasks. Secrets and configs come before their tasks, and are removed
   * after them. The changes of the feeds come last.
   */
  changes(view: ClaimsView, taskIds: Iterable<string>): readonly AssignmentChange[] {
    const changed = new Map<DependencyKey, boolean>();
    const tasks: AssignmentChange[] = [];
    for (const id of taskIds) {
      const before = this.#tasks.get(id);
      const found = view.get("task", id);
      const task = found !== undefined && isFor(found, this.#nodeId) ? found : undefined;
      this.#markDependencies(id, task, changed);
      for (const feed of this.#feeds) feed.setTask(id, task);
      if (task === undefined) {
        if (this.#tasks.delete(id)) tasks.push(taskChange(REMOVE, create(TaskSchema, { id })));
        continue;
      }
      this.#tasks.set(id, task);
      if (before === undefined || hasChanged(before, task))
        tasks.push(taskChange(UPDATE, withRegistryAuth(view, withLimitedPortsApart(task))));
    }
    const added: AssignmentChange[] = [];
    const removed: AssignmentChange[] = [];
    for (const [key, wasUsed] of changed) {
      const isUsed = this.#users.has(key);
      if (isUsed && !wasUsed) added.push(...provide(view, key));
      else if (wasUsed && !isUsed) removed.push(withdraw(key));
    }
    return [...added, ...tasks, ...removed, ...this.#feeds.flatMap((feed) => feed.changes(view))];
  }

  /** @param touched Gets each dependency whose users changed, and whether it had any before. */
  #markDependencies(taskId: string, task: Task | undefined, touched: Map<DependencyKey, boolean>): void {
    const before = this.#tasks.get(taskId);
    const wanted = task === undefined ? none : dependenciesOf(task);
    for (const key of before === undefined ? none : dependenciesOf(before)) {
      if (wanted.has(key)) continue;
      const users = this.#users.get(key);
      if (!touched.has(key)) touched.set(key, users !== undefined);
      users?.delete(taskId);
      if (users?.size === 0) this.#users.delete(key);
    }
    for (const key of wanted) {
      const users = this.#users.get(key);
      if (!touched.has(key)) touched.set(key, users !== undefined);
      if (users === undefined) this.#users.set(key, new Set([taskId]));
      else users.add(taskId);
    }
  }
}

/** Splits changes into messages that every agent accepts. */
export function batchesOf(changes: readonly AssignmentChange[]): readonly (readonly AssignmentChange[])[] {
  const batches: AssignmentChange[][] = [];
  let data = 0;
  for (const change of changes) {
    const size = dataLength(change);
    const last = batches.at(-1);
    if (last === undefined || last.length >= maxChangesPerMessage || data + size > maxDataPerMessage) {
      batches.push([change]);
      data = size;
    } else {
      last.push(change);
      data += size;
    }
  }
  return batches;
}

function dataLength({ assignment }: AssignmentChange): number {
  const item = assignment?.item;
  if (item?.case === "weftRoute") return item.value.data.length;
  return item?.case === "secret" || item?.case === "config" ? (item.value.spec?.data.length ?? 0) : 0;
}

function isFor(task: Task, nodeId: string): boolean {
  return task.nodeId === nodeId && stateOf(task) >= TaskState.ASSIGNED;
}

/** The dependencies of a task; none after RUNNING. */
function dependenciesOf(task: Task): ReadonlySet<DependencyKey> {
  const { spec } = task;
  if (spec === undefined || !isLive(task)) return none;
  const keys = new Set<DependencyKey>();
  if (spec.runtime.case === "container") {
    for (const { secretId } of spec.runtime.value.secrets) keys.add(`secret/${secretId}`);
    for (const { configId } of spec.runtime.value.configs) keys.add(`config/${configId}`);
  }
  for (const { resourceId, resourceType } of spec.resourceReferences) {
    if (resourceType === ResourceType.SECRET) keys.add(`secret/${resourceId}`);
    else if (resourceType === ResourceType.CONFIG) keys.add(`config/${resourceId}`);
  }
  return keys;
}

const none: ReadonlySet<never> = new Set<never>();

/**
 * The messages that bring a secret or config. A missing one is left out. Its task then fails on the node with this
 * reason (T27).
 */
function provide(view: View, key: DependencyKey): readonly AssignmentChange[] {
  const [kind, id] = split(key);
  if (kind === "secret") {
    const value = view.get("secret", id);
    return value === undefined || isForManagersOnly(value) ? [] : [change(UPDATE, { case: "secret", value })];
  }
  const value = view.get("config", id);
  return value === undefined ? [] : [change(UPDATE, { case: "config", value })];
}

function withdraw(key: DependencyKey): AssignmentChange {
  const [kind, id] = split(key);
  if (kind === "secret") return change(REMOVE, { case: "secret", value: create(SecretSchema, { id }) });
  return change(REMOVE, { case: "config", value: create(ConfigSchema, { id }) });
}

function split(key: DependencyKey): readonly ["secret" | "config", string] {
  const at = key.indexOf("/");
  return [key.slice(0, at) as "secret" | "config", key.slice(at + 1)];
}

/** Whether the task must be sent again: anything except the status changed, or it is ASSIGNED. */
function hasChanged(before: Task, task: Task): boolean {
  if (before === task) return false;
  if (stateOf(task) === TaskState.ASSIGNED) return true;
  return !isSameMessage(TaskSchema, withoutStatus(before), withoutStatus(task));
}

function withoutStatus(task: Task): Task {
  const { status: _status, meta: _meta, ...rest } = task;
  return rest;
}

function taskChange(action: AssignmentChange_AssignmentAction, value: Task): AssignmentChange {
  return change(action, { case: "task", value });
}
