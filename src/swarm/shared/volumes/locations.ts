// Reads from a manager's records where the data of a service is. manager/volumes/ writes them.

import { create } from "@bufbuild/protobuf";
import type { Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability, type ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { NodeStatus_State } from "../../../lib/wire/gen/swarm_types_pb.ts";
import {
  type VolumeBinding,
  VolumeBindingSchema,
  type VolumeCopy,
  type VolumeRecord,
  VolumeRecordSchema,
} from "../../../lib/wire/gen/volumes_pb.ts";
import { nameOfNode } from "../node-name.ts";
import { servicesByEffectiveName } from "../state/indexes.ts";
import type { View } from "../state/objects.ts";
import { effectiveNameOf } from "../state/one-off.ts";
import { isShuttingDown } from "../state/shutting-down.ts";
import { hasKeepLabel, mayKeepVolumes, plannedRolesOf, type VolumeRole, volumeRolesOf } from "./mounts.ts";

type Records = Pick<View, "get">;

/** The most named volumes that a node reports. Managers know further ones by the tasks that use them. */
export const maxReportedVolumes = 10_000;

/** A volume as one service uses it. */
export interface VolumeUse {
  readonly name: string;
  readonly record: VolumeRecord;
  /** Empty, and not in the record, if the service has not used the volume yet. */
  readonly binding: VolumeBinding;
  readonly role: VolumeRole;
}

export function volumeRecordOf(view: Records, name: string): VolumeRecord {
  return view.get("volume", name)?.spec ?? create(VolumeRecordSchema);
}

export function bindingOf({ bindings }: VolumeRecord, service: string): VolumeBinding {
  return bindings.find((one) => one.service === service) ?? create(VolumeBindingSchema, { service });
}

export type NamedRecord = Pick<VolumeUse, "name" | "record">;

/** All volumes of a task whose names are the same on each node. */
export function allVolumeUsesOf(view: Records, task: Task): readonly VolumeUse[] {
  const spec = view.get("service", task.serviceId)?.spec;
  return Array.from(volumeRolesOf(spec, task), ([name, role]) => {
    const record = volumeRecordOf(view, name);
    const binding = bindingOf(record, effectiveNameOf(spec?.annotations));
    return { name, record, binding, role: isMountedByNodes(spec, record) ? "free" : role };
  });
}

/** The volumes that tie a task to a node. */
export function volumeUsesOf(view: Records, task: Task): readonly VolumeUse[] {
  return allVolumeUsesOf(view, task).filter(tiesTask);
}

export function tiesTask({ role }: VolumeUse): boolean {
  return role === "kept" || role === "read";
}

/** An external volume on a share has its driver options on the nodes, and none in the service. */
function isMountedByNodes(spec: ServiceSpec | undefined, { copies }: VolumeRecord): boolean {
  return !hasKeepLabel(spec) && copies.length > 1 && copies.every(({ isMounted }) => isMounted);
}

/**
 * Whether a service that is bound to the volume keeps it. It goes on keeping one that it has stopped mounting, because
 * a rollback or more replicas bring that back.
 */
export function keepsVolume(spec: ServiceSpec | undefined, { name, record }: NamedRecord): boolean {
  if (spec === undefined || !mayKeepVolumes(spec) || isMountedByNodes(spec, record)) return false;
  return (plannedRolesOf(spec).get(name) ?? "kept") === "kept";
}

/** Whether a service keeps the volume, and certainly has its data in this node's copy. */
export function isKeptOn(view: View, volume: NamedRecord, nodeId: string): boolean {
  const decided = bindingsAt(volume.record, nodeId).filter(({ rivalNodeIds }) => rivalNodeIds.length === 0);
  return [...servicesOf(view, decided).values()].some(({ spec }) => keepsVolume(spec, volume));
}

/** Whether a task must have the copy that its binding names. A reader must if another service keeps that copy. */
export function needsBoundCopy(view: View, use: VolumeUse): boolean {
  return use.role === "kept" || (use.role === "read" && isKeptOn(view, use, use.binding.location?.nodeId ?? ""));
}

export function isWithData(view: Records, task: Task): boolean {
  return volumeUsesOf(view, task).some(
    ({ role, binding }) => role === "kept" && binding.location?.nodeId === task.nodeId,
  );
}

export function copyOn({ copies }: VolumeRecord, nodeId: string): VolumeCopy | undefined {
  return copies.find((copy) => copy.nodeId === nodeId);
}

export function hasCopyOn(record: VolumeRecord, nodeId: string): boolean {
  return copyOn(record, nodeId) !== undefined;
}

/** The bindings whose data is certainly on this node. */
export function bindingsAt({ bindings }: VolumeRecord, nodeId: string): readonly VolumeBinding[] {
  return bindings.filter(({ location, isTentative }) => location?.nodeId === nodeId && !isTentative);
}

/** The copies that newer generations have superseded, by their former name. Each node's newest comes last. */
export function setAsideCopiesOf(view: View): ReadonlyMap<string, readonly SetAsideCopy[]> {
  const all = view
    .list("volume")
    .flatMap(({ id, spec }) => spec?.copies.flatMap((copy) => (copy.setAsideFrom ? { ...copy, name: id } : [])) ?? [])
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  return Map.groupBy(all, ({ setAsideFrom }) => setAsideFrom);
}

export type SetAsideCopy = VolumeCopy & { readonly name: string };

/** The host name of a node that the record names, also after the node was removed. */
export function hostnameIn(view: Records, { bindings }: VolumeRecord, nodeId: string): string {
  const stored = bindings.find(({ location }) => location?.nodeId === nodeId)?.location;
  return view.get("node", nodeId)?.description?.hostname || stored?.hostname || nodeId;
}

export function nodeNameOf(view: Records, nodeId: string): string {
  return nameOfNode(view.get("node", nodeId) ?? { id: nodeId });
}

/** Why a node takes no tasks, as a word that follows "is"; undefined if it takes them. */
export function unavailabilityOf(view: Records, nodeId: string): string | undefined {
  const node = view.get("node", nodeId);
  if (node === undefined) return "removed";
  if (node.status?.state === NodeStatus_State.DOWN) return "down";
  if (node.spec?.availability === NodeSpec_Availability.DRAIN) return "drained";
  if (node.spec?.availability === NodeSpec_Availability.PAUSE) return "paused";
  if (isShuttingDown(node)) return "shutting down";
  return node.status?.state === NodeStatus_State.READY ? undefined : "not connected";
}

export function isLostNode(view: Records, nodeId: string): boolean {
  const node = view.get("node", nodeId);
  return node === undefined || node.status?.state === NodeStatus_State.DOWN;
}

/** Such as `node host2, which is drained`. */
export function describeLocation(view: Records, record: VolumeRecord, nodeId: string): string {
  const state = unavailabilityOf(view, nodeId);
  return `node ${hostnameIn(view, record, nodeId)}${state === undefined ? "" : `, which is ${state}`}`;
}

/** The services of these bindings that still exist, and the one-off services that stand for them, by name. */
export function servicesOf(view: View, bindings: readonly VolumeBinding[]): ReadonlyMap<string, Service> {
  const names = new Set(bindings.map(({ service }) => service));
  const bound = [...names].flatMap((name) => view.find(servicesByEffectiveName, name));
  return new Map(bound.map((one) => [one.spec?.annotations?.name ?? "", one]));
}
