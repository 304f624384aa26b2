import { isDeepStrictEqual } from "node:util";
import { create } from "@bufbuild/protobuf";
import { withSignal } from "../../../lib/base/async.ts";
import { Condition } from "../../../lib/base/condition.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Scope } from "../../../lib/base/scope.ts";
import type { Seal, Store } from "../../../lib/store/mod.ts";
import {
  type AssignmentChange,
  AssignmentChange_AssignmentAction,
  type AssignmentsMessage,
  AssignmentsMessage_Type,
} from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import { type Task, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { type TaskStatus, TaskStatusSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { isSameMessage } from "../../shared/state/same-message.ts";
import type { TaskNeeds } from "../../shared/swarm.ts";
import { adoptContainers } from "./container-migration.ts";
import { Dependencies } from "./dependencies.ts";
import type { TaskEngine } from "./engine.ts";
import { UnreachableRegistries } from "./images.ts";
import { removeLeftovers } from "./leftovers.ts";
import { prepareTask } from "./prepare-task.ts";
import type { RunnerContext, RunnerEngine } from "./runner-context.ts";
import { StartLimiter } from "./start-limiter.ts";
import { TaskFiles } from "./task-files.ts";
import { needsOf } from "./task-needs.ts";
import { TaskRecords } from "./task-records.ts";
import { TaskRunner } from "./task-runner.ts";
import { isEnd } from "./task-status.ts";

export interface ServiceTasksOptions extends Omit<RunnerContext, "save" | "starts" | "assignedTask" | "defaults"> {
  readonly records: TaskRecords;
  readonly scope: Scope;
  /** Called when a task has ended, because its networks may be unused now. */
  readonly onEnd: () => void;
}

/** Opens the service tasks on this node, with the real engine and store. */
export function openServiceTasks(
  options: Omit<ServiceTasksOptions, "records" | "dependencies" | "silent" | "engine"> & {
    readonly store: Store;
    readonly seal: Seal;
    readonly engine: () => Promise<TaskEngine>;
  },
): ServiceTasks {
  const records = new TaskRecords(options);
  const feedListeners = options.features.flatMap(({ feed }) => feed?.listener ?? []);
  let opened: Promise<RunnerEngine> | undefined;
  const open = async (): Promise<RunnerEngine> => {
    const { containers, images, volumes, contents, filesDirectory, defaults } = await options.engine();
    await adoptContainers(containers, await records.tasks(), options.features);
    return { containers, images, volumes, contents, defaults, files: new TaskFiles(filesDirectory) };
  };
  return new ServiceTasks({
    ...options,
    records,
    dependencies: new Dependencies(records, options.log, feedListeners),
    silent: new UnreachableRegistries(),
    engine: () => {
      opened ??= open();
      return opened;
    },
  });
}

/** Removes old tasks if the node is in no swarm. Their containers follow when the engine is ready. */
export async function forgetTasks(
  options: {
    readonly store: Store;
    readonly seal: Seal;
    readonly engine: () => Promise<TaskEngine>;
    readonly log: Log;
  },
  signal: AbortSignal,
): Promise<void> {
  await new TaskRecords(options).clear();
  const sweep = async () => {
    const { containers, filesDirectory } = await withSignal(options.engine(), signal);
    const files = new TaskFiles(filesDirectory);
    await removeLeftovers({ containers, files }, { isKept: () => false, log: options.log }, signal);
  };
  void sweep().catch((error: unknown) => {
    if (!signal.aborted) options.log.warn("cannot clean up after tasks", { error });
  });
}

/** The objects that one message from the manager assigns to this node. */
interface Assigned {
  readonly tasks: Map<string, Task>;
  readonly dependencyKeys: Set<string>;
}

/**
 * The service tasks of this node, in parallel. After a restart they continue at once, with or without a manager.
 * Unassigned ones are removed when the manager's complete list has arrived.
 */
export class ServiceTasks {
  readonly #options: ServiceTasksOptions;
  readonly #runners = new Map<string, TaskRunner>();
  /** Tasks that were withdrawn and assigned again, as by a restored manager. Each waits until its former run is removed. */
  readonly #reassigned = new Map<string, Task>();
  readonly #ready: Promise<void>;
  readonly #starts: StartLimiter;
  /** The messages that came while an earlier one was stored, as one. */
  #queued: AssignmentsMessage | undefined;
  #taking: Promise<void> = Promise.resolve();
  readonly #released = new AbortController();
  #isSwept = false;
  #isLeaving = false;
  readonly #ended = new Condition();

  constructor(options: ServiceTasksOptions) {
    this.#options = options;
    this.#starts = new StartLimiter(options.clock);
    this.#ready = this.#resume();
    // Whoever waits for the start gets the error.
    this.#ready.catch(() => {});
  }

  /**
   * Networks used by running and stopping tasks. Finished ones do not count, because the manager reuses this node's
   * addresses on their networks.
   */
  usedNetworks(): readonly string[] {
    const living = [...this.#runners.values()].filter(({ isOver }) => !isOver);
    return living.flatMap(({ task }) => task.networks.flatMap(({ network }) => network?.id ?? []));
  }

  /** The tasks on this node, for their logs. */
  tasks(): readonly Task[] {
    return [...this.#runners.values()].map(({ task }) => task);
  }

  async needs(): Promise<TaskNeeds> {
    await this.#ready;
    return needsOf(this.#runners);
  }

  prepare(task: Task, signal: AbortSignal): Promise<void> {
    return prepareTask(this.#options, task, signal);
  }

  /** Messages are handled in order, when the stored tasks have been read. Those that queue up share their writes. */
  assign(message: AssignmentsMessage): void {
    const queued = this.#queued;
    const isAddition = queued !== undefined && message.type !== AssignmentsMessage_Type.COMPLETE;
    this.#queued = isAddition ? { ...queued, changes: queued.changes.concat(message.changes) } : message;
    if (queued !== undefined) return;
    this.#taking = this.#taking
      .then(() => this.#ready)
      .then(() => this.#takeQueued())
      .catch((error: unknown) => this.#options.log.error("cannot apply the manager's assignments", { error }));
  }

  /** The node leaves the swarm: ends every task, removes the containers, and accepts no new ones. */
  async leave(signal: AbortSignal): Promise<void> {
    this.#isLeaving = true;
    await this.#ready;
    for (const runner of this.#runners.values()) runner.end();
    while (this.#runners.size > 0) {
      const ended = this.#ended.next();
      if (this.#runners.size > 0) await withSignal(ended, signal);
    }
  }

  /** The host shuts down: stops every task with its signal and grace period, and accepts no new ones. */
  async stopWithHost(signal: AbortSignal): Promise<void> {
    this.#isLeaving = true;
    await withSignal(Promise.all([this.#ready, this.#taking]), signal);
    await withSignal(Promise.all([...this.#runners.values()].map((runner) => runner.stopWithHost())), signal);
  }

  /** Stops some tasks as `stopWithHost` does. The others go on following the manager. */
  async stopBeforeHost(ids: readonly string[], signal: AbortSignal): Promise<void> {
    await withSignal(Promise.all(ids.flatMap((id) => this.#runners.get(id)?.stopWithHost() ?? [])), signal);
  }

  /** Leaves the tasks as they are, for the next weftd. */
  release(): void {
    this.#released.abort(new Error("weftd is stopping"));
  }

  /** Called when the node stays after all. Ask the manager for its tasks again. */
  stay(): void {
    this.#isLeaving = false;
  }

  async #resume(): Promise<void> {
    const { records, dependencies } = this.#options;
    await dependencies.load();
    for (const stored of await records.tasks()) this.#start(new TaskRunner(this.#runnerContext, stored));
  }

  async #takeQueued(): Promise<void> {
    const message = this.#queued;
    this.#queued = undefined;
    if (message === undefined || this.#isLeaving) return;

    const { dependencies } = this.#options;
    const assigned: Assigned = { tasks: new Map(), dependencyKeys: new Set() };
    for (const change of message.changes) this.#takeChange(change, assigned);

    const isComplete = message.type === AssignmentsMessage_Type.COMPLETE;
    if (isComplete) this.#keepOnly(assigned);

    // They are stored before a task that needs them arrives.
    await dependencies.written();
    await Promise.all(assigned.tasks.values().map((task) => this.#assignTask(task)));

    if (isComplete && !this.#isSwept) {
      this.#isSwept = true;
      this.#options.scope.run("task-sweep", (signal) => this.#sweep(signal));
    }
  }

  /** Removals and dependencies take effect at once. Tasks are only collected in `assigned`. */
  #takeChange({ action, assignment }: AssignmentChange, assigned: Assigned): void {
    const { dependencies } = this.#options;
    const item = assignment?.item;
    const isRemoved = action === AssignmentChange_AssignmentAction.REMOVE;

    if (item?.case === "secret" || item?.case === "config" || item?.case === "weftRoute") {
      if (isRemoved) dependencies.remove(item);
      else assigned.dependencyKeys.add(dependencies.put(item));
      return;
    }
    if (item?.case !== "task") return;

    const task = item.value;
    if (isRemoved) {
      assigned.tasks.delete(task.id);
      this.#reassigned.delete(task.id);
      this.#runners.get(task.id)?.unassign();
    } else if (isServiceTask(task)) {
      assigned.tasks.set(task.id, task);
    }
  }

  /** After a complete list: ends what is not in it, and reports each status that the manager does not have. */
  #keepOnly({ tasks, dependencyKeys }: Assigned): void {
    this.#options.dependencies.keepOnly(dependencyKeys);
    this.#reassigned.clear();

    for (const [id, runner] of this.#runners) {
      const task = tasks.get(id);
      if (task === undefined) runner.unassign();
      else if (runner.isAssigned && !isSameStatus(task.status, runner.status)) runner.reportAgain();
    }
  }

  async #assignTask(task: Task): Promise<void> {
    const known = this.#runners.get(task.id);
    if (known?.isAssigned === false) {
      this.#reassigned.set(task.id, task);
      return;
    }
    this.#reassigned.delete(task.id);
    if (known !== undefined) {
      // Each new session repeats all tasks.
      const isChanged = !isSameMessage(TaskSchema, withoutProgress(known.task), withoutProgress(task));
      known.update(task);
      if (isChanged) await this.#save(task, known.status);
      return;
    }
    const status = task.status ?? create(TaskStatusSchema, {});
    const runner = new TaskRunner(this.#runnerContext, { task, status, isNewHere: true });
    this.#runners.set(task.id, runner);
    await this.#save(task, status);
    crashPoint("task.assigned");
    this.#start(runner);
  }

  /**
   * Stores a task's status. A failing store does not stop tasks. The next step tries again, and the manager knows the
   * task too.
   */
  async #save(task: Task, status: TaskStatus): Promise<void> {
    const { records, log } = this.#options;
    await records.putTask({ task, status }).catch((error: unknown) => {
      log.error("cannot store an assigned task", { task: task.id, error });
    });
  }

  get #runnerContext(): RunnerContext {
    const { records, report, onEnd } = this.#options;
    return {
      ...this.#options,
      starts: this.#starts,
      assignedTask: (id) => {
        const runner = this.#runners.get(id);
        return runner?.isAssigned ? runner.task : undefined;
      },
      save: (task, status) => records.putTask({ task, status }),
      report: (taskId, status) => {
        if (isEnd(status)) onEnd();
        report(taskId, status);
      },
    };
  }

  #start(runner: TaskRunner): void {
    const { scope, records, log, onEnd } = this.#options;
    const { id } = runner.task;
    this.#runners.set(id, runner);
    scope.run(`task-${id}`, async (closed) => {
      const signal = AbortSignal.any([closed, this.#released.signal]);
      try {
        await runner.run(signal);
        // This does not wait for the store's response, which may be an error. A later assignment is another run.
        this.#runners.delete(id);
        await records.deleteTask(id);
      } catch (error) {
        if (signal.aborted) return;
        // An error in one task must not affect others. Its record stays for the next start.
        log.error("cannot manage a task; leaving it unchanged", { task: id, error });
        if (this.#runners.get(id) === runner) this.#runners.delete(id);
      }
      const next = this.#reassigned.get(id);
      if (next !== undefined && !this.#isLeaving) await this.#assignTask(next);
      this.#ended.notify();
      onEnd();
    });
  }

  /** Removes containers and files without a record. */
  async #sweep(signal: AbortSignal): Promise<void> {
    const engine = await withSignal(this.#options.engine(), signal);
    await removeLeftovers(engine, { isKept: (taskId) => this.#runners.has(taskId), log: this.#options.log }, signal);
  }
}

/** Whether the manager has stored this report already. */
function isSameStatus(stored: TaskStatus | undefined, { state, timestamp, weftListening }: TaskStatus): boolean {
  if (stored?.state !== state || timestamp === undefined) return false;
  if (!isDeepStrictEqual(stored.weftListening?.ports, weftListening?.ports)) return false;
  return stored.timestamp?.seconds === timestamp.seconds && stored.timestamp.nanos === timestamp.nanos;
}

/** The task without the fields that change with each of this node's own reports. */
function withoutProgress({ status: _status, meta: _meta, ...task }: Task): Task {
  return task;
}

/**
 * Whether the task is a service's: everything except containers' attachments. Tasks that are no containers are rejected
 * by their runner.
 */
export function isServiceTask(task: Task): boolean {
  return task.spec?.runtime.case !== "attachment";
}
