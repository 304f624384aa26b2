import { isDeepStrictEqual } from "node:util";
import { getOwn } from "../../lib/base/records.ts";
import type { Node, Service, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability } from "../../lib/wire/gen/swarm_specs_pb.ts";
import { NodeRole, NodeStatus_State, TaskState, UpdateStatus_UpdateState } from "../../lib/wire/gen/swarm_types_pb.ts";
import type { Features, StoredBatch } from "./feature.ts";
import type { ObjectChange } from "./state/objects.ts";
import type { SwarmChange } from "./swarm.ts";

type Attributes = Readonly<Record<string, string>>;

/**
 * The event for `docker events` from a stored change. There is one for each write of an object, with old and new
 * values, but none for the cluster, resources, volumes and their moves. Pure.
 */
export function swarmChangeOf(change: ObjectChange, stored: StoredBatch, features: Features): SwarmChange | undefined {
  const { kind, id, before, after } = change;
  if (kind === "cluster" || kind === "resource" || kind === "volume" || kind === "move") return undefined;
  if ((after ?? before) === undefined || onlyRemembersVersion(change) || onlyNotesAddresses(change)) return undefined;
  const action = before === undefined ? "create" : after === undefined ? "remove" : "update";
  const attributes = { ...differences(change) };
  for (const feature of features) Object.assign(attributes, feature.eventAttributes?.(change, stored));
  return { kind, action, id, name: nameOf(change), attributes };
}

/** Clients would take the event for an update. */
function onlyRemembersVersion(change: ObjectChange): boolean {
  if (change.kind !== "service" || change.before === undefined || change.after === undefined) return false;
  const { before, after } = change;
  const shown = ["spec", "endpoint", "updateStatus", "weftBlueGreen"] as const;
  const hasLearnt = before.weftWorked !== after.weftWorked || before.weftFormerRoutePort !== after.weftFormerRoutePort;
  return hasLearnt && shown.every((field) => before[field] === after[field]);
}

/** A node reports them whenever a container on an overlay stops. */
function onlyNotesAddresses(change: ObjectChange): boolean {
  if (change.kind !== "node" || change.before === undefined || change.after === undefined) return false;
  const { before, after } = change;
  const shown = ["spec", "description", "status", "role", "managerStatus"] as const;
  const hasNoted = before.weftContainerAddresses !== after.weftContainerAddresses;
  return hasNoted && shown.every((field) => isDeepStrictEqual(before[field], after[field]));
}

function nameOf(change: ObjectChange): string {
  if (change.kind === "volume" || change.kind === "move") return change.id;
  if (change.kind === "task") return taskName(change.after ?? change.before);
  const object = change.after ?? change.before;
  const name = object?.spec?.annotations?.name ?? "";
  return name === "" && object !== undefined && "description" in object ? (object.description?.hostname ?? "") : name;
}

/** The task's name as `docker service ps` shows it. */
function taskName(task: Task | undefined): string {
  const { annotations, serviceAnnotations, slot = 0n, nodeId = "" } = task ?? {};
  const service = serviceAnnotations?.name ?? "";
  return service === "" ? (annotations?.name ?? "") : `${service}.${slot === 0n ? nodeId : slot}`;
}

function differences(change: ObjectChange): Attributes {
  if (change.kind === "task") return taskAttributes(change.before, change.after);
  if (change.before === undefined || change.after === undefined) return {};
  if (change.kind === "service") return serviceDifferences(change.before, change.after);
  return change.kind === "node" ? nodeDifferences(change.before, change.after) : {};
}

function serviceDifferences(before: Service, after: Service): Attributes {
  const [oldState, newState] = [updateStateOf(before), updateStateOf(after)];
  return {
    ...difference("image", imageOf(before), imageOf(after)),
    ...difference("replicas", replicasOf(before), replicasOf(after)),
    // compat: the first state has no old value, and clearing the last state for a new spec is no event.
    ...(newState === undefined || oldState !== undefined ? {} : { "updatestate.new": newState }),
    ...difference("updatestate", oldState, newState),
  };
}

function nodeDifferences(before: Node, after: Node): Attributes {
  const availabilityOf = ({ spec }: Node) => enumName(NodeSpec_Availability, spec?.availability ?? 0);
  const stateOf = ({ status }: Node) => enumName(NodeStatus_State, status?.state ?? 0);
  const roleOf = ({ role }: Node) => enumName(NodeRole, role);
  return {
    ...difference("availability", availabilityOf(before), availabilityOf(after)),
    ...difference("role", roleOf(before), roleOf(after)),
    ...difference("state", stateOf(before), stateOf(after)),
  };
}

/**
 * The attributes of a task's event. They always contain service and node, since a removed task cannot be asked for
 * them.
 */
function taskAttributes(before: Task | undefined, after: Task | undefined): Attributes {
  const { serviceId = "", nodeId = "" } = after ?? before ?? {};
  const stateOf = (task: Task | undefined) =>
    task === undefined ? undefined : enumName(TaskState, task.status?.state ?? TaskState.NEW);
  return { service: serviceId, node: nodeId, ...difference("state", stateOf(before), stateOf(after)) };
}

function difference(name: string, before: string | undefined, after: string | undefined): Attributes {
  if (before === undefined || after === undefined || before === after) return {};
  return { [`${name}.old`]: before, [`${name}.new`]: after };
}

function imageOf({ spec }: Service): string | undefined {
  return spec?.task?.runtime.case === "container" ? spec.task.runtime.value.image : undefined;
}

function replicasOf({ spec }: Service): string | undefined {
  return spec?.mode.case === "replicated" ? String(spec.mode.value.replicas) : undefined;
}

function updateStateOf({ updateStatus }: Service): string | undefined {
  return updateStatus === undefined ? undefined : enumName(UpdateStatus_UpdateState, updateStatus.state);
}

/** The name of a value in Docker's spelling, such as `rollback_started`. */
function enumName(values: Readonly<Record<string, number>>, value: number): string | undefined {
  return Object.keys(values)
    .find((name) => getOwn(values, name) === value)
    ?.toLowerCase();
}
