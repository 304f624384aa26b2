import { withSignal } from "../../../lib/base/async.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { FullDisk } from "../free-space.ts";
import type { ContainerRecord } from "../model.ts";
import type { LiveContainer } from "./container.ts";
import type { LifecycleContext } from "./context.ts";
import { dependenciesOf, inDependencyOrder } from "./dependencies.ts";
import { nextRestartDelayMs, restartsAfterExit } from "./restart.ts";

/** The functions that are needed to start containers. */
interface StartActions {
  readonly exclusively: (container: LiveContainer, act: () => Promise<void>) => Promise<void>;
  /** Starts a container. The caller holds its lock. */
  readonly start: (container: LiveContainer, changes: Partial<ContainerRecord>, signal: AbortSignal) => Promise<void>;
}

/**
 * Starts containers for their restart policies: after a run, and when the daemon starts. Until a pending start has the
 * container's lock it is the container's `nextStart`, and whoever has the lock can cancel it.
 */
export class PolicyStarts {
  readonly #context: LifecycleContext;
  readonly #actions: StartActions;
  /** The last delay of each container that keeps exiting. */
  readonly #delaysMs = new WeakMap<LiveContainer, number>();
  #hasEnded = false;

  constructor(context: LifecycleContext, actions: StartActions) {
    this.#context = context;
    this.#actions = actions;
  }

  /** Whether the daemon is stopping, so that there are no new starts. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Schedules a start after a run. Short runs make the delay longer. The caller holds the container's lock. */
  schedule(container: LiveContainer, ranForMs: number): void {
    const { clock, scope } = this.#context;
    const delayMs = nextRestartDelayMs(this.#delaysMs.get(container) ?? 0, ranForMs);
    this.#delaysMs.set(container, delayMs);
    const next = clock.after(delayMs, () => {
      scope.run(`restart-${container.id}`, (signal) => this.#begin(container, { next, changes: {} }, signal));
    });
    container.scheduleStart(next);
  }

  /**
   * Begins all starts in parallel when the daemon starts. They wait for `ready`, and containers for those they need.
   * Does not wait for the starts.
   */
  beginAll(containers: readonly LiveContainer[], ready: Promise<unknown>): void {
    const { scope, directory } = this.#context;
    const begun = new Map<LiveContainer, Promise<void>>();
    for (const container of inDependencyOrder(containers, directory)) {
      const others = dependenciesOf(container.record, directory).flatMap((other) => begun.get(other) ?? []);
      const next = { [Symbol.dispose]: () => {} };
      container.scheduleStart(next);
      const { promise, resolve } = Promise.withResolvers<void>();
      begun.set(container, promise);
      scope.run(`start-${container.id}`, async (signal) => {
        try {
          await withSignal(Promise.all([ready, ...others]), signal);
          await this.#begin(container, { next, changes: { stoppedByUser: false } }, signal);
        } finally {
          resolve();
        }
      });
    }
  }

  /** Lets the next restart have the shortest delay again. */
  resetDelay(container: LiveContainer): void {
    this.#delaysMs.delete(container);
  }

  /** Cancels a pending start if a new policy does not want it. The caller holds the container's lock. */
  async heedPolicy(container: LiveContainer): Promise<void> {
    const { record } = container;
    if (record.state.kind !== "exited" || record.state.willRestart !== true) return;
    // `restartCount` already includes the pending start.
    const beforeIt = { ...record, restartCount: record.restartCount - 1 };
    if (restartsAfterExit(beforeIt, record.state.exitCode)) return;
    container.cancelStart();
    await this.#context.records.update(container, { state: { ...record.state, willRestart: false } });
  }

  /**
   * Sees to it that a user's stop is on disk, if the next daemon would otherwise start the container. A full disk is no
   * error, because users stop and remove containers to make space.
   * @throws {EngineError} `unavailable`
   */
  async storeStop(container: LiveContainer): Promise<void> {
    const { name, spec } = container.record;
    const policy = spec.host.restartPolicy.name;
    if (policy !== "unless-stopped" && policy !== "on-failure") return;
    await this.#context.records.flush(container).catch((error: unknown) => {
      if (new FullDisk(container.dataDirectory).isFull) return;
      const risk = `its restart policy ${policy} may start it when weftd or the host restarts; stop it again then`;
      throw new EngineError("unavailable", `container ${name} was told to stop, but ${risk}: ${messageOf(error)}`);
    });
  }

  /**
   * Sees to it that a user's start is on disk, if the container would otherwise stay down after a reboot.
   * @throws {EngineError} `unavailable`
   */
  async storeStart(container: LiveContainer): Promise<void> {
    const { name, spec, state } = container.record;
    const stored = this.#context.records.onDisk(container).state;
    if (state.kind !== "running") return;
    if (stored.kind === "running" && stored.pid === state.pid && stored.startedAt === state.startedAt) return;
    const policy = spec.host.restartPolicy.name;
    if (policy === "" || policy === "no") return;
    await this.#context.records.flush(container).catch((error: unknown) => {
      const risk = `its restart policy ${policy} may not start it after a reboot; start it again then`;
      throw new EngineError("unavailable", `container ${name} runs, but ${risk}: ${messageOf(error)}`);
    });
  }

  end(): void {
    this.#hasEnded = true;
    for (const container of this.#context.directory.all()) container.cancelStart();
  }

  async #begin(
    container: LiveContainer,
    { next, changes }: { readonly next: Disposable; readonly changes: Partial<ContainerRecord> },
    signal: AbortSignal,
  ): Promise<void> {
    await this.#actions.exclusively(container, async () => {
      if (container.nextStart !== next || this.#hasEnded) return;
      container.cancelStart();
      try {
        await this.#actions.start(container, changes, signal);
      } catch (error) {
        if (signal.aborted) return;
        this.#context.log.warn("cannot restart a container under its restart policy", {
          container: container.id,
          error: messageOf(error),
        });
        await this.retry(container, changes);
      }
    });
  }

  /**
   * Retries a failed start, because what was missing may appear later: a disk, a server, the container whose network
   * is shared. Docker gives up here. The caller holds the container's lock.
   */
  async retry(container: LiveContainer, changes: Partial<ContainerRecord>): Promise<void> {
    const record = { ...container.record, ...changes };
    const { state, restartCount } = record;
    if (this.#hasEnded || state.kind !== "exited" || !restartsAfterExit(record, state.exitCode)) return;
    const next = { ...changes, restartCount: restartCount + 1, state: { ...state, willRestart: true } };
    await this.#context.records.update(container, next);
    this.schedule(container, 0);
  }
}
