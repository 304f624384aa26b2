// A host that shuts down is drained of the tasks that can run elsewhere. The others stop with it.

import type { View } from "../../swarm/state/objects.ts";
import { isShuttingDown } from "../../swarm/state/shutting-down.ts";
import { isBlocked, isLive, stateOf } from "../../swarm/state/tasks.ts";
import { volumeUsesOf } from "../../swarm/volumes/locations.ts";
import { localMountsOf } from "../../swarm/volumes/mounts.ts";
import type { Task } from "../../wire/gen/swarm_objects_pb.ts";
import { RestartPolicy_RestartCondition, TaskState } from "../../wire/gen/swarm_types_pb.ts";
import { Filters } from "../scheduler/filters.ts";
import { NodeLoad } from "../scheduler/nodes.ts";
import { isWanted, type Slot, slotsOf } from "./slots.ts";

/** Whether the task is replaced before its host shuts down. */
export function leavesAtShutdown(view: View, task: Task): boolean {
  if (!isShuttingDown(view.get("node", task.nodeId))) return false;
  const spec = view.get("service", task.serviceId)?.spec;
  if (spec?.mode.case !== "replicated") return false;
  if (task.spec?.restart?.condition === RestartPolicy_RestartCondition.NONE) return false;
  if (volumeUsesOf(view, task).length > 0 || localMountsOf(spec, task.spec).some(({ readonly }) => !readonly))
    return false;
  const filters = new Filters(task);
  return view.list("node").some((node) => filters.fits(new NodeLoad(node, view)));
}

/** Whether a host that shuts down has a reason to wait. */
export function hasMovingTasks(view: View, nodeId: string): boolean {
  const byService = Map.groupBy(view.tasksOf("node", nodeId), ({ serviceId }) => serviceId);
  return byService
    .keys()
    .some((serviceId) =>
      slotsOf({ tasks: view.tasksOf("service", serviceId) }).some((slot) =>
        slot.tasks.some((task) => task.nodeId === nodeId && isMoving(task, slot) && leavesAtShutdown(view, task)),
      ),
    );
}

function isMoving(task: Task, slot: Slot): boolean {
  const starting = slot.live.find((other) => other !== task && stateOf(other) < TaskState.RUNNING);
  const canStart = starting === undefined || !isBlocked(starting);
  if (isLive(task)) return !isWanted(task) || canStart;
  // The successor may need this host to start: it may be the only manager.
  return stateOf(task) === TaskState.SHUTDOWN && slot.tasks.at(-2) === task && starting !== undefined && canStart;
}
