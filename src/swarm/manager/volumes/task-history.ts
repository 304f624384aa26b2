import { taskErrorReason } from "../../../lib/problems/mod.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { VolumeBinding } from "../../../lib/wire/gen/volumes_pb.ts";
import { type Draft, madeIn, type View } from "../../shared/state/objects.ts";
import { isOneOff } from "../../shared/state/one-off.ts";
import { isLive, stateOf } from "../../shared/state/tasks.ts";
import { isAnonymousName } from "../../shared/volumes/claims.ts";
import {
  allVolumeUsesOf,
  isKeptOn,
  unavailabilityOf,
  type VolumeUse,
  volumeUsesOf,
} from "../../shared/volumes/locations.ts";
import { isCurrent } from "../../shared/volumes/status.ts";
import { boundTo, failedOn, putBinding, runningOn } from "./bindings.ts";
import { hasClaim, updateClaims } from "./task-claims.ts";

/**
 * Updates a service's bindings from its tasks, also from those that dockerd or an earlier release has assigned, and then
 * the tasks' claims from the bindings.
 * @returns false if the write is full and more is left.
 */
export function followTasks(draft: Draft, serviceId: string): boolean {
  const assigned = assignedTasksOf(draft, serviceId);
  const volumes = new Map<string, { readonly use: VolumeUse; readonly tasks: Task[] }>();
  for (const task of assigned) {
    for (const use of allVolumeUsesOf(draft, task)) {
      volumes.getOrInsert(use.name, { use, tasks: [] }).tasks.push(task);
    }
  }
  for (const { use, tasks } of volumes.values()) {
    if (draft.isFull) return false;
    const binding = bindingAfter(draft, use, tasks);
    if (binding !== use.binding) putBinding(draft, use.name, binding);
  }
  for (const task of assigned) {
    if (draft.isFull) return false;
    updateClaims(draft, task);
  }
  return true;
}

/** The oldest comes first. */
export function assignedTasksOf(view: View, serviceId: string): readonly Task[] {
  return view
    .tasksOf("service", serviceId)
    .filter((task) => task.nodeId !== "" && stateOf(task) >= TaskState.ASSIGNED && task.desiredState < TaskState.REMOVE)
    .sort((a, b) => Number(madeIn(a) - madeIn(b)));
}

/**
 * Nodes report no anonymous volumes. If a kept service begins to mount one by its name, it is on the node where the
 * slot has last run.
 */
export function adoptAnonymousVolumes(draft: Draft, task: Task): void {
  for (const use of volumeUsesOf(draft, task)) {
    const isUnknown = use.record.copies.length + use.record.bindings.length === 0;
    if (use.role !== "kept" || !isUnknown || !isAnonymousName(use.name)) continue;
    const ran = draft
      .tasksOf("service", task.serviceId)
      .filter((other) => other.slot === task.slot && (hasRun(other) || stateOf(other) === TaskState.STARTING))
      .sort((a, b) => Number(madeIn(a) - madeIn(b)));
    // After a failed update with start-first, the task that runs is not the newest.
    const runs = (other: Task) =>
      stateOf(other) === TaskState.RUNNING && unavailabilityOf(draft, other.nodeId) !== "down";
    const last = ran.findLast(runs) ?? ran.at(-1);
    if (last !== undefined) putBinding(draft, use.name, boundTo(draft, use, last.nodeId));
  }
}

/** @param tasks those with this volume, the oldest first. */
function bindingAfter(draft: Draft, use: VolumeUse, tasks: readonly Task[]): VolumeBinding {
  const { record, binding } = use;
  const current = tasks.filter(isCurrent);
  const nodeId = binding.location?.nodeId;
  // A task that has lost its claim is no rival: it is stopped.
  const running = current.filter((task) => hasRun(task) && (task.nodeId === nodeId || !hasClaim(task, use.name)));
  const runningIds = running.map((task) => task.nodeId);
  if (use.role === "free" || use.role === "per node") return runningOn(draft, use, runningIds);
  if (nodeId !== undefined && !binding.isTentative) {
    if (use.role === "kept") return runningOn(draft, use, runningIds);
    const followed = runningIds.includes(nodeId) ? undefined : runningIds.find((id) => isKeptOn(draft, use, id));
    return followed === undefined ? binding : boundTo(draft, use, followed);
  }
  // The service is being scaled down to one replica, and which one stays is not decided yet.
  const isSpread = new Set(current.map(({ nodeId }) => nodeId)).size > 1;
  if (isSpread && new Set(current.map(({ slot }) => slot)).size > 1) return binding;
  const ran = current.findLast(hasRun) ?? (record.bindings.includes(binding) ? undefined : tasks.findLast(hasRun));
  if (ran !== undefined) return boundTo(draft, use, ran.nodeId);
  const first = tasks.findLast((task) => task.nodeId === nodeId);
  if (first === undefined) return binding;
  if (hasRun(first)) return boundTo(draft, use, first.nodeId);
  // The binding of a one-off task is that of its service, whose own first task may be starting there.
  if (isOneOff(first.serviceAnnotations)) return binding;
  const oneOffs = draft
    .tasksOf("node", first.nodeId)
    .filter((task) => isOneOff(task.serviceAnnotations) && sharesBinding(draft, task, use));
  const lastOfSlots = new Map(tasks.filter((task) => task.nodeId === nodeId).map((task) => [task.slot, task]));
  const starting = current.filter((task) => task.nodeId === nodeId);
  return [...lastOfSlots.values(), ...starting, ...oneOffs].some(mayWrite) ? binding : failedOn(binding, first.nodeId);
}

function sharesBinding(draft: Draft, task: Task, { name, binding }: VolumeUse): boolean {
  return volumeUsesOf(draft, task).some((use) => use.name === name && use.binding.service === binding.service);
}

/** The node of an orphaned task has not reported what it did. */
function mayWrite(task: Task): boolean {
  return isLive(task) || stateOf(task) === TaskState.ORPHANED || hasRun(task);
}

/** Whether the task's program may have written to its volumes, as far as its status shows. */
export function hasRun(task: Task): boolean {
  const state = stateOf(task);
  if (state < TaskState.RUNNING) return false;
  if (state <= TaskState.COMPLETE) return true;
  const container = task.status?.runtimeStatus.case === "container" ? task.status.runtimeStatus.value : undefined;
  if (container === undefined || container.containerId === "") return false;
  // A running task is rejected when its node stops meeting the constraints.
  if (state === TaskState.REJECTED) return container.pid > 0;
  return taskErrorReason(task.status?.err).kind !== "startFailed";
}
