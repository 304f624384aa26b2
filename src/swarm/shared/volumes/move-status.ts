// Describes volume moves for users.

import { oldCopyName, parseCopyName } from "../../../core/engine/mod.ts";
import { withSignal } from "../../../lib/base/async.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { WeftVolumeMove } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { VolumeMove_Phase as Phase } from "../../../lib/wire/gen/volumes_pb.ts";
import type { ObjectStore, View } from "../state/objects.ts";
import { nodeNameOf, type VolumeUse, volumeRecordOf } from "./locations.ts";
import type { LeftoverCopy, VolumeMoveStatus } from "./model.ts";
import { hasFailed, isDrainedNode, isUndecided, type Move, movesOf, toMove } from "./moves.ts";

/** The last move that has brought a service's data to its node, or tries to take it away. */
export function lastMoveOf(view: View, { name, binding }: VolumeUse): Move | undefined {
  const nodeId = binding.location?.nodeId;
  const move = movesOf(view, name).findLast(
    (one) => (isUndecided(one) || hasFailed(one) ? one.sourceId : one.targetId) === nodeId,
  );
  const isObsolete = move?.drain !== undefined && hasFailed(move) && !isDrainedNode(view, move.sourceId);
  return isObsolete ? undefined : move;
}

export function moveStatusOf(view: View, move: Move): VolumeMoveStatus {
  const phase = phaseOf(move);
  const isSetAside = move.phase === Phase.DONE && view.get("node", move.sourceId) !== undefined;
  return {
    volumes: move.volumes,
    from: nodeNameOf(view, move.sourceId),
    to: move.targetId === "" ? null : nodeNameOf(view, move.targetId),
    phase,
    isDrain: move.drain !== undefined,
    error: move.error,
    oldCopies: isSetAside ? move.volumes.map((name) => oldCopyName(name, move.id)) : [],
  };
}

function phaseOf(move: Move): VolumeMoveStatus["phase"] {
  if (hasFailed(move)) return "failed";
  if (move.phase === Phase.COPYING) return "copying";
  return move.phase === Phase.STOPPED ? "stopped" : "moved";
}

/** The old, partial and restored copies that nodes have reported, by the name of their volume. */
export function leftoverCopiesOf(view: View): ReadonlyMap<string, readonly LeftoverCopy[]> {
  const found = new Map<string, LeftoverCopy[]>();
  for (const { id: name, spec } of view.list("volume")) {
    const parsed = parseCopyName(name);
    if (parsed === undefined || spec === undefined) continue;
    const { original, ...kind } = parsed;
    // Its node is about to give it the volume's name.
    if (volumeRecordOf(view, original).bindings.some(({ claim }) => claim?.setAsideAs === name)) continue;
    const copies = found.getOrInsert(original, []);
    for (const { nodeId, setAsideFrom } of spec.copies) {
      if (setAsideFrom === "") copies.push({ name, node: nodeNameOf(view, nodeId), nodeId, ...kind });
    }
  }
  return found;
}

/** Describes a volume's last move, unless it has succeeded. */
export function moveNoteOf(view: View, use: VolumeUse): string | undefined {
  const move = lastMoveOf(view, use);
  if (move === undefined) return undefined;
  const { to, phase, error } = moveStatusOf(view, move);
  if (phase === "moved") return undefined;
  if (phase !== "failed") return `volume "${use.name}" is moving to node ${to}`;
  return `cannot move volume "${use.name}"${to === null ? "" : ` to node ${to}`}: ${error}`;
}

/** With `wait`, resolves when the move has failed or is done, or when its old copy cannot be set aside yet. */
export async function findMove(
  objects: ObjectStore,
  { id, wait }: { readonly id: string; readonly wait: boolean },
  signal: AbortSignal,
): Promise<VolumeMoveStatus> {
  const ended = Promise.withResolvers<Move>();
  const check = (object: WeftVolumeMove | undefined) => {
    const move = object && toMove(object);
    if (move === undefined) ended.reject(new EngineError("not-found", "the move has ended: see weft volume ls"));
    else if (!wait || move.phase === Phase.DONE || move.error !== "") ended.resolve(move);
  };
  using _listener = objects.changes.listen((changes) => {
    for (const change of changes) if (change.kind === "move" && change.id === id) check(change.after);
  });
  check(objects.get("move", id));
  return moveStatusOf(objects, await withSignal(ended.promise, signal));
}
