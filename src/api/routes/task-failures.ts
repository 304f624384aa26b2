import { timestampMs } from "@bufbuild/protobuf/wkt";
import { hasOutsideCause, recentMinutes } from "../../problems/mod.ts";
import { slotName } from "../../swarm/mod.ts";
import type { Task } from "../../wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../wire/gen/swarm_types_pb.ts";

/** Returns a function that counts a task's predecessors with the same spec that have failed recently. Pure. */
export function failureCounter(all: readonly Task[], nowMs: number): (task: Task) => number {
  const keyOf = (task: Task) => `${task.serviceId} ${slotName(task)} ${task.specVersion?.index ?? 0}`;
  const failed = all.filter(({ status }) => {
    const time = status?.appliedAt ?? status?.timestamp;
    if (status?.state !== TaskState.FAILED || time === undefined || hasOutsideCause(status.message)) return false;
    return nowMs - timestampMs(time) < recentMinutes * 60_000;
  });
  const bySlot = Map.groupBy(failed, keyOf);
  return (task) => bySlot.get(keyOf(task))?.length ?? 0;
}
