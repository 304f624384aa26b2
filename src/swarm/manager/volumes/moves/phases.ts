// The phases of a volume move. Each arrow is one write.
//
//   COPYING ----> STOPPED ----> SWITCHED ----> DONE
//      |             |
//      +-------------+--------> ABORTING ----> FAILED
//
// COPYING   The tasks run on the source, and the target copies into a staging directory. A new leader goes on.
// STOPPED   The tasks are stopped, each after those that need it, and the scheduler holds their successors. When all
//           have ended, the target copies the rest, checks it, and makes it a volume. A new leader aborts.
// SWITCHED  The write that enters this phase binds the services to the target. The source sets its copy aside.
// ABORTING  The bindings have never changed, so the tasks start on the source. The target deletes its partial copy
//           if the source confirms that it has the volume, and otherwise keeps it under another name.
//
// Tasks start only where their binding is. So one copy is in use at any time, and a node changes its copy only after
// the stored phase has ruled out that this one is used.
import { create } from "@bufbuild/protobuf";
import { EngineError } from "../../../../lib/base/errors.ts";
import { newSwarmId } from "../../../../lib/base/ids.ts";
import type { Random } from "../../../../lib/base/random.ts";
import { WeftVolumeMoveSchema } from "../../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../../lib/wire/gen/swarm_types_pb.ts";
import { VolumeMove_Phase as Phase, type VolumeMove, VolumeMoveSchema } from "../../../../lib/wire/gen/volumes_pb.ts";
import type { Draft, View } from "../../../shared/state/objects.ts";
import { claimOn } from "../../../shared/volumes/claims.ts";
import { nodeNameOf, unavailabilityOf, volumeRecordOf } from "../../../shared/volumes/locations.ts";
import type { VolumeRebinding } from "../../../shared/volumes/model.ts";
import { isUndecided, type Move, movesOf, nodeToCleanUp, tasksUsing, toMove } from "../../../shared/volumes/moves.ts";
import { isCurrent } from "../../../shared/volumes/status.ts";
import { bindServices, nextClaim } from "../bindings.ts";
import { groupOf, nextTask, type VolumeGroup } from "./group.ts";
import { firstToStop } from "./stop-order.ts";
import { missingDataOf, sourceProblemOf, targetProblemOf } from "./targets.ts";

/**
 * Begins a move for a user. Naming the node that has the data cancels a move, and naming the target again joins it.
 * @returns the move's id; empty if the volume is on that node and stays there. @throws {EngineError}
 */
export function requestMove(draft: Draft, request: VolumeRebinding, id: string): string {
  const { name, nodeId } = request;
  const sourceId = dataNodeOf(draft, request);
  const group = groupOf(draft, name, sourceId);
  const refuse = (reason: string) => new EngineError("conflict", `cannot move volume "${name}": ${reason}`);
  const running = group.volumes.flatMap((volume) => movesOf(draft, volume)).find(isUndecided);
  if (running?.sourceId === sourceId && running.targetId === nodeId) return running.id;
  if (nodeId === sourceId) {
    if (running?.sourceId === sourceId) abortMove(draft, running.id, { error: "it was cancelled", isFinal: true });
    return "";
  }
  if (running !== undefined) throw refuse(`it is moving to node ${nodeNameOf(draft, running.targetId)}`);
  for (const [node, problem] of [
    [sourceId, sourceProblemOf(draft, group)],
    [nodeId, targetProblemOf(draft, group, nodeId)],
  ] as const) {
    if (problem !== undefined) throw refuse(`node ${nodeNameOf(draft, node)} ${problem}`);
  }
  addMove(draft, group, { id, targetId: nodeId });
  return id;
}

function dataNodeOf(view: View, { name, service }: VolumeRebinding): string {
  const bindings = volumeRecordOf(view, name).bindings.filter((one) => service === "" || one.service === service);
  const [nodeId, other] = new Set(bindings.flatMap(({ location }) => location?.nodeId ?? []));
  if (nodeId === undefined) {
    const subject = service === "" ? "no service has" : `service ${service} has no`;
    throw new EngineError("not-found", `${subject} data in volume ${JSON.stringify(name)}: see weft volume ls`);
  }
  if (other === undefined) return nodeId;
  throw new EngineError("conflict", `services have volume "${name}" on different nodes: name one with --service`);
}

/** Stores a new move, which replaces the finished ones of its volumes. */
export function addMove(
  draft: Draft,
  { nodeId: sourceId, volumes }: VolumeGroup,
  { id, ...fields }: Pick<Move, "id" | "targetId"> & Partial<Pick<Move, "phase" | "error" | "drain">>,
): void {
  const all = movesOf(draft);
  for (const old of all) {
    const isFinished = !isUndecided(old) && nodeToCleanUp(old) === undefined;
    const isRelated = old.sourceId === sourceId || old.targetId === sourceId;
    if (isFinished && isRelated && old.volumes.some((name) => volumes.includes(name))) draft.delete("move", old.id);
  }
  const number = (all.at(-1)?.number ?? 0) + 1;
  const spec = { ...create(VolumeMoveSchema, { volumes: [...volumes], sourceId, number }), ...fields };
  draft.put("move", create(WeftVolumeMoveSchema, { id, spec }));
}

/** COPYING to STOPPED. */
export function stopTasks(draft: Draft, id: string, random: Random): void {
  const move = moveIn(draft, id, Phase.COPYING);
  const group = checkGroup(draft, move);
  const problem = targetProblemOf(draft, group, move.targetId);
  if (problem !== undefined)
    throw new EngineError("unavailable", `node ${nodeNameOf(draft, move.targetId)} ${problem}`);
  update(draft, id, { phase: Phase.STOPPED });
  stopNextTasks(draft, id, random);
}

/** Within STOPPED. The successors are made here, so that no restart policy delays or forbids them. */
export function stopNextTasks(draft: Draft, id: string, random: Random): void {
  const { sourceId: nodeId, volumes } = moveIn(draft, id, Phase.STOPPED);
  for (const task of firstToStop(draft, tasksUsing(draft, { nodeId, volumes }).filter(isCurrent))) {
    draft.put("task", { ...task, desiredState: TaskState.SHUTDOWN });
    const service = draft.get("service", task.serviceId);
    const isFollowed = draft.tasksOf("service", task.serviceId).some((one) => one.slot === task.slot && isCurrent(one));
    const next = service && nextTask(draft, service, { id: newSwarmId(random), slot: task.slot, nowMs: draft.nowMs });
    if (next !== undefined && !isFollowed) draft.put("task", next);
  }
}

/** STOPPED to SWITCHED. */
export function switchBindings(draft: Draft, id: string): void {
  const move = moveIn(draft, id, Phase.STOPPED);
  checkGroup(draft, move);
  const state = unavailabilityOf(draft, move.targetId);
  if (state !== undefined) throw new EngineError("unavailable", `node ${nodeNameOf(draft, move.targetId)} is ${state}`);
  for (const name of move.volumes) {
    const record = volumeRecordOf(draft, name);
    const services = record.bindings.flatMap(({ service, location }) =>
      location?.nodeId === move.sourceId ? service : [],
    );
    const { identity } = claimOn({ name, record }, move.sourceId);
    const claim = nextClaim(draft, record, identity?.id);
    bindServices(draft, name, { services, nodeId: move.targetId, claim });
  }
  update(draft, id, { phase: Phase.SWITCHED });
}

/** To ABORTING, unless the move is decided. @param isFinal keeps a drain from trying again. */
export function abortMove(draft: Draft, id: string, { error, isFinal = false }: Abort): void {
  const move = draft.get("move", id)?.spec;
  if (move === undefined || !isUndecided(move)) return;
  update(draft, id, { phase: Phase.ABORTING, error, drain: move.drain && { ...move.drain, isGivenUp: isFinal } });
}

interface Abort {
  readonly error: string;
  readonly isFinal?: boolean;
}

/** To DONE or FAILED. */
export function finishMove(draft: Draft, id: string): void {
  const phase = draft.get("move", id)?.spec?.phase;
  if (phase === Phase.SWITCHED) update(draft, id, { phase: Phase.DONE, error: "" });
  else if (phase === Phase.ABORTING) update(draft, id, { phase: Phase.FAILED });
}

export function noteCleanUpError(draft: Draft, id: string, error: string): void {
  const move = draft.get("move", id)?.spec;
  if (move?.phase === Phase.SWITCHED && move.error !== error) update(draft, id, { error });
}

/** The source must still have the data. A task that got a further volume there meanwhile could run on neither node. */
function checkGroup(view: View, { volumes, sourceId }: Move): VolumeGroup {
  const problem = missingDataOf(view, { nodeId: sourceId, volumes });
  if (problem !== undefined) throw new EngineError("conflict", problem);
  const groups = volumes.map((name) => groupOf(view, name, sourceId));
  const [group] = groups;
  if (group !== undefined && groups.every((one) => one.volumes.join() === volumes.join())) return group;
  throw new EngineError("unavailable", "the volumes of its services have changed meanwhile");
}

function moveIn(view: View, id: string, phase: Phase): Move {
  const object = view.get("move", id);
  if (object?.spec?.phase !== phase) throw new EngineError("conflict", "the move was aborted");
  return toMove(object);
}

function update(draft: Draft, id: string, change: Partial<VolumeMove>): void {
  const object = draft.get("move", id);
  if (object?.spec !== undefined) draft.put("move", { ...object, spec: { ...object.spec, ...change } });
}
