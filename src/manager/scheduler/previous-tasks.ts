import { shell } from "../../base/foreign-text.ts";
import { needsConfirmedEnd } from "../../swarm/at-most-one.ts";
import type { View } from "../../swarm/state/objects.ts";
import { nodeNameOf, unavailabilityOf } from "../../swarm/volumes/locations.ts";
import type { Task } from "../../wire/gen/swarm_objects_pb.ts";
import { usesResources } from "./nodes.ts";

/** Why a task with `weft.at-most-one` must wait: another one may still run, also one of a removed service of its name. */
export function previousTaskReason(view: View, task: Task): string | undefined {
  if (!needsConfirmedEnd(view, task)) return undefined;
  const previous = view
    .list("task")
    .find((other) => usesResources(other) && other.serviceAnnotations?.name === task.serviceAnnotations?.name);
  if (previous === undefined) return undefined;
  const node = nodeNameOf(view, previous.nodeId);
  if (unavailabilityOf(view, previous.nodeId) !== "down") return `waiting for the previous task on node ${node} to end`;
  return `the previous task may still run on node ${node}, which is down; bring it back, or power it off and run: ${shell`docker node rm ${previous.nodeId}`}`;
}
