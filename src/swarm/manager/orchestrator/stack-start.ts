// Whether a service's tasks may fail for lack of another service of its stack. Pure.

import { maxLoadingMs } from "../../../lib/problems/mod.ts";
import type { Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { listeningPortsOf } from "../../shared/awaited-ports.ts";
import { stackOf } from "../../shared/service-labels.ts";
import { servicesByStack } from "../../shared/state/indexes.ts";
import type { Draft } from "../../shared/state/objects.ts";
import { hasEndedItself } from "./restarts.ts";
import { createdMs, hasEnded, isJob, isRunning, type Slot, slotsOf, stateSinceMs } from "./slots.ts";

/** A program that does not say when it is ready may be loading for so long after its task has begun to run. */
const warmUpMs = 15_000;

export function isStackStarting(view: Pick<Draft, "find" | "tasksOf" | "nowMs">, service: Service): boolean {
  const stack = stackOf(service);
  if (stack === undefined) return false;

  return view
    .find(servicesByStack, stack)
    .filter((other) => other.id !== service.id)
    .some((other) =>
      slotsOf({ tasks: view.tasksOf("service", other.id) }).some((slot) => isStarting(view, other, slot)),
    );
}

function isStarting({ nowMs }: Pick<Draft, "nowMs">, service: Service, slot: Slot): boolean {
  // Nobody knows yet whether a new service is going to listen.
  const isNew = nowMs - createdMs(service) < maxLoadingMs;
  const isOnItsWay = (task: Task) => {
    if (hasEnded(task) || nowMs - createdMs(task) >= maxLoadingMs) return false;
    const mayBeLoading = nowMs - stateSinceMs(task) < warmUpMs || (isNew && listeningPortsOf(task).length === 0);
    return !isRunning(task) || isJob({ service }) || mayBeLoading;
  };
  // Services that keep crashing would excuse each other.
  const previous = slot.tasks.at(-2);
  const isRestart = previous !== undefined && hasEndedItself(previous) && !isJob({ service });
  return !isRestart && slot.live.some(isOnItsWay);
}
