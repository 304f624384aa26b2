// Decides from a service's condition, and how long it has had it, whether the rollout goes on waiting for it. Pure.
import {
  type Condition,
  compareReasons,
  conditionOf,
  isExcused,
  maxLoadingMs,
  type Reason,
} from "../../problems/mod.ts";
import { differences } from "../observe/differences.ts";
import { isRegression } from "../releases/baseline.ts";
import { hasHealthCheck } from "../stack/model.ts";
import type { Observation, Progress, Rollout, Step } from "./model.ts";

const defaultWatchMs = 15_000;
const suspectCheckMs = 10_000;
/** A server that puts itself into the background exits sooner. */
const minWorkMs = 5000;
/** A service that the release has not broken for certain gets one more attempt than a crash loop has. */
const maxCrashes = 3;
/** How long a fault may last while all tasks run. None gets more than the timeout. */
const gracePeriodsMs = new Map<Reason, number>([
  ["route-starting", Number.POSITIVE_INFINITY],
  // The route's service may be a proxy in front of one that is loading.
  ["no-response", maxLoadingMs],
  // An application may open other ports before that of its route, or give a port up.
  ["unreachable", 30_000],
  ["not-listening", 30_000],
  ["unconfirmed", 30_000],
  ["page-fails", 10_000],
]);

export function hasAllTasks({ reason }: Condition): boolean {
  return compareReasons(reason, "starting") > 0;
}

export function progressOf(step: Step, rollout: Rollout, seen: Observation): Progress {
  const { name, spec } = step;
  const { nowMs } = seen;
  const { baseline, maxWatchMs, timeoutMs } = rollout.plan;
  const before = baseline.services.find((one) => one.name === name);
  const last = rollout.progress.find((one) => one.name === name);
  const { tasks = [], closedPort, failedCheck } = seen.services.get(name) ?? {};
  const condition = conditionIn(step, rollout, seen);
  const { reason, state, task, crashes, isRegression } = condition;

  const isOtherStarting = rollout.progress.some((one) => one.name !== name && isStarting(one, seen));
  const failsCheckAgain =
    before?.isCheckSuspect === true &&
    rollout.phase.kind !== "undoing" &&
    failedCheck !== undefined &&
    closedPort === undefined;
  const key = [reason, tasks[0]?.task.id, failsCheckAgain].join();
  const mayNeedOther = isRegression && isOtherStarting && state !== "starting";
  const sinceMs = last?.key === key && !mayNeedOther ? last.sinceMs : nowMs;
  const excusedUntilMs = isOtherStarting ? nowMs : (last?.excusedUntilMs ?? Number.NEGATIVE_INFINITY);
  const isNew = step.isChanged && differences(spec.TaskTemplate, before?.spec.TaskTemplate ?? {}).length > 0;
  const needsWatch = isNew || before?.hasCrashed || crashes.length > 0 || !hasAllTasks(condition);
  const monitorMs = (spec.UpdateConfig?.Monitor ?? 0) / 1e6 || defaultWatchMs;
  // Without a health check, the watch must also cover the time in which the program loads.
  const wantedMs = hasHealthCheck(spec.TaskTemplate) ? monitorMs : Math.max(monitorMs, defaultWatchMs);
  const watchMs = needsWatch ? Math.min(wantedMs, maxWatchMs) : (last?.watchMs ?? 0);
  const common = { ...condition, name, key, sinceMs, watchMs, excusedUntilMs };
  const late = { ...common, text: `not ready within the timeout: ${condition.text}` };

  if (last && before?.hasExited !== false && exitsOnPurpose(last, seen) && reason !== "paused")
    return { ...common, status: "passed" };
  if (!hasAllTasks(condition)) {
    const isCertain = (step.isChanged && before?.isWorking) || crashes.length >= maxCrashes;
    const isOwnFault = crashes.some((one) => !isExcused(one, excusedUntilMs));
    const hasFailed = reason === "crash-loop" ? isCertain && isOwnFault : state === "failing";
    if (hasFailed || (!step.isChanged && lacksNode(condition) && !isNeeded(name, rollout)))
      return { ...common, status: "failed" };
    // Only an early exit is a crash, but later ones would restart the watch until the timeout.
    const exits = currentTasks(name, seen).filter(
      (one) => one.name === task?.name && one.task.state === "complete" && !isExcused(one, excusedUntilMs),
    );
    if (exits.length >= maxCrashes)
      return { ...common, status: "failed", task: exits[0], text: "its tasks keep exiting with status 0" };
    if (failsCheckAgain && nowMs - sinceMs >= suspectCheckMs)
      return { ...common, status: "failed", text: "the new health check fails, as it did in the previous task" };
    // After excused crashes it needs time for its restart delay, and to show that the loop is over.
    const mayRecover = reason === "crash-loop" && nowMs < excusedUntilMs + timeoutMs;
    if (nowMs < rollout.deadlineMs || mayRecover) return { ...common, status: "waiting" };
    return { ...late, status: ["starting", "running", undefined].includes(task?.task.state) ? "slow" : "failed" };
  }
  const isPublished =
    reason === "not-listening" && spec.EndpointSpec?.Ports?.some((one) => one.TargetPort === closedPort);
  const isFatal = isRegression || isPublished || reason === "unreachable" || reason === "route-starting";
  const graceMs = isFatal || state !== "failing" ? (gracePeriodsMs.get(reason) ?? 0) : 0;
  // A fault that comes and goes must not keep the command waiting for ever.
  const isOverdue = nowMs >= rollout.deadlineMs + timeoutMs + maxWatchMs;
  if (!isOverdue && nowMs - sinceMs < Math.min(isPublished ? timeoutMs : graceMs, timeoutMs))
    return { ...common, status: "waiting" };
  if (isFatal) return { ...common, status: isPublished ? "slow" : "unserved" };
  if (task?.condition !== "running" || nowMs - sinceMs >= watchMs) return { ...common, status: "passed" };
  return isOverdue ? { ...late, status: "slow" } : { ...common, status: "watched" };
}

/** Whether a change that has not begun cannot do without this service. */
export function isNeeded(name: string, { phase }: Rollout): boolean {
  return phase.kind === "applying" && phase.pending.some((step) => step.strictDependencies.includes(name));
}

function conditionIn(
  { name, isWritten, isChanged }: Step,
  { plan, phase }: Rollout,
  seen: Observation,
): Condition & Pick<Progress, "isRegression"> {
  const [evidence, refusal] = [seen.services.get(name), seen.refusals.get(name)];
  if (evidence === undefined || refusal !== undefined)
    return { state: "failing", reason: "stopped", text: refusal ?? "it was removed", crashes: [], isRegression: false };
  const own = seen.routes.filter(({ service }) => service === name);
  const broken = own.filter((route) => isRegression(route, plan.baseline));
  const routes = broken.length > 0 || phase.kind === "undoing" ? broken : own;
  // An update that the manager has rolled back has failed, although the service runs.
  const isRolledBack = isWritten && evidence.service.update.startsWith("rollback");
  const update = isRolledBack ? "paused" : isWritten || isChanged ? evidence.service.update : "";
  const condition = conditionOf({ ...evidence, service: { ...evidence.service, update }, routes }, seen.nowMs);
  return { ...condition, isRegression: broken.length > 0 && hasAllTasks(condition) && condition.task !== undefined };
}

/** Whether it is a worker that does its work, exits with 0 and is restarted. It may never run for a whole watch. */
function exitsOnPurpose({ name, status, sinceMs }: Progress, seen: Observation): boolean {
  const own = currentTasks(name, seen);
  const exit = own.find(({ task }) => task.state === "complete")?.task;
  if (exit === undefined || own.some(({ condition }) => condition === "failed")) return false;
  const hasWorked = status === "passed" || (status === "watched" && exit.sinceMs - sinceMs >= minWorkMs);
  return hasWorked && !seen.routes.some((route) => route.service === name);
}

/** The tasks of the current spec that had not ended before the command. */
function currentTasks(name: string, { services }: Observation) {
  const { service, tasks = [], ignored } = services.get(name) ?? {};
  return tasks.filter(({ task }) => task.revision === service?.revision && !ignored?.has(task.id));
}

function isStarting({ name, reason, status, sinceMs, isRegression }: Progress, seen: Observation): boolean {
  if (status !== "waiting") return seen.services.get(name)?.hasNoPort === true && seen.nowMs - sinceMs < maxLoadingMs;
  // A new route may never be served, and must not delay the report of a crash until the timeout.
  if (reason === "route-starting") return isRegression;
  return reason === "starting" || reason === "blocked" || reason === "not-listening";
}

/** The scheduler's other reasons, such as the move of a volume, end by themselves. */
function lacksNode({ task }: Condition): boolean {
  return /^no suitable node|, which is (?:down|removed|paused)/.test(task?.task.error ?? "");
}
