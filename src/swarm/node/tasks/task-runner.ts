import { create } from "@bufbuild/protobuf";
import { type ContainerRecord, isProbed, volumeWarnings } from "../../../core/engine/mod.ts";
import { withSignal } from "../../../lib/base/async.ts";
import { Condition } from "../../../lib/base/condition.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { taskMessages } from "../../../lib/problems/mod.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import {
  RestartPolicy_RestartCondition,
  TaskState,
  type TaskStatus,
  TaskStatusSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { defaultDrainMs } from "../../shared/defaults.ts";
import { checkHostAccess } from "../../shared/host-access.ts";
import { isOneOff } from "../../shared/state/one-off.ts";
import { findContainer, removeContainer, stopContainer } from "./container-actions.ts";
import { whenPortIsFree } from "./prerequisites.ts";
import type { RunnerContext, RunnerEngine } from "./runner-context.ts";
import { preparedByFeature } from "./task-container.ts";
import { checkNotLost, completionOf, TaskExit } from "./task-exit.ts";
import { TaskHealth } from "./task-health.ts";
import { TaskLauncher } from "./task-launcher.ts";
import { TaskPorts } from "./task-ports.ts";
import type { StoredTask } from "./task-records.ts";
import { isEnd, nextStatus, type StatusFields, statusOfContainer, statusOfPorts } from "./task-status.ts";

const retryMs = 1000;

/** The reason to stop a task that its manager still wants. */
class HostShutdown extends Error {}

/**
 * One service task and its container, from ACCEPTED to its end (reference: swarm-control-plane 8.3). Each state is
 * stored before it is acted upon, so a restarted daemon continues at the same place.
 */
export class TaskRunner {
  readonly #context: RunnerContext;
  readonly #halted = new AbortController();
  readonly #removed = Promise.withResolvers<void>();
  readonly #stopped = Promise.withResolvers<void>();
  #task: Task;
  #status: TaskStatus;
  #desired: TaskState;
  readonly #isNewHere: boolean;
  /** `stored`: it is from before a restart, and no manager has sent it since. */
  #assignment: "stored" | "current" | "withdrawn";
  readonly #changed = new Condition();
  readonly #launcher: TaskLauncher;
  #isGraceless = false;

  /** @param known `isNewHere`: this node has no record of the task, whatever state its manager reports. */
  constructor(context: RunnerContext, known: StoredTask & { readonly isNewHere?: boolean }) {
    const { task, status, isNewHere = false } = known;
    this.#context = context;
    this.#task = task;
    this.#status = status;
    this.#isNewHere = isNewHere;
    this.#assignment = isNewHere ? "current" : "stored";
    this.#desired = task.desiredState;
    this.#launcher = new TaskLauncher(context, {
      task: () => this.#task,
      untilCurrent: (signal) => this.#changed.until(() => this.#assignment === "current", signal),
    });
    if (this.#desired >= TaskState.SHUTDOWN) this.#halt();
  }

  get task(): Task {
    return this.#task;
  }

  get status(): TaskStatus {
    return this.#status;
  }

  /** The volumes of the container that is being prepared. */
  get volumeNames(): readonly string[] {
    return this.#launcher.volumeNames;
  }

  get isAssigned(): boolean {
    return this.#assignment !== "withdrawn";
  }

  /** Whether the task's run has ended. Only its history is left. */
  get isOver(): boolean {
    return isEnd(this.#status);
  }

  /** Takes a new version of the task. Its desired state never goes down. */
  update(task: Task): void {
    if (this.#assignment === "stored") this.#assignment = "current";
    this.#task = task;
    if (task.desiredState > this.#desired) this.#desired = task.desiredState;
    if (this.#desired >= TaskState.SHUTDOWN) this.#halt();
    this.#changed.notify();
  }

  /** Called when the manager no longer assigns the task to this node, so that everything of it is removed. */
  unassign(): void {
    this.#assignment = "withdrawn";
    this.#halt();
    this.#removed.resolve();
  }

  /** Like `unassign`, when the node leaves: reports the end to the manager and skips the grace period. */
  end(): void {
    this.#isGraceless = true;
    this.#halt();
    this.#removed.resolve();
  }

  /** Stops the task because the host shuts down. Resolves when its container has ended and that is stored. */
  stopWithHost(): Promise<void> {
    this.#halted.abort(new HostShutdown());
    return this.#stopped.promise;
  }

  /** Repeats reports that the manager may have missed. */
  reportAgain(): void {
    if (this.#status.state > TaskState.ASSIGNED) this.#context.report(this.#task.id, this.#status);
  }

  /** Ends when everything of the task is removed, or with `signal`, which leaves its container running. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      await this.#runToEnd(AbortSignal.any([signal, this.#halted.signal]));
    } catch (error) {
      signal.throwIfAborted();
      if (!this.#halted.signal.aborted) {
        // The error may have come after the start. The manager replaces tasks that failed.
        await this.#endContainer(signal);
        await this.#fail(error);
      }
    }
    await this.#shutDown(signal).finally(this.#stopped.resolve);
    // The run is over, so its secrets are removed although the container is kept.
    (await withSignal(this.#context.engine(), signal)).files.remove(this.#task.id);
    if (this.#status.state === TaskState.REJECTED)
      await this.#reportCanStart(AbortSignal.any([signal, this.#halted.signal]));
    await withSignal(this.#removed.promise, signal);
    await this.#persistently("cannot remove a task's container", signal, () =>
      removeContainer(this.#context, this.#task.id, signal),
    );
  }

  #halt(): void {
    this.#halted.abort(new Error("the task is being stopped"));
  }

  async #runToEnd(signal: AbortSignal): Promise<void> {
    if (this.isOver) return;
    // A task from before a restart passes here too, so its container stops if the permission has been withdrawn.
    checkHostAccess(this.#task, this.#context.allowedHostAccess ?? []);
    const engine = await withSignal(this.#context.engine(), signal);
    let container = findContainer(engine.containers, this.#task.id);
    if (this.#status.state >= TaskState.STARTING && container === undefined) {
      if (!this.#isNewHere || this.#task.spec?.restart?.condition === RestartPolicy_RestartCondition.NONE) {
        throw new EngineError("not-found", "this task's container was removed from the node");
      }
      // Another engine ran it here, until this one took its place.
      this.#status = create(TaskStatusSchema, { state: TaskState.ASSIGNED });
    }
    const hasStarted = this.#status.state >= TaskState.STARTING;
    if (!hasStarted) {
      if (this.#status.state < TaskState.ACCEPTED) await this.#advance(TaskState.ACCEPTED, "accepted");
      if (container === undefined || this.#status.state < TaskState.READY) {
        if (this.#status.state < TaskState.PREPARING) await this.#advance(TaskState.PREPARING, "preparing");
        container = await this.#launcher.prepare(engine, container, signal);
        await this.#advance(TaskState.READY, "prepared");
        crashPoint("task.prepared");
      }
      await this.#waitForStart(engine, container, signal);
      await this.#waitForHostPorts(container, signal);
      await this.#advance(TaskState.STARTING, "starting", statusOfContainer(container));
      crashPoint("task.starting");
    }
    if (container === undefined) return;
    await this.#follow(engine, container.id, signal);
  }

  async #waitForStart(engine: RunnerEngine, container: ContainerRecord, signal: AbortSignal): Promise<void> {
    using _listener = whenPortIsFree(engine.containers, container, () => {
      void this.#advance(TaskState.READY, taskMessages.canStart); // never rejects
    });
    while (this.#desired <= TaskState.READY) await this.#changed.wait(signal);
    if (!isOneOff(this.#task.serviceAnnotations)) return;
    // The client attaches when it sees the container's id, so it misses no output, and no command runs without it.
    const attached = Promise.withResolvers<void>();
    using _attach = engine.containers.events(({ id, action }) => {
      if (id === container.id && action === "attach") attached.resolve();
    });
    await this.#advance(TaskState.READY, "waiting for its client", statusOfContainer(container));
    await withSignal(attached.promise, signal);
  }

  /** The task stays READY. The error of a STARTING task would mean that its program runs and does not listen yet. */
  #waitForHostPorts({ spec }: ContainerRecord, signal: AbortSignal): Promise<void> {
    const ports = { serviceId: this.#task.serviceId, publish: spec.host.publish };
    const onWaiting = (err: string) => this.#advance(TaskState.READY, "prepared", { err });
    return this.#context.networks().waitForHostPorts(ports, onWaiting, signal);
  }

  /**
   * Notifies the manager when this host has what a rejected task lacked, so that the manager replaces it at once.
   * Otherwise it does so after a delay.
   */
  async #reportCanStart(signal: AbortSignal): Promise<void> {
    try {
      if (!(await this.#launcher.untilStartable(signal))) return;
      await this.#advance(TaskState.REJECTED, taskMessages.canStart, { err: this.#status.err });
    } catch (error) {
      if (signal.aborted) return;
      this.#context.log.info("cannot check a rejected task's requirements", { task: this.#task.id, error });
    }
  }

  /** Starts the container if necessary, and follows it to its end. The task is STARTING or later. */
  async #follow(engine: RunnerEngine, containerId: string, signal: AbortSignal): Promise<void> {
    const { containers } = engine;
    using health = new TaskHealth({ ...this.#context, containers, containerId, task: () => this.#task }, signal);
    const before = containers.find(containerId);
    checkNotLost(before);
    if (before.state.kind === "created") await this.#launcher.start(engine, containerId, signal);
    else this.#keepNetworks(signal);

    const exited = containers.wait(containerId, "not-running", signal);
    exited.catch(() => {});
    const started = containers.find(containerId);
    const isStarting = this.#status.state < TaskState.RUNNING;
    if (isStarting && isProbed(started) && started.sandboxId !== undefined) {
      await this.#context.networks().introduce(started.sandboxId);
    }
    const isHealthy = isProbed(started)
      ? await withSignal(Promise.race([health.healthy, exited.then(() => false)]), signal)
      : true;

    const container = () => containers.find(containerId);
    const ports = new TaskPorts(this.#context, { task: this.#task, container, reported: this.#status.weftListening });
    if (isHealthy && isStarting) {
      const onWaiting = (fields: StatusFields) => this.#advance(TaskState.STARTING, "starting", fields);
      this.#launcher.remarks.push(...(await ports.activateWhenListening(onWaiting, signal)));
    } else if (isHealthy) await ports.activate();

    const running = container();
    if (isHealthy && running.state.kind === "running") {
      if (this.#status.state < TaskState.RUNNING) {
        await this.#advance(TaskState.RUNNING, "started", {
          ...statusOfContainer(running),
          ...this.#portsOf(running),
          // A rolling update creates its next task on this report, and may have no other task to learn from.
          listening: ports.listening,
          // `docker service ps` shows this text.
          err: [...this.#launcher.remarks, ...volumeWarnings(running.mounts)].join("; "),
        });
        crashPoint("task.running");
      } else this.reportAgain();
    }
    using _reports = this.#status.state === TaskState.RUNNING ? this.#reportPorts(ports, signal) : undefined;
    const exitCode = await withSignal(exited, signal);
    const end = { exitCode, isUnhealthy: health.isUnhealthy };
    await this.#advance(TaskState.COMPLETE, "finished", completionOf(findContainer(containers, this.#task.id), end));
  }

  /** The time of the status stays that of the start. */
  #reportPorts(ports: TaskPorts, signal: AbortSignal): Disposable | undefined {
    return ports.watch((weftListening) => {
      this.#status = { ...this.#status, weftListening };
      this.reportAgain();
    }, signal);
  }

  /** For a container from before the restart: marks its networks as used when the manager has sent them. */
  #keepNetworks(signal: AbortSignal): void {
    const act = () => this.#context.ensureNetworks(this.#task, signal);
    this.#persistently("the networks of a running task are not confirmed yet", signal, act).catch(() => {}); // the task's end
  }

  async #fail(error: unknown): Promise<void> {
    const hasStarted = this.#status.state >= TaskState.STARTING;
    const exit = error instanceof TaskExit ? error : undefined;
    const message = exit?.statusMessage ?? this.#status.message;
    this.#context.log.info("a task failed", { task: this.#task.id, error: messageOf(error) });
    const runtime = exit && { exitCode: exit.exitCode, pid: 0 };
    await this.#advance(hasStarted ? TaskState.FAILED : TaskState.REJECTED, message, {
      ...runtime,
      err: messageOf(error),
    });
  }

  /** Ends the task. When this returns, its container does not run, and the manager will be notified. */
  async #shutDown(signal: AbortSignal): Promise<void> {
    if (this.isOver) return;
    await this.#endContainer(signal);
    crashPoint("task.stopped");
    const state = findContainer((await this.#context.engine()).containers, this.#task.id)?.state;
    const runtime = state?.kind === "exited" ? { exitCode: state.exitCode, pid: 0 } : {};
    if (!(this.#halted.signal.reason instanceof HostShutdown))
      await this.#advance(TaskState.SHUTDOWN, "shutdown", runtime);
    else if (this.#status.state >= TaskState.STARTING) {
      // Even with exit code 0 its work is not complete. A task that has not started goes on after the boot.
      await this.#advance(TaskState.FAILED, taskMessages.endedWithHost, {
        ...runtime,
        err: "weftd or its host was stopped",
      });
    }
  }

  #endContainer(signal: AbortSignal): Promise<void> {
    return this.#persistently("cannot stop a task's container", signal, async () => {
      const { containers } = await withSignal(this.#context.engine(), signal);
      const container = findContainer(containers, this.#task.id);
      if (container === undefined) return;
      if (this.#isGraceless) await removeContainer(this.#context, this.#task.id, signal);
      else await stopContainer({ ...this.#context, containers, requestsMs: this.#requestsMs() }, container.id, signal);
    });
  }

  /** A host that shuts down has no time to spare, and the tasks of features finish their requests themselves. */
  #requestsMs(): number | undefined {
    const { features } = this.#context;
    if (this.#halted.signal.reason instanceof HostShutdown) return undefined;
    if (preparedByFeature(this.#task, features) !== undefined) return undefined;
    return defaultDrainMs;
  }

  async #persistently(act: string, signal: AbortSignal, attempt: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        signal.throwIfAborted();
        this.#context.log.warn(`${act}, trying again`, { task: this.#task.id, error });
        await this.#context.clock.sleep(retryMs, signal);
      }
    }
  }

  async #advance(state: TaskState, message: string, more: StatusFields = {}): Promise<void> {
    if (state < this.#status.state) return;
    this.#status = nextStatus(this.#status, { ...more, state, message }, this.#context.clock.wall());
    if (!this.isAssigned) return;
    if (state >= TaskState.STARTING || state === TaskState.READY) await this.#save();
    this.#context.report(this.#task.id, this.#status);
  }

  /**
   * Stores the task's status. A failing store does not prevent reports. After a restart the task is found by its
   * container.
   */
  async #save(): Promise<void> {
    const { save, log } = this.#context;
    await save(this.#task, this.#status).catch((error: unknown) => {
      log.error("cannot store a task's state", { task: this.#task.id, error });
    });
  }

  #portsOf({ sandboxId }: ContainerRecord): StatusFields {
    const sandbox = sandboxId === undefined ? undefined : this.#context.networks().sandbox(sandboxId);
    return statusOfPorts(this.#task, sandbox?.endpoints.flatMap(({ ports }) => ports) ?? []);
  }
}
