import { isJob } from "../stack/model.ts";
import { isScheduled } from "../stack/schedule.ts";
import { hasSameTasks } from "./differences.ts";
import type { Node, Service, Task } from "./docker-api.ts";
import { findService, type StackState, tasksOf } from "./observe.ts";

export type Progress =
  | { readonly kind: "ready"; readonly text: string }
  /** It is under way if a task has started and none has failed. */
  | { readonly kind: "starting"; readonly text: string; readonly task: Task | undefined; readonly isUnderWay: boolean }
  /** Its tasks fail again and again. It may still recover when another service is ready. */
  | { readonly kind: "crashing"; readonly text: string; readonly task: Task | undefined }
  | { readonly kind: "failed"; readonly text: string; readonly task: Task | undefined };

interface Observation {
  readonly tasks: readonly Task[];
  readonly nodes: readonly Node[];
  /** Whether the service's `UpdateStatus` is about this deployment. */
  readonly isUpdated: boolean;
  /** The tasks that had ended before the deployment. Their failures do not count. */
  readonly ignored: ReadonlySet<string>;
}

const maxFailuresInSlot = 3;

/** Says how far a service is with its current spec. Pure. */
export function progressOf(service: Service, { tasks, nodes, isUpdated, ignored }: Observation): Progress {
  const { Spec: spec, UpdateStatus: update } = service;
  if (isScheduled(spec)) return { kind: "ready", text: "scheduled" };
  // A task on a node that is down keeps the state that it last reported.
  const down = new Set(nodes.flatMap(({ ID, Status }) => (Status?.State === "down" ? ID : [])));
  const own = tasks
    .filter(({ NodeID = "", Status }) => !down.has(NodeID) || !["starting", "running"].includes(Status.State))
    .filter(({ ServiceID }) => ServiceID === service.ID)
    .sort((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
  const { Condition: restart = "any", MaxAttempts: maxAttempts = 0 } = spec.TaskTemplate.RestartPolicy ?? {};
  const mayComplete = isJob(spec) || restart !== "any";
  const hasFailed = ({ ID, Status }: Task) =>
    !ignored.has(ID) &&
    (["failed", "rejected"].includes(Status.State) || (Status.State === "complete" && !mayComplete));
  if (isUpdated && /^(?:paused|rollback)/.test(update?.State ?? "")) {
    const task = own.findLast(hasFailed);
    return { kind: "failed", text: task === undefined ? (update?.Message ?? "") : reasonOf(task), task };
  }

  const isMoving = (task: Task) => isUpdated && update?.State === "updating" && mayMove(service, [task]);
  const current = own.filter((task) => isCurrent(task, service) && !isMoving(task));
  const slotOf = ({ Slot, NodeID }: Task) => Slot ?? NodeID;
  const slots = [...Map.groupBy(current, slotOf).values()];
  // After a return to an earlier spec, the history has that spec's first run.
  const newest = new Map(own.map((task) => [slotOf(task), task]));
  const isLatestRun = (task: Task) => isJob(spec) || newest.get(slotOf(task)) === task;
  const isDone = (task: Task) =>
    task.Status.State === "complete" ? mayComplete && isLatestRun(task) : isRunning(task) && !isJob(spec);
  const { done = [], open = [] } = Object.groupBy(slots, (slot) => (slot.some(isDone) ? "done" : "open"));
  const wanted = wantedTasks(service, slots.length);
  const hasOutdated = !isJob(spec) && own.some((task) => !current.includes(task) && task.Status.State === "running");
  const count = `${done.length}/${wanted}`;
  if (done.length >= wanted && !hasOutdated) {
    const isComplete = isJob(spec) || (wanted > 0 && !current.some(isRunning));
    return { kind: "ready", text: isComplete ? "complete" : `${count} running` };
  }

  const failures = open.map((slot) => slot.filter(hasFailed)).sort((a, b) => b.length - a.length)[0] ?? [];
  const failure = failures.at(-1);
  if (failure !== undefined) {
    const isFinal = restart === "none" || (maxAttempts > 0 && failures.length > maxAttempts);
    if (isFinal || failures.length >= maxFailuresInSlot) {
      return { kind: isFinal ? "failed" : "crashing", text: reasonOf(failure), task: failure };
    }
  }
  const task = failure ?? open[0]?.at(-1);
  const detail =
    failure === undefined ? (task?.Status.Err ?? task?.Status.State) : `restarting after: ${reasonOf(failure)}`;
  const isUnderWay =
    failure === undefined && current.some(({ Status }) => ["starting", "running"].includes(Status.State));
  return { kind: "starting", isUnderWay, text: detail === undefined ? count : `${count}, ${detail}`, task };
}

export function isRunning({ DesiredState, Status }: Task): boolean {
  return DesiredState === "running" && Status.State === "running";
}

/** Whether the service's command runs to its end and is not restarted. Servers may have `restart: "no"` too. */
export function isOneShot(state: StackState, name: string): boolean {
  const { Condition: restart = "any" } = findService(state, name)?.Spec.TaskTemplate.RestartPolicy ?? {};
  const states = tasksOf(state, name).map(({ Status }) => Status.State);
  // A server's tasks run until an update shuts them down.
  return (
    restart !== "any" && states.includes("complete") && !states.includes("running") && !states.includes("shutdown")
  );
}

/** Whether a task runs without one of the constraints. The manager either adds it to the task, or replaces the task. */
export function mayMove({ ID, Spec: spec }: Service, tasks: readonly Task[]): boolean {
  const wanted = new Set(spec.TaskTemplate.Placement?.Constraints);
  return tasks
    .filter(({ ServiceID, Status }) => ServiceID === ID && Status.State === "running")
    .some(({ Spec }) => !wanted.isSubsetOf(new Set(Spec.Placement?.Constraints)));
}

function isCurrent(task: Task, { Spec: spec, JobStatus: job }: Service): boolean {
  if (isJob(spec)) return (task.JobIteration?.Index ?? 0) === (job?.JobIteration?.Index ?? 0);
  return hasSameTasks(task.Spec, spec.TaskTemplate);
}

/** A global service that has no task yet is not ready. */
function wantedTasks({ Spec: { Mode: mode }, ServiceStatus: status }: Service, slotCount: number): number {
  const count = mode.Replicated?.Replicas ?? mode.ReplicatedJob?.TotalCompletions;
  return count ?? Math.max("GlobalJob" in mode ? slotCount : (status?.DesiredTasks ?? 0), 1);
}

function reasonOf({ Status }: Task): string {
  const ended = 'the task exited with status 0; if it is meant to run once, give it restart: "no"';
  return Status.State === "complete" ? ended : (Status.Err ?? Status.State);
}
