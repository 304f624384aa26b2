// Starts each service's change when its dependencies are ready, and waits until all services are.

import type { DockerApi, Service } from "../observe/docker-api.ts";
import { findService, observeStack, type StackState, tasksOf } from "../observe/observe.ts";
import { mayMove, type Progress, progressOf } from "../observe/progress.ts";
import { watchChanges } from "../observe/watch.ts";
import { hasHealthCheck, isJob } from "../stack/model.ts";
import { nextSteps, type PlannedStep, type Problem } from "./next-steps.ts";
import type { StartMonitor } from "./start-monitor.ts";

export interface Step extends PlannedStep {
  /** Undefined if the service does not change. It returns why the change could not be made, if so. */
  readonly apply: ((state: StackState) => Promise<string | undefined>) | undefined;
  readonly monitor?: StartMonitor | undefined;
}

export interface ConvergeOptions {
  readonly api: DockerApi;
  readonly stack: string;
  readonly timeoutMs: number;
  readonly report: (line: string) => void;
}

type Outcome =
  | { readonly kind: "done"; readonly unrelated: readonly Problem[] }
  | {
      readonly kind: "failed";
      readonly failure: Problem;
      readonly failed: ReadonlySet<string>;
      /** The services that were not ready at the timeout, including those that are only slow. */
      readonly overdue: readonly string[];
    };

/** A task without a health check counts as healthy when it has run this long, as for `docker service create`. */
const stableMs = 5000;
/** No event says that a task listens, or that its health check has failed once more. */
const examineMs = 1000;

export async function converge(
  steps: readonly Step[],
  options: ConvergeOptions,
  signal: AbortSignal,
): Promise<Outcome> {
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
    const isLate = performance.now() >= deadline;
    let isPending = false;
    for (const step of steps.filter((one) => !waiting.has(one))) {
      const service = findService(state, step.name);
      if (service === undefined) {
        const failure = { name: step.name, reason: "it was removed", task: undefined };
        return { kind: "failed", failure, failed: new Set(), overdue: [] };
      }
      const stated = progressOf(service, { ...state, isUpdated: step.apply !== undefined, ignored });
      const examined = await step.monitor?.examine(stated, tasksOf(state, step.name), { isLate });
      const now = examined?.progress ?? stated;
      isPending ||= examined?.isPending === true;
      progress.set(step.name, now);
      const isQuiet = step.apply === undefined && now.kind === "ready" && !reported.has(step.name);
      if (!isQuiet && reported.get(step.name) !== now.text) report(`${step.name}: ${now.text}`);
      if (!isQuiet) reported.set(step.name, now.text);
      if (now.kind !== "ready") stableAt.set(step.name, Number.POSITIVE_INFINITY);
      else if (stableAt.get(step.name) === Number.POSITIVE_INFINITY) {
        stableAt.set(step.name, performance.now() + (provesItself(service) ? 0 : stableMs));
      } else if (!stableAt.has(step.name) && step.isChanged && mayMove(service, state.tasks)) {
        // The manager may not have begun the update yet, and reports nothing if all tasks can stay.
        stableAt.set(step.name, performance.now() + stableMs);
      }
    }
    const { due, failure, failed, unrelated } = nextSteps(steps, { progress, isLate });
    const overdue = [...progress].flatMap(([name, { kind }]) => (isLate && kind !== "ready" ? name : []));
    if (failure !== undefined) return { kind: "failed", failure, failed, overdue };
    for (const step of due) {
      const reason = await step.apply?.(state);
      if (reason !== undefined)
        return { kind: "failed", failure: { name: step.name, reason, task: undefined }, failed, overdue };
      waiting.delete(step);
    }
    if (due.length > 0) continue;
    if (isPending && !isLate) {
      await changes.next(examineMs, signal);
      continue;
    }
    const awaited = [...stableAt].filter(([name]) => !unrelated.some((one) => one.name === name));
    const doneAt = Math.max(0, ...awaited.map(([, time]) => time));
    if (waiting.size === 0 && performance.now() >= doneAt) return { kind: "done", unrelated };
    await changes.next((Number.isFinite(doneAt) ? doneAt : deadline) - performance.now(), signal);
  }
}

function provesItself({ Spec: spec }: Service): boolean {
  return isJob(spec) || hasHealthCheck(spec.TaskTemplate);
}
