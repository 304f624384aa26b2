// Tells planned gaps in a service from outages, in which clients would pile up. Pure.
//
// Each of these events begins a hold, or gives it its whole time again, unless another task is known to be ready:
//
//   cause                       before the stop              after the stop                after the boot
//   an update, drain or move    its desired state changes    it has stopped
//   a reboot                    its node announces that      it has ended with its host    its successor is accepted
//
// So neither a slow stop nor a slow boot uses up the time for the start. The last event also reaches the node that has
// booted, which has forgotten its holds. A move stops its services in turn, so each stop also counts for the earlier ones.
import { alwaysResolves } from "../../../core/network/mod.ts";
import type { Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { VolumeMove_Phase } from "../../../lib/wire/gen/volumes_pb.ts";
import { reportsReadiness } from "../../shared/service-labels.ts";
import { madeIn, type ObjectChange, type View } from "../../shared/state/objects.ts";
import { isShuttingDown } from "../../shared/state/shutting-down.ts";
import { hasEndedWithHost, isGivenUp, isLive, stateOf } from "../../shared/state/tasks.ts";
import { movesOf, tasksUsing } from "../../shared/volumes/moves.ts";
import { isCurrent } from "../../shared/volumes/status.ts";

/** The services whose clients are to wait from this write on. */
export function servicesWithGap(view: View, written: ObjectChange): readonly Service[] {
  const ids = new Set(interruptedTasks(view, written).map(({ serviceId }) => serviceId));
  return [...ids].flatMap((id) => view.get("service", id) ?? []).filter((service) => hasGap(view, service));
}

function interruptedTasks(view: View, written: ObjectChange): readonly Task[] {
  if (written.kind === "node") {
    const isAnnounced = isShuttingDown(written.after) && !isShuttingDown(written.before);
    return isAnnounced ? view.tasksOf("node", written.id).filter(hasProcess) : [];
  }
  if (written.kind !== "task") return [];

  const { before, after } = written;
  if (before === undefined || after === undefined) return [];
  if (hasProcess(before) && isBeingReplaced(view, after)) return [after, ...stoppedWith(view, after)];
  if (hasProcess(before)) return hasEndedWithHost(after) ? [after] : [];

  const isAccepted = stateOf(before) <= TaskState.ASSIGNED && stateOf(after) > TaskState.ASSIGNED && isLive(after);
  return isAccepted && followsReboot(view, after) ? [after] : [];
}

function isBeingReplaced(view: View, task: Task): boolean {
  if (task.desiredState !== TaskState.SHUTDOWN || isGivenUp(view, task)) return false;
  return hasProcess(task) || stateOf(task) === TaskState.SHUTDOWN;
}

/** If a move stops this task, the tasks of all services that it has stopped so far. */
function stoppedWith(view: View, { id, nodeId }: Task): readonly Task[] {
  const moves = movesOf(view).filter(
    ({ phase, sourceId }) => phase === VolumeMove_Phase.STOPPED && sourceId === nodeId,
  );
  const groups = moves.map(({ volumes }) => tasksUsing(view, { nodeId, volumes }));
  const tasks = groups.find((group) => group.some((task) => task.id === id)) ?? [];
  const running = new Set(tasks.filter(isCurrent).map(({ serviceId }) => serviceId));
  return tasks.filter(({ serviceId }) => !running.has(serviceId));
}

/** Whether the task before this one in its slot and on its node has ended with that host. */
function followsReboot(view: View, task: Task): boolean {
  const earlier = view
    .tasksOf("node", task.nodeId)
    .filter((other) => other.serviceId === task.serviceId && other.slot === task.slot && madeIn(other) < madeIn(task));
  const previous = earlier.toSorted((a, b) => Number(madeIn(a) - madeIn(b))).at(-1);
  return previous !== undefined && hasEndedWithHost(previous);
}

function hasGap(view: View, { id, spec }: Service): boolean {
  if (!alwaysResolves(spec?.annotations?.labels)) return false;

  const wanted = view.tasksOf("service", id).filter(({ desiredState }) => desiredState <= TaskState.RUNNING);
  const goesOnServing = (task: Task) =>
    task.desiredState === TaskState.RUNNING &&
    stateOf(task) === TaskState.RUNNING &&
    !isShuttingDown(view.get("node", task.nodeId));
  const isServed = reportsReadiness(spec) && wanted.some(goesOnServing);
  return wanted.length > 0 && !isServed;
}

function hasProcess(task: Task): boolean {
  return stateOf(task) === TaskState.STARTING || stateOf(task) === TaskState.RUNNING;
}
