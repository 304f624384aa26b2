// Starts each service's change when its dependencies are ready, and waits until all services are.
import { isJob } from "../stack/model.ts";
import type { DockerApi, Service, Task } from "./docker-api.ts";
import { findService, observeStack } from "./observe.ts";
import { type Progress, progressOf } from "./progress.ts";
import { watchChanges } from "./watch.ts";

export interface Step {
  /** The service's name in the swarm. */
  readonly name: string;
  readonly dependencies: readonly string[];
  /** Undefined if the service does not change. It returns why the change could not be made, if so. */
  readonly apply: (() => Promise<string | undefined>) | undefined;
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
  /** The names of all services that have failed. */
  readonly failed: ReadonlySet<string>;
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
      if (service === undefined)
        return { name: step.name, reason: "somebody has removed it", task: undefined, failed: new Set() };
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
    const isLate = performance.now() >= deadline;
    const failure = findFailure(progress, { hasMore: due.length > 0, isLate });
    const failed = failedServices(progress, { isLate });
    if (failure !== undefined) return { ...failure, failed };
    for (const step of due) {
      const reason = await step.apply?.();
      if (reason !== undefined) return { name: step.name, reason, task: undefined, failed };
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
): Omit<Failure, "failed"> | undefined {
  const first = (kind: Progress["kind"]) =>
    [...progress].flatMap(([name, one]) =>
      one.kind === kind && one.kind !== "ready" ? { name, reason: one.text, task: one.task } : [],
    )[0];
  const starting = first("starting");
  if (starting === undefined && !hasMore) return first("failed") ?? first("crashing");
  const late = starting && { ...starting, reason: `not ready within the timeout: ${starting.reason}` };
  return first("failed") ?? (isLate ? (first("crashing") ?? late) : undefined);
}

/** A service whose task is only slow has not failed. One that has got no task started by the timeout has. */
function failedServices(
  progress: ReadonlyMap<string, Progress>,
  { isLate }: { readonly isLate: boolean },
): ReadonlySet<string> {
  const hasFailed = (one: Progress) => (one.kind === "starting" ? isLate && !one.isUnderWay : one.kind !== "ready");
  return new Set([...progress].flatMap(([name, one]) => (hasFailed(one) ? name : [])));
}
