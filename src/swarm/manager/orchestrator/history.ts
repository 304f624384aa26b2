import type { Cluster, Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { swarmDefaults } from "../../shared/defaults.ts";
import { lastAddressed, stateOf } from "../../shared/state/tasks.ts";
import type { Plan, ServiceView, Step } from "./model.ts";
import { hasEnded, isOfThisRun, isWanted, slotsOf } from "./slots.ts";
import { updateMarks } from "./update-progress.ts";

/**
 * Tasks to delete: those that should go and have stopped or never ran, and those beyond a slot's history limit
 * (12.6).
 */
export function planHistory(view: ServiceView): Plan {
  const steps: Step[] = [];
  for (const task of view.tasks) if (isRemovable(view, task)) steps.push({ kind: "delete", task });
  const limit = historyLimit(view.service, view.cluster);
  if (limit === undefined) return { steps, recheckMs: undefined };
  for (const slot of slotsOf(view)) {
    const surplus = slot.tasks.length - limit;
    if (surplus <= 0) continue;
    // The last task decides whether another may follow. While a successor waits, its delay is derived from the task
    // before it.
    const isWaiting = slot.live.some((task) => task.desiredState === TaskState.READY && !hasEnded(task));
    const old = slot.tasks.slice(0, isWaiting ? -2 : -1).filter((task) => isOver(view, task));
    const marks = updateMarks(view, slot);
    // A new task gets its addresses from this one.
    const addressed = slot.live.some((task) => stateOf(task) === TaskState.NEW) ? lastAddressed(slot.tasks) : undefined;
    for (const task of old.slice(0, surplus)) {
      if (!marks.includes(task) && task !== addressed) steps.push({ kind: "delete", task });
    }
  }
  return { steps, recheckMs: undefined };
}

function isOver(view: ServiceView, task: Task): boolean {
  // A completed task of a job stays wanted until the job runs again.
  if (hasEnded(task) && !isOfThisRun(view, task)) return true;
  return !isWanted(task) && (hasEnded(task) || !wasAssigned(task));
}

/** Whether the task can be deleted: it should be removed and is on no node. */
export function isRemovable(view: Pick<ServiceView, "node">, task: Task): boolean {
  if (task.desiredState !== TaskState.REMOVE) return false;
  return hasEnded(task) || !wasAssigned(task) || view.node(task.nodeId) === undefined;
}

function wasAssigned(task: Task): boolean {
  return stateOf(task) >= TaskState.ASSIGNED;
}

/** The number of tasks to keep for a slot, including the running one; undefined for all. */
function historyLimit(service: Service, cluster: Cluster): number | undefined {
  const attempts = service.spec?.task?.restart?.maxAttempts ?? 0n;
  const kept = Number(cluster.spec?.orchestration?.taskHistoryRetentionLimit ?? swarmDefaults.taskHistory);
  const limit = attempts > 0n ? Number(attempts) + 1 : kept;
  if (limit < 0) return undefined;
  return Math.max(limit, 1);
}
