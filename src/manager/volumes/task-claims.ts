import { equals } from "@bufbuild/protobuf";
import type { Draft, View } from "../../swarm/state/objects.ts";
import { claimOn } from "../../swarm/volumes/claims.ts";
import { type VolumeUse, volumeUsesOf } from "../../swarm/volumes/locations.ts";
import { isCurrent } from "../../swarm/volumes/status.ts";
import { type Task, TaskSchema } from "../../wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../wire/gen/swarm_types_pb.ts";
import { VolumeClaim_Accepts } from "../../wire/gen/volumes_pb.ts";

/**
 * Gives an assigned task the current claims of its kept volumes, or stops it if one of them has gone to another node
 * or is being restored. A task that was displaced before its service got the label has no claim, and runs on.
 */
export function updateClaims(draft: Draft, task: Task): void {
  if (!isCurrent(task)) return;
  const next = withClaims(draft, task);
  if (!equals(TaskSchema, task, next)) draft.put("task", next);
}

function withClaims(view: View, task: Task): Task {
  const uses = volumeUsesOf(view, task).filter(({ isKept }) => isKept);
  if (uses.length === 0 && task.weftVolumes.length === 0) return task;
  const isHere = ({ binding }: VolumeUse) => binding.location?.nodeId === task.nodeId;
  const isSuperseded = uses.some((use) => !isHere(use) && task.weftVolumes.some(({ name }) => name === use.name));
  const weftVolumes = uses.filter(isHere).map((use) => claimOn(use, task.nodeId));
  const isReplaced = weftVolumes.some(({ accepts }) => accepts === VolumeClaim_Accepts.RESTORED);
  return isSuperseded || isReplaced ? { ...task, desiredState: TaskState.SHUTDOWN } : { ...task, weftVolumes };
}
