import { type Task, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { VolumeClaim_Accepts } from "../../../lib/wire/gen/volumes_pb.ts";
import type { Draft, View } from "../../shared/state/objects.ts";
import { isSameMessage } from "../../shared/state/same-message.ts";
import { claimOn } from "../../shared/volumes/claims.ts";
import { needsBoundCopy, type VolumeUse, volumeUsesOf } from "../../shared/volumes/locations.ts";
import { sharedVolumesOf } from "../../shared/volumes/mounts.ts";
import { isCurrent } from "../../shared/volumes/status.ts";

/** Gives an assigned task the current claims of its kept volumes, or stops it if it has lost one. */
export function updateClaims(draft: Draft, task: Task): void {
  if (!isCurrent(task)) return;
  const next = withClaims(draft, task);
  if (!isSameMessage(TaskSchema, task, next)) draft.put("task", next);
}

/** Whether a kept volume of the task is on another node, or is being replaced by a backup. */
export function hasLostClaim(view: View, task: Task): boolean {
  return volumeUsesOf(view, task).some((use) => {
    if (!needsBoundCopy(view, use)) return false;
    if (isOn(use, task)) return claimOn(use, task.nodeId).accepts === VolumeClaim_Accepts.RESTORED;
    const isElsewhere = use.binding.location !== undefined && !use.binding.isTentative;
    return hasClaim(task, use.name) || (use.role === "kept" && isElsewhere);
  });
}

export function hasClaim({ weftVolumes }: Task, name: string): boolean {
  return weftVolumes.some((claim) => claim.name === name);
}

function withClaims(view: View, task: Task): Task {
  const uses = volumeUsesOf(view, task).filter((use) => needsBoundCopy(view, use));
  if (uses.length === 0 && task.weftVolumes.length === 0) return task;
  if (hasLostClaim(view, task)) return { ...task, desiredState: TaskState.SHUTDOWN };
  const shared = sharedVolumesOf(view.get("service", task.serviceId)?.spec, task);
  const weftVolumes = uses
    .filter((use) => isOn(use, task))
    .map((use) => ({ ...claimOn(use, task.nodeId), isShared: shared.includes(use.name) }));
  return { ...task, weftVolumes };
}

function isOn({ binding }: VolumeUse, { nodeId }: Task): boolean {
  return binding.location?.nodeId === nodeId;
}
