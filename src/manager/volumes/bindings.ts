// The states of a binding, which says where the data of one service in one volume is:
//
//   unbound --- a task is assigned ---> tentative --- it has run ---> bound <---> bound, with a fallback
//      ^                                    |                           |
//      +------- it could not start ---------+                           |
//      +------- the copy is removed, or `weft volume start-empty` ------+
//
// A volume that existed before the first task is bound at once. Once it is bound, only a user or a volume move
// (../volume-moves/phases.ts) changes its node.
import { create, equals } from "@bufbuild/protobuf";
import type { Draft, View } from "../../swarm/state/objects.ts";
import { hasCopyOn, hostnameIn, servicesOf, type VolumeUse, volumeRecordOf } from "../../swarm/volumes/locations.ts";
import { WeftVolumeSchema } from "../../wire/gen/swarm_objects_pb.ts";
import {
  type VolumeBinding,
  VolumeBinding_FallbackSchema,
  VolumeBinding_LocationSchema,
  VolumeBindingSchema,
  type VolumeRecord,
  VolumeRecordSchema,
} from "../../wire/gen/volumes_pb.ts";

type Use = Pick<VolumeUse, "record" | "binding">;

/** How many bindings of removed services a volume retains. Jobs often get a new name for each run. */
const maxRetainedBindings = 32;

export function boundTo(view: View, { record, binding }: Use, nodeId: string): VolumeBinding {
  return create(VolumeBindingSchema, { service: binding.service, location: locationOf(view, record, nodeId) });
}

/** The binding after a task was assigned to a node. */
export function assignedTo(view: View, { record, binding }: Use, nodeId: string): VolumeBinding {
  const location = locationOf(view, record, nodeId);
  if (binding.location === undefined || binding.isTentative) return { ...binding, location, isTentative: true };
  if (binding.location.nodeId === nodeId) return { ...binding, fallback: undefined };
  if (binding.fallback?.location?.nodeId === nodeId) return binding;
  const wasEmpty = !hasCopyOn(record, nodeId);
  return { ...binding, fallback: create(VolumeBinding_FallbackSchema, { location, wasEmpty }) };
}

/** The binding after a first task could not start on a node. The empty copy that it may have left attracts no task. */
export function failedOn(binding: VolumeBinding, nodeId: string): VolumeBinding {
  const failedNodeIds = [...new Set([...binding.failedNodeIds, nodeId])];
  return { ...binding, location: undefined, isTentative: false, failedNodeIds };
}

/** The binding after its data was given up. No copy that exists now takes its place. */
export function givenUp({ record, binding }: Use): VolumeBinding {
  const known = [...record.copies, binding.fallback?.location, ...record.bindings.map(({ location }) => location)];
  const outdatedNodeIds = [...new Set(known.flatMap((one) => one?.nodeId ?? []))];
  return create(VolumeBindingSchema, { service: binding.service, outdatedNodeIds });
}

/** The binding after a volume of its name was created on a node. */
export function copyCreated(binding: VolumeBinding, nodeId: string): VolumeBinding {
  return { ...binding, failedNodeIds: binding.failedNodeIds.filter((id) => id !== nodeId) };
}

/** The binding after a user has removed the volume on a node. */
export function copyRemoved(use: Use, nodeId: string): VolumeBinding {
  const binding = use.binding.location?.nodeId === nodeId ? givenUp(use) : use.binding;
  return { ...binding, outdatedNodeIds: binding.outdatedNodeIds.filter((id) => id !== nodeId) };
}

function locationOf(view: View, record: VolumeRecord, nodeId: string) {
  return create(VolumeBinding_LocationSchema, { nodeId, hostname: hostnameIn(view, record, nodeId) });
}

export function putBinding(draft: Draft, name: string, binding: VolumeBinding): void {
  const record = volumeRecordOf(draft, name);
  const index = record.bindings.findIndex(({ service }) => service === binding.service);
  const bindings = index < 0 ? [...retained(draft, record.bindings), binding] : record.bindings.with(index, binding);
  putVolumeRecord(draft, name, { ...record, bindings });
}

function retained(view: View, bindings: readonly VolumeBinding[]): readonly VolumeBinding[] {
  if (bindings.length <= maxRetainedBindings) return bindings;
  const existing = servicesOf(view, bindings);
  const dropped = new Set(bindings.filter(({ service }) => !existing.has(service)).slice(0, -maxRetainedBindings));
  return bindings.filter((binding) => !dropped.has(binding));
}

/** Stores a record if it has changed. One that names no copy and no existing service is deleted. */
export function putVolumeRecord(draft: Draft, name: string, record: VolumeRecord): void {
  const stored = draft.get("volume", name)?.spec;
  const isNeeded =
    record.copies.length > 0 ||
    record.bindings.some(({ location, outdatedNodeIds }) => location !== undefined || outdatedNodeIds.length > 0) ||
    servicesOf(draft, record.bindings).size > 0;
  if (!isNeeded) {
    if (stored !== undefined) draft.delete("volume", name);
  } else if (stored === undefined || !equals(VolumeRecordSchema, record, stored)) {
    draft.put("volume", create(WeftVolumeSchema, { id: name, spec: record }));
  }
}
