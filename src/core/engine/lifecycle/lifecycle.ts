// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { KeyedMutex, withSignal } from "../../../lib/base/async.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import type { ContainerRecord } from "../model.ts";
import { sigkill } from "../signals.ts";
import { ContainerCleanup } from "./cleanup.ts";
import type { LiveContainer, Run } from "./container.ts";
import type { LifecycleContext } from "./context.ts";
import { awaitExit, type Exit, lostExit, type PendingExit } from "./exit.ts";
import { Pausing } from "./pausing.ts";
import { planStart } from "./plan.ts";
import { PolicyStarts } from "./policy-starts.ts";
import { finishedAtOf } from "./record.ts";
import { mayControlNetwork } from "./sandbox-request.ts";
import { isSandboxShared, sandboxOwnerOf } from "./shared-sandbox.ts";
import { runKilled } from "./signalling.ts";
import { startFailure } from "./start-failure.ts";
import { pendingStopOf, Stopping } from "./stopping.ts";
import { type ContainerUpdate, updatedRecord, updateTask } from "./updating.ts";

/** Starts, follows, stops and removes containers. Only one operation at a time for each container. */
export class Lifecycle {
  readonly ending: ContainerCleanup;
  readonly pausing: Pausing;
  readonly stopping: Stopping;
  readonly #context: LifecycleContext;
  readonly #mutex = new KeyedMutex();
  readonly #policyStarts: PolicyStarts;
  /** The stops that `stopAll` has under way. A second signal makes some databases exit without saving. */
  readonly #finalStops = new Map<LiveContainer, Promise<void>>();
  /** Resolves when recovery is complete and containers may start. */
  readonly #ready = Promise.withResolvers<unknown>();

  constructor(context: LifecycleContext) {
    this.#context = context;
    this.ending = new ContainerCleanup(context, {
      exclusively: (container, act) => this.exclusively(container, act),
      closeUnusedSandbox: (ownerId) => this.closeUnusedSandbox(ownerId),
    });
    this.pausing = new Pausing(context, (container, act) => this.exclusively(container, act));
    this.#policyStarts = new PolicyStarts(context, {
      exclusively: (container, act) => this.exclusively(container, act),
      start: (container, changes, signal) => this.#start(container, changes, signal),
    });
    this.stopping = new Stopping(context, {
      pausing: this.pausing,
      policyStarts: this.#policyStarts,
      exclusively: (container, act) => this.exclusively(container, act),
      start: (container, signal) => this.start(container, signal),
    });
  }

  /** Runs `act` while the container is locked. */
  exclusively<T>(container: LiveContainer, act: () => Promise<T>): Promise<T> {
    return this.#mutex.run(container.id, act);
  }

  async start(container: LiveContainer, signal: AbortSignal): Promise<void> {
    await this.exclusively(container, async () => {
      const { state } = container.record;
      if (container.isPaused) {
        throw new EngineError("conflict", "cannot start a paused container, try unpause instead");
      }
      if (state.kind === "running") {
        // An earlier start may not be on disk yet.
        await this.#policyStarts.storeStart(container);
        throw new EngineError("not-modified", `container ${container.id} is already running`);
      }
      if (state.kind === "removing" || state.kind === "dead") {
        throw new EngineError("conflict", "container is marked for removal and cannot be started");
      }
      const wasPending = container.cancelStart();
      this.#policyStarts.resetDelay(container);
      try {
        await this.#start(container, { restartCount: 0, stoppedByUser: false }, signal);
      } catch (error) {
        if (wasPending) await this.#policyStarts.retry(container, {});
        throw error;
      }
      await this.#policyStarts.storeStart(container);
    });
  }

  /** `docker update`: stores the new limits first, so that after a crash the next start applies them. */
  async update(container: LiveContainer, update: ContainerUpdate): Promise<readonly string[]> {
    return this.exclusively(container, async () => {
      const before = container.record;
      const { record, warnings } = updatedRecord(before, update);
      await this.#context.records.store(container, (latest) => updatedRecord(latest, update).record);
      crashPoint("limits.stored");
      const [from, to] = [before.spec.host.resources, record.spec.host.resources];
      try {
        if (container.isRunning) await updateTask(this.#context.containerd, container.id, { from, to });
      } catch (error) {
        // The kernel has refused the new limits, so both the record and the task get the old ones.
        const { resources, restartPolicy } = before.spec.host;
        await this.#context.records.update(container, ({ spec }) => ({
          spec: { ...spec, host: { ...spec.host, resources, restartPolicy } },
        }));
        await updateTask(this.#context.containerd, container.id, { from: to, to: from }).catch(() => {});
        throw error;
      }
      if (update.restartPolicy !== undefined) await this.#policyStarts.heedPolicy(container);
      this.#context.emit(container, "update");
      return warnings;
    });
  }

  async remove(
    container: LiveContainer,
    options: { readonly force: boolean; readonly volumes: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    // Tries again if somebody starts the container in between.
    for (;;) {
      const run = await this.exclusively(container, () => this.#removeOrKill(container, options, signal));
      if (run === undefined) return;
      await runKilled(this.#context, { container, run }, signal);
    }
  }

  /** @returns the run that was killed and must end first; undefined if the container is removed. */
  async #removeOrKill(
    container: LiveContainer,
    { force, volumes }: { readonly force: boolean; readonly volumes: boolean },
    signal: AbortSignal,
  ): Promise<Run | undefined> {
    if (this.#context.directory.get(container.id) === undefined) return undefined;
    if (!force && container.isRunning) throw runningConflict(container);
    if (!force && container.nextStart !== undefined) {
      throw new EngineError(
        "conflict",
        `cannot remove container "${container.record.name}": container is restarting: stop the container before removing or force remove`,
      );
    }
    if (!container.isRunning) {
      container.cancelStart();
      await this.ending.remove(container, volumes, signal);
      return undefined;
    }
    // Output that still waits for the log need not be read, because the log is removed too.
    if (container.throttle.isBehind && !container.log.isForwarded) container.io.discard();
    return await this.stopping.request(container, { kind: "kill", signal: sigkill });
  }

  /**
   * Continues to read a container's output after a restart of the daemon. This is needed even without a log, because
   * output that nobody reads fills the disk.
   */
  adoptStreams(container: LiveContainer, process: "runs" | "ended"): void {
    try {
      container.log.open("resumed");
    } catch (error) {
      this.#context.log.warn("cannot open a container's log: its output is lost", { container: container.id, error });
    }
    try {
      container.io.openOutputs();
      if (process === "runs") container.io.openInput();
    } catch (error) {
      this.#context.log.warn("cannot reattach to a container's output", { container: container.id, error });
    }
  }

  /** Takes over a running container. The earlier daemon may have died before it recorded the start. */
  async adopt(container: LiveContainer, task: { readonly pid: number; readonly isPaused: boolean }): Promise<void> {
    const { state } = container.record;
    const { pid, isPaused } = task;
    if (state.kind === "running" && state.pid === pid) {
      await this.pausing.record(container, isPaused);
      return;
    }
    await this.#context.records.update(container, {
      state: {
        kind: "running",
        pid,
        startedAt: this.#context.clock.wall().toISOString(),
        finishedAt: finishedAtOf(state),
      },
    });
  }

  /** Follows a running task after a restart of the daemon. */
  follow(container: LiveContainer, run: Run): void {
    const exited = this.#context.containerd.tasks.wait({ containerId: container.id });
    this.stopping.resume(container, run, this.#ready.promise);
    this.#watch(container, run, exited);
  }

  /**
   * Cleans up after a run that ended before this daemon started, and records its end. Restarts are decided later, for
   * all containers together. `exit` is undefined if the run ended with the machine, which does not count as a
   * failure.
   */
  async finishEarlier(container: LiveContainer, exit: Exit | undefined): Promise<void> {
    if (exit === undefined) await this.#context.records.update(container, { restartCount: 0 });
    const run = container.beginRun();
    run.phase = "exited";
    const { autoRemove } = container.record.spec.host;
    if (pendingStopOf(container.record)?.kind === "restart" && !autoRemove) run.afterExit = "restart";
    await this.#finishRun(container, { run, exit: exit ?? lostExit, mayRestart: false });
  }

  /** Cleans up after a run and records its end; then restarts or removes the container if necessary. */
  async #finishRun(
    container: LiveContainer,
    { run, exit, mayRestart }: { readonly run: Run; readonly exit: Exit; readonly mayRestart: boolean },
  ): Promise<void> {
    const isLast = container.record.spec.host.autoRemove && run.afterExit === "policy";
    const { sandboxOwner } = container.record;
    if (isLast && !this.#context.scope.signal.aborted) {
      await this.exclusively(container, () => this.ending.finishLast(container, exit));
      await this.closeUnusedSandbox(sandboxOwner);
      return;
    }
    await this.exclusively(container, async () => {
      const restarts = await this.ending.finish(container, {
        run,
        exit,
        mayRestart: () => mayRestart && run.afterExit === "policy" && !this.#policyStarts.hasEnded,
      });
      if (restarts) this.#policyStarts.schedule(container, this.#context.clock.now() - run.startedMs);
    });
    await this.closeUnusedSandbox(sandboxOwner);
  }

  /** Closes the sandbox of a stopped container unless another container uses it. */
  async closeUnusedSandbox(ownerId: string | undefined): Promise<void> {
    const { directory, steps } = this.#context;
    const owner = ownerId === undefined ? undefined : directory.get(ownerId);
    if (owner === undefined) return;
    await this.exclusively(owner, async () => {
      const { sandboxId, state } = owner.record;
      if (sandboxId === undefined || state.kind === "running" || isSandboxShared(owner, directory)) return;
      await steps.applyAll([{ kind: "sandbox.close", phase: 0 }], { container: owner }, new AbortController().signal);
      await this.#context.records.update(owner, { sandboxId: undefined });
      owner.markReleased();
    });
  }

  /**
   * Stops running containers for a clean shutdown. The next daemon may start them again. Those that `isKept` accepts
   * continue.
   */
  async stopAll(isKept: (record: ContainerRecord) => boolean, signal: AbortSignal): Promise<void> {
    this.#policyStarts.end();
    await Promise.all(
      this.#context.directory.all().map(async (container) => {
        if (isKept(container.record)) return;
        try {
          // A start that is under way holds the lock, and would leave its container running.
          if (!container.isRunning)
            await withSignal(
              this.exclusively(container, async () => {}),
              signal,
            );
          if (!container.isRunning) return;
          const stop = () =>
            this.stopping.stop(container, {}, signal).finally(() => this.#finalStops.delete(container));
          await withSignal(this.#finalStops.getOrInsertComputed(container, stop), signal);
        } catch (error) {
          this.#context.log.warn("cannot stop a container", { container: container.id, error });
        }
      }),
    );
  }

  /** Begins the starts that restart policies want when the daemon starts. Does not wait for them. */
  startWithDaemon(containers: readonly LiveContainer[], ready: Promise<unknown>): void {
    this.#policyStarts.beginAll(containers, ready);
    this.#ready.resolve(ready);
  }

  /** Called when the daemon stops and leaves containers running. From now on restart policies do nothing. */
  letGo(): void {
    this.#policyStarts.end();
  }

  markOom(containerId: string): void {
    const container = this.#context.directory.get(containerId);
    if (container?.run === undefined) return;
    if (!container.run.oomKilled) {
      container.run.oomKilled = true;
      // `update` logs and retries a write that fails.
      void this.#context.records.update(container, ({ state }) =>
        state.kind === "running" || state.kind === "exited" ? { state: { ...state, oomKilled: true } } : {},
      );
    }
    // Reported at once, because the container's first process may survive the one that was killed.
    this.#context.emit(container, "oom");
  }

  async #start(container: LiveContainer, changes: Partial<ContainerRecord>, signal: AbortSignal): Promise<void> {
    const { steps, random, clock, containerd } = this.#context;
    let pid = 0;
    let startedAt = "";
    let exited: PendingExit | undefined;
    const { stoppedByUser = false } = container.record;
    const run = container.beginRun();
    try {
      const owner = await this.#joinSandbox(container);
      if (owner !== undefined && mayControlNetwork(container.record.spec)) await this.#yieldNetwork(owner, signal);
      // The sandbox of the last run still exists if other containers have stayed in it.
      const { sandboxId = newHexId(random), networkControlled } = container.record;
      const isKept = container.record.sandboxId !== undefined;
      const next = { ...changes, sandboxId, networkControlled: isKept && networkControlled === true };
      const plan = planStart({ ...container.record, ...next });
      const last = Math.max(...plan.map((step) => step.phase));
      await steps.apply(
        plan.filter((step) => step.phase < last),
        { container, next },
        signal,
      );
      // This call comes before the start, so that a quick exit is not missed.
      exited = containerd.tasks.wait({ containerId: container.id });
      exited.catch(() => {});
      // Read before the start, so that `logs --since` this time includes the first line.
      startedAt = clock.wall().toISOString();
      pid = await steps.apply(
        plan.filter((step) => step.phase === last),
        { container },
        signal,
      );
    } catch (error) {
      const failure = startFailure(error, "container");
      const { sandboxOwner } = container.record;
      // A stopped container stays stopped, or else its restart policy would start it with the next daemon.
      await this.ending.abandonStart(container, { failure, stoppedByUser });
      await this.closeUnusedSandbox(sandboxOwner);
      container.endRun();
      if (container.record.spec.host.autoRemove) await this.ending.remove(container, true, this.#context.scope.signal);
      throw error instanceof EngineError ? error : failure;
    }
    const finishedAt = finishedAtOf(container.record.state);
    const state = { kind: "running", pid, startedAt, finishedAt } as const;
    await this.#context.records.update(container, { state });
    container.endLaunch();
    this.#context.emit(container, "start");
    this.#watch(container, run, exited);
  }

  /**
   * Records whose sandbox the container shares. The owner is locked meanwhile, so that it cannot end, and from then on
   * its sandbox is kept.
   */
  async #joinSandbox(container: LiveContainer): Promise<LiveContainer | undefined> {
    const { directory } = this.#context;
    const owner = sandboxOwnerOf(container.record, directory);
    if (owner === undefined) return undefined;
    return await this.exclusively(owner, async () => {
      // The owner may have ended while this waited for the lock, so it is checked again.
      sandboxOwnerOf(container.record, directory);
      const { sandboxId } = owner.record;
      await this.#context.records.store(container, (record) => ({ ...record, sandboxId, sandboxOwner: owner.id }));
      return owner;
    });
  }

  /** Called before a privileged command runs in a container that may not change its network itself. */
  async yieldNetwork(container: LiveContainer): Promise<void> {
    const { sandboxOwner } = container.record;
    const owner = sandboxOwner === undefined ? container : this.#context.directory.get(sandboxOwner);
    if (owner === undefined || mayControlNetwork(owner.record.spec)) return;
    await this.#yieldNetwork(owner, this.#context.scope.signal);
  }

  /**
   * Records that weftd no longer repairs this network. This is stored first, because changes to the network outlive
   * this process and the command.
   */
  #yieldNetwork(owner: LiveContainer, signal: AbortSignal): Promise<void> {
    return this.exclusively(owner, async () => {
      if (!owner.isRunning || owner.record.networkControlled === true) return;
      await this.#context.records.store(owner, (record) => ({ ...record, networkControlled: true }));
      crashPoint("network.yield");
      await this.#context.steps.yieldNetwork(owner, signal);
    });
  }

  #watch(container: LiveContainer, run: Run, first: PendingExit): void {
    this.#context.scope.run(`container-${container.id}`, async (signal) => {
      const exit = await awaitExit(this.#context, { containerId: container.id, first }, signal);
      if (exit === undefined) return;
      run.phase = "exited";
      try {
        await this.#finishRun(container, { run, exit, mayRestart: true });
      } catch (error) {
        // An error of one container must not affect others. The next start of the daemon tries again.
        this.#context.log.error("cannot clean up after a container", { container: container.id, error });
      }
    });
  }
}

function runningConflict({ record, isPaused }: LiveContainer): EngineError {
  const reason = isPaused
    ? "container is paused and must be unpaused first"
    : "container is running: stop the container before removing or force remove";
  return new EngineError("conflict", `cannot remove container "${record.name}": ${reason}`);
}
