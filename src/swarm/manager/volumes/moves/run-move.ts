// Takes one move through its phases, from wherever a leader has left it.

import { copyInRounds } from "../../../../core/engine/mod.ts";
import type { Clock } from "../../../../lib/base/clock.ts";
import type { Condition } from "../../../../lib/base/condition.ts";
import { crashPoint } from "../../../../lib/base/crash-point.ts";
import { hasCode, messageOf } from "../../../../lib/base/errors.ts";
import type { Log } from "../../../../lib/base/log.ts";
import type { Random } from "../../../../lib/base/random.ts";
import { retry } from "../../../../lib/base/retry.ts";
import { VolumeMove_Phase as Phase } from "../../../../lib/wire/gen/volumes_pb.ts";
import type { ObjectStore } from "../../../shared/state/objects.ts";
import { isLostNode, volumeRecordOf } from "../../../shared/volumes/locations.ts";
import { type Move, nodeToCleanUp, tasksUsing } from "../../../shared/volumes/moves.ts";
import { isCurrent } from "../../../shared/volumes/status.ts";
import { withRegistryAuth } from "../../dispatcher/registry-auth.ts";
import { usesResources } from "../../scheduler/nodes.ts";
import { groupOf, successorsOf } from "./group.ts";
import { abortMove, finishMove, noteCleanUpError, stopNextTasks, stopTasks, switchBindings } from "./phases.ts";
import { type MoveNodes, slowStep, Transfer, volumeClient } from "./transfer.ts";

export interface MoveContext {
  readonly objects: ObjectStore;
  readonly nodes: MoveNodes;
  /** Notified after each write. */
  readonly changed: Condition;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** About a minute, in which a daemon restarts or connects to a new leader. */
const reconnects = { backoff: { firstMs: 250, maxMs: 5000 }, maxAttempts: 16 };
const cleanUpBackoff = { firstMs: 250, maxMs: 10_000 };

/** Brings a move to SWITCHED or ABORTING. */
export async function decideMove(move: Move, context: MoveContext, signal: AbortSignal): Promise<void> {
  const { objects, clock, random, log } = context;
  if (move.phase === Phase.STOPPED) {
    // Only the previous leader knew which files are up to date, and comparing all would keep the services stopped.
    await objects.write((draft) => abortMove(draft, move.id, { error: "the leader has changed or restarted" }));
    return;
  }
  let isStopped = false;
  try {
    const attempt = () => copyWhileRunning(move, context, signal);
    const transfer = await retry(attempt, { clock, ...reconnects, isRetryable: isInterruption }, signal);
    await objects.write((draft) => stopTasks(draft, move.id, random));
    isStopped = true;
    crashPoint("move.stopped");
    await stopRemainingTasks(move, context, signal);
    // A program may write its first file when it stops.
    await transfer.checkHostPaths(checkableTasksOf(move, context), signal);
    await transfer.complete(signal);
    await objects.write((draft) => switchBindings(draft, move.id));
    crashPoint("move.switched");
    log.info("volumes have moved", { volumes: move.volumes, node: move.targetId });
  } catch (error) {
    signal.throwIfAborted();
    log.warn("cannot move volumes", { volumes: move.volumes, node: move.targetId, error });
    const isFinal = isStopped && !isInterruption(error);
    await objects.write((draft) => abortMove(draft, move.id, { error: messageOf(error), isFinal }));
  }
}

/** Does all that can be done, and fail, without stopping the services. */
async function copyWhileRunning(move: Move, context: MoveContext, signal: AbortSignal): Promise<Transfer> {
  const { objects, nodes, clock } = context;
  const transfer = new Transfer(move, nodes);
  const isMoving = (taskId: string) => tasksOf(move, context).some(({ id }) => id === taskId);
  const getReady = async () => {
    const tasks = successorsOf(objects, move);
    await transfer.prepareTasks(
      tasks.map((task) => withRegistryAuth(objects, task)),
      signal,
    );
    await transfer.checkHostPaths(checkableTasksOf(move, context), signal);
    await transfer.checkUsers(isMoving, signal);
  };
  await transfer.prepare(signal);
  await getReady();
  await copyInRounds(clock, () => transfer.copyLive(signal));
  // During a long copy, a service may be updated or its image pruned.
  await getReady();
  return transfer;
}

/** Resolves when all tasks have ended. */
async function stopRemainingTasks(move: Move, context: MoveContext, signal: AbortSignal): Promise<void> {
  const { objects, changed, random } = context;
  const running = () => tasksOf(move, context).filter(usesResources);
  while (running().length > 0) {
    await changed.until(() => running().every(isCurrent), signal);
    if (running().length > 0) await objects.write((draft) => stopNextTasks(draft, move.id, random));
  }
}

/** Brings a decided move to DONE or FAILED. It waits for the node with the unused copy, until that is removed. */
export async function cleanUpMove(move: Move, context: MoveContext, signal: AbortSignal): Promise<void> {
  const { objects, nodes, clock } = context;
  const { id: moveId, sourceId } = move;
  const nodeId = nodeToCleanUp(move) ?? "";
  const client = volumeClient(nodes, nodeId);

  // After a switch the unused copy is the source's, and is set aside. After a failure it is the target's, and is deleted.
  const hasSwitched = nodeId === sourceId;

  const cleanUpNode = async () => {
    if (objects.get("node", nodeId) === undefined) return;

    for (const name of move.volumes) {
      // A manager that was restored from a backup may not know how the move really ended, so this copy may be the one
      // with the data. The nodes' reports settle that.
      await context.changed.until(() => volumeRecordOf(objects, name).unreportedNodeIds.length === 0, signal);

      // A constraint may also have sent a new service to this copy.
      const isInUse = volumeRecordOf(objects, name).bindings.some(({ location }) => location?.nodeId === nodeId);
      if (isInUse) continue;

      if (hasSwitched) await client.setVolumeAside({ moveId, name }, signal, slowStep);
      else await client.uninstallVolume({ moveId, name }, signal, slowStep);
    }

    const lostNames = hasSwitched ? [] : await lostVolumesOf(move, context, signal);
    await client.endMove({ moveId, lostNames }, signal, slowStep);
  };

  const cleanUpOrNoteError = async () => {
    try {
      await cleanUpNode();
    } catch (error) {
      signal.throwIfAborted();
      await objects.write((draft) => noteCleanUpError(draft, moveId, messageOf(error)));
      throw error;
    }
  };

  // After a failure the source has only lists of files left, which its next boot removes. So one attempt is enough.
  if (!hasSwitched) {
    const source = volumeClient(nodes, sourceId);
    await source.endMove({ moveId }, signal).catch(() => {});
  }

  await retry(cleanUpOrNoteError, { clock, backoff: cleanUpBackoff }, signal);
  await objects.write((draft) => finishMove(draft, moveId));
}

/** The volumes that the source does not confirm. The target's partial copy may be all that is left of them. */
async function lostVolumesOf(
  { sourceId, volumes }: Move,
  { objects, nodes, clock }: MoveContext,
  signal: AbortSignal,
): Promise<string[]> {
  const isLost = async (name: string) => {
    if (!isLostNode(objects, sourceId)) await volumeClient(nodes, sourceId).inspectVolume({ name }, signal);
    return isLostNode(objects, sourceId);
  };
  const options = { clock, ...reconnects, isRetryable: isInterruption };
  const lost = await Promise.all(volumes.map((name) => retry(() => isLost(name), options, signal).catch(() => true)));
  signal.throwIfAborted();
  return volumes.filter((_, index) => lost[index]);
}

function tasksOf({ sourceId, volumes }: Move, { objects }: MoveContext) {
  return tasksUsing(objects, { nodeId: sourceId, volumes });
}

/** The next tasks of the move's services, also of those without replicas. */
function checkableTasksOf({ sourceId, volumes: [name = ""] }: Move, { objects }: MoveContext) {
  return groupOf(objects, name, sourceId).tasks;
}

function isInterruption(error: unknown): boolean {
  return hasCode(error, "unavailable");
}
