// Starts each service's change when its dependencies are ready, and waits until all services are.
import { setTimeout as sleep } from "node:timers/promises";
import { isJob } from "../stack/model.ts";
import { type DockerApi, type Service, type Task, withFilters } from "./docker-api.ts";
import { observeStack } from "./observe.ts";
import { findService } from "./plan.ts";
import { type Progress, progressOf } from "./progress.ts";

export interface Step {
  /** The service's name in the swarm. */
  readonly name: string;
  readonly dependencies: readonly string[];
  /** Undefined if the service does not change. */
  readonly apply: ((current: Service | undefined) => Promise<void>) | undefined;
}

export interface ConvergeOptions {
  readonly api: DockerApi;
  readonly stack: string;
  readonly timeoutMs: number;
  readonly report: (line: string) => void;
}

export interface Failure {
  readonly name: string;
  readonly reason: string;
  readonly task: Task | undefined;
}

/** A task without a health check counts as healthy when it has run this long, as for `docker service create`. */
const stableMs = 5000;

/** @returns the first service that failed; undefined if all are ready. */
export async function converge(
  steps: readonly Step[],
  options: ConvergeOptions,
  signal: AbortSignal,
): Promise<Failure | undefined> {
  const { api, stack, timeoutMs, report } = options;
  using changes = await watchChanges(api);
  const deadline = performance.now() + timeoutMs;
  let state = await observeStack(api, stack);
  const ignored = new Set(
    state.tasks.filter(({ Status }) => /^(?:failed|rejected|complete)$/.test(Status.State)).map(({ ID }) => ID),
  );
  const waiting = new Set(steps.filter(({ apply }) => apply !== undefined));
  const reported = new Map<string, string>();
  const stableAt = new Map<string, number>();
  for (; ; state = await observeStack(api, stack)) {
    const progress = new Map<string, Progress>();
    for (const step of steps.filter((one) => !waiting.has(one))) {
      const service = findService(state, step.name);
      if (service === undefined) return { name: step.name, reason: "somebody has removed it", task: undefined };
      const now = progressOf(service, { tasks: state.tasks, isUpdated: step.apply !== undefined, ignored });
      progress.set(step.name, now);
      const isQuiet = step.apply === undefined && now.kind === "ready" && !reported.has(step.name);
      if (!isQuiet && reported.get(step.name) !== now.text) report(`${step.name}: ${now.text}`);
      if (!isQuiet) reported.set(step.name, now.text);
      if (now.kind !== "ready") stableAt.set(step.name, Number.POSITIVE_INFINITY);
      else if (stableAt.get(step.name) === Number.POSITIVE_INFINITY) {
        stableAt.set(step.name, performance.now() + (provesItself(service) ? 0 : stableMs));
      }
    }
    const isReady = (name: string) => progress.get(name)?.kind === "ready";
    const due = [...waiting].filter(({ dependencies }) => dependencies.every(isReady));
    const failure = findFailure(progress, { hasMore: due.length > 0, isLate: performance.now() >= deadline });
    if (failure !== undefined) return failure;
    for (const step of due) {
      await step.apply?.(findService(state, step.name));
      waiting.delete(step);
    }
    if (due.length > 0) continue;
    const doneAt = Math.max(0, ...stableAt.values());
    if (waiting.size === 0 && performance.now() >= doneAt) return undefined;
    await changes.next((Number.isFinite(doneAt) ? doneAt : deadline) - performance.now(), signal);
  }
}

function provesItself({ Spec: spec }: Service): boolean {
  const [test = "NONE"] = spec.TaskTemplate.ContainerSpec.Healthcheck?.Test ?? [];
  return isJob(spec) || test !== "NONE";
}

/** A service that crashes may need one that is still starting, although the file does not say so. */
function findFailure(
  progress: ReadonlyMap<string, Progress>,
  { hasMore, isLate }: { readonly hasMore: boolean; readonly isLate: boolean },
): Failure | undefined {
  const first = (kind: Progress["kind"]) =>
    [...progress].flatMap(([name, one]) =>
      one.kind === kind && one.kind !== "ready" ? { name, reason: one.text, task: one.task } : [],
    )[0];
  const starting = first("starting");
  if (starting === undefined && !hasMore) return first("failed") ?? first("crashing");
  const late = starting && { ...starting, reason: `not ready within the timeout: ${starting.reason}` };
  return first("failed") ?? (isLate ? (first("crashing") ?? late) : undefined);
}

/** Events of a busy swarm are handled together, so that the lists are not read for each of them. */
const batchMs = 50;

async function watchChanges(api: DockerApi) {
  const events = await api.events(withFilters("/events", { type: ["service", "task"] }));
  let changed = Promise.withResolvers<void>();
  const ended = (async () => {
    for await (const _ of events) changed.resolve();
    throw new Error("the manager has closed the connection");
  })();
  // `next` reports the error, if it is called again.
  ended.catch(() => {});
  return {
    /** Waits for an event that has come since the last call, but at most for this time. */
    async next(timeoutMs: number, signal: AbortSignal): Promise<void> {
      const over = new AbortController();
      const timer = sleep(Math.max(timeoutMs, 0), undefined, { signal: AbortSignal.any([signal, over.signal]) });
      await Promise.race([ended, changed.promise, timer]).finally(() => over.abort());
      await sleep(batchMs, undefined, { signal });
      changed = Promise.withResolvers<void>();
    },
    [Symbol.dispose]: () => events[Symbol.dispose](),
  };
}
