// Describes the volumes of services for users.

import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { VolumeCopy } from "../../../lib/wire/gen/volumes_pb.ts";
import type { View } from "../state/objects.ts";
import { isLive, stateOf } from "../state/tasks.ts";
import { backupVolumesOf } from "./backups.ts";
import { dataProblemOf, hasIdentityOf } from "./claims.ts";
import { orphanedVolumesOf } from "./inventory.ts";
import {
  allVolumeUsesOf,
  bindingsAt,
  hostnameIn,
  needsBoundCopy,
  type SetAsideCopy,
  setAsideCopiesOf,
  tiesTask,
  unavailabilityOf,
  type VolumeUse,
  volumeUsesOf,
} from "./locations.ts";
import type { VolumeStatus } from "./model.ts";
import { lastMoveOf, leftoverCopiesOf, moveNoteOf, moveStatusOf } from "./move-status.ts";
import { isDrainedNode, isUndecided, movesOf, nodeToCleanUp } from "./moves.ts";

/** Whether the task runs or is about to. */
export function isCurrent(task: Task): boolean {
  return task.desiredState <= TaskState.COMPLETE && isLive(task);
}

/** Adds to the task's error text, which `docker service ps` shows, why it still runs on a drained node. */
export function withVolumeWarnings(view: View, task: Task): Task {
  if (task.status === undefined || task.desiredState > TaskState.COMPLETE) return task;
  const warnings = volumeUsesOf(view, task).flatMap((use) => drainNoteOf(view, use, task) ?? []);
  if (warnings.length === 0) return task;
  const err = [task.status.err, ...warnings].filter((text) => text !== "").join("; ");
  return { ...task, status: { ...task.status, err } };
}

function drainNoteOf(view: View, use: VolumeUse, task: Task): string | undefined {
  return isDrainedNode(view, task.nodeId) ? moveNoteOf(view, use) : undefined;
}

/** One entry for each volume and service that uses it or has used it, sorted by their names. */
export function volumeStatusesOf(view: View): readonly VolumeStatus[] {
  const statuses = new Map<string, VolumeStatus>();
  const setAside = setAsideCopiesOf(view);
  const leftovers = leftoverCopiesOf(view);
  const backups = new Map(backupVolumesOf(view).map(({ name, nodeId, status }) => [`${name} ${nodeId}`, status]));
  const orphaned = new Set(orphanedVolumesOf(view).map(({ source }) => source));
  const add = (use: VolumeUse, task?: Task) => {
    const supersededCopies = supersededCopiesOf(view, use, setAside.get(use.name) ?? []);
    const leftoverCopies = leftovers.get(use.name) ?? [];
    statuses.set(`${use.name} ${use.binding.service}`, {
      ...statusOf(view, use, task),
      backup: backups.get(`${use.name} ${use.binding.location?.nodeId}`) ?? null,
      ...(orphaned.has(use.name) && { isOrphaned: true }),
      supersededCopies,
      leftoverCopies,
    });
  };
  for (const { id: name, spec: record } of view.list("volume")) {
    if (record === undefined) continue;
    for (const binding of record.bindings) if (binding.location) add({ name, record, binding, role: "free" });
  }
  for (const task of view.list("task").filter(isCurrent)) {
    // A service with several replicas keeps no volume, but one of them may run with the data.
    const isShown = (use: VolumeUse) => tiesTask(use) || use.binding.location?.nodeId === task.nodeId;
    for (const use of allVolumeUsesOf(view, task).filter(isShown)) add(use, task);
  }
  return [...statuses].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, status]) => status);
}

function supersededCopiesOf(view: View, { name, record, binding }: VolumeUse, setAside: readonly SetAsideCopy[]) {
  const isSuperseded = (copy: VolumeCopy) =>
    (copy.identity && binding.claim?.identity && !hasIdentityOf(binding.claim, copy)) ||
    (binding.location !== undefined && binding.outdatedNodeIds.includes(copy.nodeId));
  const remaining = record.copies
    .filter(isSuperseded)
    .filter(({ nodeId }) => bindingsAt(record, nodeId).length === 0)
    .filter(({ nodeId }) => !movesOf(view, name).some((move) => nodeToCleanUp(move) === nodeId))
    .map(({ nodeId }) => ({ nodeId, name }));
  return [...setAside, ...remaining].map((copy) => ({ node: hostnameIn(view, record, copy.nodeId), name: copy.name }));
}

function statusOf(
  view: View,
  use: VolumeUse,
  task: Task | undefined,
): Omit<VolumeStatus, "backup" | "supersededCopies" | "leftoverCopies"> {
  const { name, record, binding } = use;
  const hostname = (id: string | undefined) => (id ? hostnameIn(view, record, id) : null);
  const others = record.copies.filter(({ nodeId }) => nodeId !== binding.location?.nodeId);
  const move = lastMoveOf(view, use);
  const known = {
    name,
    service: binding.service,
    node: hostname(binding.location?.nodeId),
    nodeId: binding.location?.nodeId ?? null,
    move: move === undefined ? null : moveStatusOf(view, move),
    taskNode: hostname(task?.nodeId),
    otherCopies: others.map(({ nodeId }) => hostnameIn(view, record, nodeId)).sort((a, b) => (a < b ? -1 : 1)),
  };
  if (task === undefined) return { ...known, state: "unused", reason: "" };
  if (stateOf(task) < TaskState.ASSIGNED) {
    const isMoving = move !== undefined && isUndecided(move);
    const nodeId = binding.location?.nodeId;
    const isAway =
      nodeId !== undefined && (unavailabilityOf(view, nodeId) ?? dataProblemOf(view, use, nodeId)) !== undefined;
    const isAwaited = needsBoundCopy(view, use) && (isAway || binding.rivalNodeIds.length > 0);
    return {
      ...known,
      state: isAwaited && !isMoving ? "waiting" : "pending",
      reason: task.status?.err ?? "",
    };
  }
  return { ...known, state: "in use", reason: "" };
}
