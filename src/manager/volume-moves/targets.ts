// Which nodes can give and take a group of volumes. The nodes themselves check rsync and free space.
import { hasCapability } from "../../swarm/capabilities.ts";
import type { View } from "../../swarm/state/objects.ts";
import { dataProblemOf } from "../../swarm/volumes/claims.ts";
import { hasCopyOn, unavailabilityOf, volumeRecordOf } from "../../swarm/volumes/locations.ts";
import { isKeptOn, movesOf, nodeToCleanUp } from "../../swarm/volumes/moves.ts";
import type { Node } from "../../wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State } from "../../wire/gen/swarm_types_pb.ts";
import { Filters } from "../scheduler/filters.ts";
import { NodeLoad, usesResources } from "../scheduler/nodes.ts";
import { Placement } from "../scheduler/place.ts";
import type { VolumeGroup } from "./group.ts";

const lacksMoves = "runs dockerd or a release of Weft that cannot move volumes";

/** Why the group cannot leave its node, as words that follow the node's name. */
export function sourceProblemOf(view: View, { nodeId, volumes }: VolumeGroup): string | undefined {
  const node = view.get("node", nodeId);
  const state = unavailabilityOf(view, nodeId);
  // After a failed move the tasks could not start again.
  if (state === "paused") return "is paused: make it active, or drain it";
  if (node?.status?.state !== NodeStatus_State.READY) return `is ${state === "drained" ? "not connected" : state}`;
  if (!hasCapability(node, "volume-moves")) return lacksMoves;
  const missing = missingDataOf(view, { nodeId, volumes });
  if (missing !== undefined) return `may not have the data: ${missing}`;
  const mounted = volumes.find((name) =>
    volumeRecordOf(view, name).copies.some((copy) => copy.nodeId === nodeId && copy.isMounted),
  );
  return mounted === undefined ? undefined : `mounts volume "${mounted}" from a directory or device of its own`;
}

/** Why one of the node's copies must not move, which would make it the newest generation. */
export function missingDataOf(view: View, { nodeId, volumes }: Omit<VolumeGroup, "tasks">): string | undefined {
  return volumes.flatMap((name) => {
    const record = volumeRecordOf(view, name);
    const bindings = record.bindings.filter(({ location }) => location?.nodeId === nodeId);
    if (bindings.length === 0) return `services use another copy of volume "${name}"`;
    const isKept = bindings.some(({ claim }) => claim?.identity) || isKeptOn(view, record, nodeId);
    return (isKept ? dataProblemOf(view, { name, record }, nodeId) : undefined) ?? [];
  })[0];
}

/** Why a node cannot take the group, as words that follow its name. */
export function targetProblemOf(view: View, group: VolumeGroup, nodeId: string): string | undefined {
  const node = view.get("node", nodeId);
  const state = unavailabilityOf(view, nodeId);
  if (node === undefined || state !== undefined) return `is ${state}`;
  if (!hasCapability(node, "volume-moves")) return lacksMoves;
  for (const name of group.volumes) {
    if (movesOf(view, name).some((move) => nodeToCleanUp(move) === nodeId)) {
      return `has not cleaned up after the last move of volume "${name}"`;
    }
    if (hasCopyOn(volumeRecordOf(view, name), nodeId)) return `has another volume "${name}": remove it there first`;
  }
  const load = loadOf(view, node);
  for (const task of group.tasks) {
    const filters = new Filters(task);
    if (!filters.fits(load)) {
      return `cannot run service ${task.serviceAnnotations?.name} (${filters.explain().replace(" on 1 node", "")})`;
    }
    load.add(task);
  }
  return undefined;
}

/** The node that the scheduler would choose among these for the group's first task. */
export function preferredTarget(view: View, { tasks: [task] }: VolumeGroup, nodes: readonly Node[]): Node | undefined {
  const loads = nodes.map((node) => loadOf(view, node));
  return (task && new Placement(task, loads).next(task)?.load.node) ?? nodes[0];
}

function loadOf(view: View, node: Node): NodeLoad {
  const load = new NodeLoad(node, view);
  for (const task of view.tasksOf("node", node.id)) if (usesResources(task)) load.add(task);
  return load;
}
