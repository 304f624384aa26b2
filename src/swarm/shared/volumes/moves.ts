// Reads a manager's records of volume moves. manager/volumes/moves/ writes them.
import { create } from "@bufbuild/protobuf";
import type { Task, WeftVolumeMove } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { VolumeMove_Phase as Phase, type VolumeMove, VolumeMoveSchema } from "../../../lib/wire/gen/volumes_pb.ts";
import type { View } from "../state/objects.ts";
import { isKeptOn, volumeUsesOf } from "./locations.ts";

export type Move = VolumeMove & Pick<WeftVolumeMove, "id" | "meta">;

export function toMove({ id, meta, spec = create(VolumeMoveSchema) }: WeftVolumeMove): Move {
  return { ...spec, id, meta };
}

/** All moves, or those of one volume. The oldest comes first. */
export function movesOf(view: View, name?: string): readonly Move[] {
  return view
    .list("move")
    .filter(({ spec }) => name === undefined || spec?.volumes.includes(name))
    .map(toMove)
    .sort((a, b) => a.number - b.number);
}

/** Whether it is still open which node will have the data. */
export function isUndecided({ phase }: VolumeMove): boolean {
  return phase === Phase.COPYING || phase === Phase.STOPPED;
}

export function hasFailed({ phase }: VolumeMove): boolean {
  return phase === Phase.ABORTING || phase === Phase.FAILED;
}

/** The node whose copy is yet to be set aside or deleted, after the move was decided. */
export function nodeToCleanUp({ phase, sourceId, targetId }: VolumeMove): string | undefined {
  if (phase === Phase.SWITCHED) return sourceId;
  return phase === Phase.ABORTING ? targetId : undefined;
}

/** The tasks that have these volumes on the node, whether or not they have ended. */
export function tasksUsing(
  view: View,
  { nodeId, volumes }: { readonly nodeId: string; readonly volumes: readonly string[] },
): readonly Task[] {
  return view
    .tasksOf("node", nodeId)
    .filter((task) =>
      volumeUsesOf(view, task).some(
        ({ name, binding }) => volumes.includes(name) && binding.location?.nodeId === nodeId,
      ),
    );
}

export function isDrainedNode(view: Pick<View, "get">, nodeId: string): boolean {
  return view.get("node", nodeId)?.spec?.availability === NodeSpec_Availability.DRAIN;
}

/** Whether the task may run on this node although it is drained, because it leaves only with its volumes. */
export function staysWithVolumes(view: View, task: Task, nodeId: string): boolean {
  const uses = volumeUsesOf(view, task);
  return (
    uses.every(({ binding }) => (binding.location?.nodeId ?? nodeId) === nodeId) &&
    uses.some((use) => isKeptOn(view, use, nodeId))
  );
}
