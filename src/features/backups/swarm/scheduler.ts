// Runs the jobs that are due while this manager leads, and stores their results in the swarm.
import { withSignal } from "../../../lib/base/async.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { Scope } from "../../../lib/base/scope.ts";
import { Wakeup } from "../../../lib/base/wakeup.ts";
import {
  type BackupItem,
  type BackupOverview,
  type BackupResult,
  type BackupSettings,
  backupResultKind,
  backupSettingsKind,
} from "../../../swarm/shared/mod.ts";
import type { SwarmBackupDeps } from "./deps.ts";
import { type JobOutcome, Jobs } from "./jobs.ts";
import { readRecovery } from "./recovery-state.ts";
import { isOutdated, type Job, jobsOf, planJobs, waitsFor } from "./schedule.ts";

/** Not every change that makes a job due is reported, such as a volume's new identity. */
const maxSleepMs = 60_000;
/** Tasks change in bursts, and planning reads all kept volumes. */
const minSleepMs = 500;
const maxErrorLength = 1000;

type Outcome = JobOutcome | { readonly error: unknown };
/** Both are empty after a job without problems. */
type Problems = Readonly<Record<"error" | "warning", string>>;
type Waiter = PromiseWithResolvers<Problems>;

export class Scheduler {
  readonly #deps: SwarmBackupDeps;
  readonly #jobs: Jobs;
  readonly #wakeup = new Wakeup();
  /** Each with the secret by which it reaches the repository. */
  readonly #running = new Map<Job, { readonly secret: string; readonly stop: AbortController }>();
  /** The callers that wait for the next job of an item, by its key. */
  readonly #requested = new Map<string, Waiter>();
  #isRunning = false;

  constructor(deps: SwarmBackupDeps) {
    this.#deps = deps;
    this.#jobs = new Jobs(deps);
  }

  /** Resolves with each item's problems when a job that began after this call has ended for it. */
  async runNow(keys: readonly string[], signal: AbortSignal): Promise<readonly Problems[]> {
    if (!this.#isRunning) throw cannotRun();
    const ended = keys.map((key) => this.#request(key));
    this.#wakeup.notify();
    return await withSignal(Promise.all(ended), signal);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { swarm, clock, log } = this.#deps;
    // Without backups, nothing but a request or new settings wakes the loop.
    const isEnabled = () => swarm.resources.list(backupSettingsKind).some(({ value }) => value.mode === "on");
    let isActive = false;
    using _changes = swarm.changes(() => isActive && this.#wakeup.notify());
    using _settings = swarm.resources.changes.listen(
      (kinds) => kinds.has(backupSettingsKind.name) && this.#wakeup.notify(),
    );
    this.#isRunning = true;
    using stopping = new DisposableStack();
    stopping.defer(() => {
      this.#isRunning = false;
      this.#reject([...this.#requested.keys()]);
    });
    await using scope = new Scope({ clock, log, parent: signal });
    for (;;) {
      isActive = isEnabled();
      const sleepMs = await this.#startDueJobs(scope);
      if (!isActive) await this.#wakeup.wait(signal);
      else if (await this.#wakeup.waitAtMost(sleepMs, clock, signal)) {
        if (this.#requested.size === 0) await clock.sleep(minSleepMs, signal);
      }
    }
  }

  /** @returns the time until the next call. */
  async #startDueJobs(scope: Scope): Promise<number> {
    const overview = await this.#overview();
    for (const { secret, stop } of this.#running.values()) {
      if (secret !== overview?.settings.secret) stop.abort(new EngineError("conflict", "the settings have changed"));
    }
    const possible = new Set(overview ? jobsOf(overview).flatMap(({ items }) => items.map(({ key }) => key)) : []);
    this.#reject([...this.#requested.keys()].filter((key) => !possible.has(key)));
    if (overview === undefined) return maxSleepMs;
    const nowMs = this.#deps.clock.wall().getTime();
    const state = { nowMs, running: [...this.#running.keys()], requested: new Set(this.#requested.keys()) };
    const { start, nextAtMs } = planJobs(overview, state);
    const ends = new Map<Job, Promise<void>>();
    for (const job of start) {
      const turn = Promise.all([...ends].flatMap(([earlier, ended]) => (waitsFor(job, earlier) ? ended : [])));
      const { promise, resolve } = Promise.withResolvers<void>();
      ends.set(job, promise);
      scope.run("backup", (until) => this.#runJob(job, { settings: overview.settings, turn }, until).finally(resolve));
    }
    return Math.min(nextAtMs - nowMs, maxSleepMs);
  }

  /** Undefined unless backups are to be made. */
  async #overview(): Promise<BackupOverview | undefined> {
    // Records from the repository say that backups are on, until the recovery has changed that.
    if ((await readRecovery(this.#deps))?.phase === "records") return undefined;
    const overview = await this.#deps.swarm.control().backups();
    return overview?.settings.mode === "on" ? overview : undefined;
  }

  async #runJob(
    job: Job,
    { settings, turn }: { readonly settings: BackupSettings; readonly turn: Promise<unknown> },
    closed: AbortSignal,
  ): Promise<void> {
    const { clock, log } = this.#deps;
    const stop = new AbortController();
    const signal = AbortSignal.any([closed, stop.signal]);
    this.#running.set(job, { secret: settings.secret, stop });
    const waiters = this.#takeWaiters(job.items.map(({ key }) => key));
    try {
      await withSignal(turn, signal);
      const outcome = await this.#attempt(job, settings, signal);
      if (outcome === undefined) {
        // Without a stored result the job is still due, and its callers wait for the next one.
        for (const [key, waiter] of waiters) waiter.resolve(this.#request(key));
        return;
      }
      await this.#store(job, settings, outcome);
      for (const waiter of waiters.values()) waiter.resolve(problemsOf(outcome));
    } catch (error) {
      for (const waiter of waiters.values()) waiter.reject(closed.aborted ? cannotRun() : error);
      if (!signal.aborted) log.warn("cannot store the result of a backup job", { error });
      // Without a stored result the job is still due.
      await clock.sleep(maxSleepMs, signal).catch(() => {});
    } finally {
      this.#running.delete(job);
      this.#wakeup.notify();
    }
  }

  /** @returns undefined if the job has failed on a copy that is no longer the one to save. */
  async #attempt(job: Job, settings: BackupSettings, signal: AbortSignal): Promise<Outcome | undefined> {
    const { swarm, log } = this.#deps;
    try {
      return await this.#jobs.run(job, settings, signal);
    } catch (error) {
      signal.throwIfAborted();
      const overview = await swarm.control().backups();
      if (overview !== undefined && isOutdated(job, overview)) {
        log.info("a volume was moved or replaced during its backup", { error });
        return undefined;
      }
      log.warn("a backup job has failed", { job: job.kind, error });
      return { error };
    }
  }

  async #store(job: Job, { repositoryId }: BackupSettings, outcome: Outcome): Promise<void> {
    const control = this.#deps.swarm.control();
    const attemptedAtMs = this.#deps.clock.wall().getTime();
    const { error, warning } = problemsOf(outcome);
    const resultOf = ({ revision, result: last }: BackupItem): BackupResult => {
      // A repository that is nearly full counts as failing, because it will stop every backup.
      const texts = job.kind === "volumes" ? { error, warning } : { error: error || warning };
      const changed = { repositoryId, attemptedAtMs, ...texts };
      return "error" in outcome
        ? { revision: "", ...last, ...changed, failures: (last?.failures ?? 0) + 1 }
        : { ...changed, revision, savedAtMs: outcome.savedAtMs, failures: 0 };
    };
    for (const item of job.items)
      await control.putResource(backupResultKind.name, item.key, JSON.stringify(resultOf(item)));
    if (job.kind !== "records") return;
    const overview = await control.backups();
    const current = new Set(
      overview ? [...overview.volumes, overview.records, overview.prune].map(({ key }) => key) : [],
    );
    for (const { name } of await control.resources(backupResultKind)) {
      if (!current.has(name)) await control.removeResource(backupResultKind.name, name);
    }
  }

  #request(key: string): Promise<Problems> {
    const waiter = this.#requested.getOrInsertComputed(key, () => Promise.withResolvers<Problems>());
    return waiter.promise;
  }

  #reject(keys: readonly string[]): void {
    for (const waiter of this.#takeWaiters(keys).values()) waiter.reject(cannotRun());
  }

  #takeWaiters(keys: readonly string[]): ReadonlyMap<string, Waiter> {
    const waiters = new Map([...this.#requested].filter(([key]) => keys.includes(key)));
    for (const key of keys) this.#requested.delete(key);
    return waiters;
  }
}

function cannotRun(): EngineError {
  return new EngineError("unavailable", "the backup cannot run any more: see weft backups status");
}

function problemsOf(outcome: Outcome): Problems {
  const [error = "", warning = ""] =
    "error" in outcome ? [messageOf(outcome.error)] : [outcome.omission, outcome.warning];
  return { error: error.slice(0, maxErrorLength), warning: warning.slice(0, maxErrorLength) };
}
