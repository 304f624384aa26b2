// Decides on which ports a new task must listen before it gets connections. Pure.
import { equals } from "@bufbuild/protobuf";
import { readLabel } from "../../lib/base/labels/read.ts";
import { readyPortLabel, waitsBeyondTimeout } from "../../lib/base/ready-port.ts";
import type { Service, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskSpecSchema } from "../../lib/wire/gen/swarm_specs_pb.ts";
import { TaskState, UpdateStatus_UpdateState } from "../../lib/wire/gen/swarm_types_pb.ts";
import { hasExclusiveSlots } from "./exclusive-slots.ts";
import { hasOwnHealthCheck } from "./service-labels.ts";
import { madeIn } from "./state/objects.ts";
import { isLive, stateOf } from "./state/tasks.ts";

export const maxLearntPorts = 16;

/**
 * The ports that the service's running tasks have. None if they listen nowhere or report none, and none if a label or a
 * health check says when a task is ready.
 */
export function awaitedPortsOf({ spec, jobStatus }: Service, tasks: readonly Task[]): readonly number[] {
  const hasLabel = readLabel(spec?.annotations?.labels, readyPortLabel) !== undefined;
  if (hasLabel || hasOwnHealthCheck(spec) || jobStatus !== undefined) return [];

  const listening = tasks.filter((task) => stateOf(task) === TaskState.RUNNING && isListening(task));
  return listening.some(isServing) ? sharedPortsOf(listening).slice(0, maxLearntPorts) : [];
}

/** Whether the task listens, and is meant to go on. */
export function isServing(task: Task): boolean {
  return task.desiredState === TaskState.RUNNING && stateOf(task) === TaskState.RUNNING && isListening(task);
}

/**
 * Whether a new task with the service's spec fails its update if it listens nowhere. A task with data may be upgrading
 * its files, which a rollback would interrupt. A blue-green release has its own checks.
 * @param predecessors the other tasks of its slot.
 */
export function mustListen({ spec, jobStatus, updateStatus }: Service, predecessors: readonly Task[]): boolean {
  const labels = spec?.annotations?.labels;
  const port = readLabel(labels, readyPortLabel);
  if (port === "off" || (port !== undefined && waitsBeyondTimeout(labels))) return false;
  if (hasOwnHealthCheck(spec) || hasExclusiveSlots(spec) || jobStatus !== undefined) return false;

  const isOutdated = (task: Task) => task.spec && spec?.task && !equals(TaskSpecSchema, task.spec, spec.task);
  const outdated = predecessors.filter((task) => isLive(task) && isOutdated(task));
  if (outdated.some((task) => stateOf(task) === TaskState.RUNNING && isListening(task))) return true;

  // The next attempt is judged like the one that still waits for a port. The way back must stay open for a slow program.
  const isRollback = updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_STARTED;
  return !isRollback && outdated.some((task) => stateOf(task) < TaskState.RUNNING && task.weftMustListen);
}

/** Whether its node has found no port that others can reach. */
export function listensNowhere(task: Task): boolean {
  return task.status?.weftListening !== undefined && !isListening(task) && stateOf(task) <= TaskState.RUNNING;
}

/**
 * A port that only some replicas have, such as their leader's, says nothing about a new one. If they share none, an
 * update is changing the port, and the newest task has the present one.
 */
function sharedPortsOf(tasks: readonly Task[]): readonly number[] {
  const newest = portsOf(tasks.reduce((a, b) => (madeIn(b) > madeIn(a) ? b : a)));
  const shared = newest.filter((port) => tasks.every((task) => portsOf(task).includes(port)));
  return shared.length > 0 ? shared : newest;
}

function isListening(task: Task): boolean {
  return portsOf(task).length > 0;
}

function portsOf({ status }: Task): readonly number[] {
  return status?.weftListening?.ports ?? [];
}
