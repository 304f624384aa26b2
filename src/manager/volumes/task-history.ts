import { type Draft, madeIn, type View } from "../../swarm/state/objects.ts";
import { isLive, startFailure, stateOf } from "../../swarm/state/tasks.ts";
import { type VolumeUse, volumeUsesOf } from "../../swarm/volumes/locations.ts";
import { isCurrent } from "../../swarm/volumes/status.ts";
import type { Task } from "../../wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../wire/gen/swarm_types_pb.ts";
import type { VolumeBinding } from "../../wire/gen/volumes_pb.ts";
import { assignedTo, boundTo, failedOn, putBinding } from "./bindings.ts";

/**
 * Updates a service's bindings from its tasks, also from those that dockerd or an earlier release has assigned.
 * @returns false if the write is full and more is left.
 */
export function followTasks(draft: Draft, serviceId: string): boolean {
  const assigned = draft
    .tasksOf("service", serviceId)
    .filter((task) => task.nodeId !== "" && stateOf(task) >= TaskState.ASSIGNED && task.desiredState < TaskState.REMOVE)
    .sort((a, b) => Number(madeIn(a) - madeIn(b)));
  const volumes = new Map<string, { readonly use: VolumeUse; readonly tasks: Task[] }>();
  for (const task of assigned) {
    for (const use of volumeUsesOf(draft, task)) {
      const known = volumes.get(use.name) ?? { use, tasks: [] };
      known.tasks.push(task);
      volumes.set(use.name, known);
    }
  }
  for (const { use, tasks } of volumes.values()) {
    if (draft.isFull) return false;
    const binding = bindingAfter(draft, use, tasks);
    if (binding !== use.binding) putBinding(draft, use.name, binding);
  }
  return true;
}

/** @param tasks those with this volume, the oldest first. */
function bindingAfter(view: View, use: VolumeUse, tasks: readonly Task[]): VolumeBinding {
  const { record, binding } = use;
  const current = tasks.filter(isCurrent);
  // The service is being scaled down to one replica, and which one stays is not decided yet.
  if (new Set(current.map(({ slot }) => slot)).size > 1) return binding;
  const nodeId = binding.location?.nodeId;
  if (nodeId !== undefined && !binding.isTentative) {
    const newest = current.at(-1);
    return newest === undefined ? binding : assignedTo(view, use, newest.nodeId);
  }
  const ran = current.findLast(hasRun) ?? (record.bindings.includes(binding) ? undefined : tasks.findLast(hasRun));
  if (ran !== undefined) return boundTo(view, use, ran.nodeId);
  const first = tasks.findLast((task) => task.nodeId === nodeId);
  if (first === undefined) return binding;
  if (hasRun(first)) return boundTo(view, use, first.nodeId);
  // The node of an orphaned task has not reported what it did.
  return isLive(first) || stateOf(first) === TaskState.ORPHANED ? binding : failedOn(binding, first.nodeId);
}

/** Whether the task's program may have written to its volumes, as far as its status shows. */
function hasRun(task: Task): boolean {
  const state = stateOf(task);
  if (state < TaskState.RUNNING) return false;
  if (state <= TaskState.COMPLETE) return true;
  const container = task.status?.runtimeStatus.case === "container" ? task.status.runtimeStatus.value : undefined;
  if (container === undefined || container.containerId === "") return false;
  // A running task is rejected when its node stops meeting the constraints.
  return state === TaskState.REJECTED ? container.pid > 0 : task.status?.err.startsWith(startFailure) !== true;
}
