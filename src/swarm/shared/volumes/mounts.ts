// Which volumes of a service are kept. Only its spec decides that, whichever client has sent it.

import { create } from "@bufbuild/protobuf";
import { isMountedVolume, isVolumeName } from "../../../core/engine/mod.ts";
import { TemplateError, TemplateExpander } from "../../../lib/base/go-template/mod.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import { type Task, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { type ServiceSpec, type TaskSpec, TaskSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { type Mount, Mount_Type, UpdateConfig_UpdateOrder } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { slotScope } from "../templates/task-scope.ts";

export const volumesLabel = "weft.volumes";
/** For how many slots the name of a kept volume is tried. */
const maxCheckedSlots = 100;

/**
 * A named volume has one of these roles for a service:
 *
 * - `kept`: its data. A task starts only with the copy that the service had before.
 * - `read`: another's data. A task follows a service that keeps it, and otherwise prefers a node with a copy.
 * - `per node`: each node has its own, because several replicas use one name.
 * - `free`: nothing that Weft looks after, such as a cache, a share, or a volume of a global service.
 */
export type VolumeRole = "kept" | "read" | "per node" | "free";

/** The one rule that says which volumes are kept. */
function roleOf(mount: Mount, { spec, task }: ServiceTask): VolumeRole {
  if (!isLocal(mount, spec)) return "free";
  if (hasCopyPerNode(mount.source, { spec, task })) return "per node";
  return mount.readonly && !hasKeepLabel(spec) ? "read" : "kept";
}

function isLocal({ type, source, volumeOptions }: Mount, spec: ServiceSpec | undefined): boolean {
  const { name = "", options = {} } = volumeOptions?.driverConfig ?? {};
  if (!mayKeepVolumes(spec) || type !== Mount_Type.VOLUME || source === "") return false;
  if (name !== "" && name !== "local") return false;
  // Only the user knows whether a mounted directory or device is the same on other nodes.
  return !isMountedVolume(options) || (hasKeepLabel(spec) && /^\/[^/]/.test(options["device"] ?? ""));
}

/** False for a global service, and for one whose volumes are only caches. */
export function mayKeepVolumes(spec: ServiceSpec | undefined): boolean {
  return slotCountOf(spec) !== undefined && readLabel(spec?.annotations?.labels, volumesLabel) !== "ignore";
}

/** Whether the user wants all local volumes kept, and settings refused that stand against that. */
export function hasKeepLabel(spec: ServiceSpec | undefined): boolean {
  return readLabel(spec?.annotations?.labels, volumesLabel) === "keep" || sharesVolumes(spec);
}

/** Whether the service keeps its volumes, and several of its tasks may use one at once. */
export function sharesVolumes(spec: ServiceSpec | undefined): boolean {
  return readLabel(spec?.annotations?.labels, volumesLabel) === "share";
}

/** The task's volumes by their names after templates, except those whose names depend on its id or node. */
export function volumeRolesOf(spec: ServiceSpec | undefined, task: Task): ReadonlyMap<string, VolumeRole> {
  const roles = new Map<string, VolumeRole>();
  for (const mount of containerOf(task.spec)?.mounts ?? []) {
    const name = mount.type === Mount_Type.VOLUME ? stableName(mount.source, task) : undefined;
    if (name !== undefined && roles.get(name) !== "kept") roles.set(name, roleOf(mount, { spec, task }));
  }
  return roles;
}

const plannedRoles = new WeakMap<ServiceSpec, ReadonlyMap<string, VolumeRole>>();

/** The volumes of a service's first slots, whether or not it has had a task. */
export function plannedRolesOf(spec: ServiceSpec): ReadonlyMap<string, VolumeRole> {
  return plannedRoles.getOrInsertComputed(
    spec,
    () => new Map(exampleTasks(spec).flatMap((task) => [...volumeRolesOf(spec, task)])),
  );
}

export function keptVolumesOf(spec: ServiceSpec | undefined): readonly string[] {
  return spec === undefined ? [] : [...plannedRolesOf(spec)].flatMap(([name, role]) => (role === "kept" ? name : []));
}

export function keepsVolumes(spec: ServiceSpec | undefined): boolean {
  return keptVolumesOf(spec).length > 0;
}

/** The names of the volumes for which the task's service has a binding. */
export function boundVolumesOf(spec: ServiceSpec | undefined, task: Task): readonly string[] {
  return [...volumeRolesOf(spec, task)].flatMap(([name, role]) => (role === "kept" || role === "read" ? name : []));
}

/** The names of the bound volumes that the task may mount while another task of its service has them. */
export function sharedVolumesOf(spec: ServiceSpec | undefined, task: Task): readonly string[] {
  const roles = volumeRolesOf(spec, task);
  return localMountsOf(spec, task.spec).flatMap(({ source }) => {
    const name = stableName(source, task);
    if (name === undefined) return [];
    const mayOverlap = hasKeepLabel(spec) ? isShared(source, { spec, task }) : startsFirst(spec);
    return mayOverlap || roles.get(name) === "read" ? name : [];
  });
}

/** Whether a task must stop before its successor starts. */
export function hasOneWriter(spec: ServiceSpec | undefined): boolean {
  if (spec === undefined) return false;
  if (!hasKeepLabel(spec)) return keepsVolumes(spec) && !startsFirst(spec);
  return !sharesVolumes(spec) || hasVolumePerSlot(spec);
}

export function hasVolumePerSlot(spec: ServiceSpec | undefined): boolean {
  return spec !== undefined && localMountsOf(spec, spec.task).some(({ source }) => isOfSlot(source, exampleTask(spec)));
}

export function startsFirst(spec: ServiceSpec | undefined): boolean {
  return [spec?.update?.order, spec?.rollback?.order].includes(UpdateConfig_UpdateOrder.START_FIRST);
}

/** The sources of the task's bind mounts, except those that depend on its id or node. */
export function hostPathsOf(task: Task): readonly string[] {
  return (containerOf(task.spec)?.mounts ?? [])
    .filter(({ type }) => type === Mount_Type.BIND)
    .map(({ source }) => stableText(source, task) ?? "")
    .filter((path) => path.startsWith("/"));
}

/**
 * The names of the bound volumes of a service's first slots, whether or not it has had a task.
 * @param mounts limits the result to these of its mounts.
 */
export function plannedVolumesOf(spec: ServiceSpec, mounts = containerOf(spec.task)?.mounts ?? []): readonly string[] {
  const own = create(TaskSpecSchema, { runtime: { case: "container", value: { mounts } } });
  return exampleTasks(spec).flatMap((task) => boundVolumesOf(spec, { ...task, spec: own }));
}

export function localMountsOf(spec: ServiceSpec | undefined, task: TaskSpec | undefined): readonly Mount[] {
  return (containerOf(task)?.mounts ?? []).filter((mount) => isLocal(mount, spec));
}

export function containerOf(task: TaskSpec | undefined) {
  return task?.runtime.case === "container" ? task.runtime.value : undefined;
}

/** Undefined for global services, whose tasks never change their node. */
export function slotCountOf(spec: ServiceSpec | undefined): bigint | undefined {
  if (spec?.mode.case === "replicated") return spec.mode.value.replicas;
  return spec?.mode.case === "replicatedJob" ? spec.mode.value.totalCompletions : undefined;
}

interface ServiceTask {
  readonly spec: ServiceSpec | undefined;
  readonly task: Task;
}

/** A volume that belongs to one slot is never shared: it may be a `VOLUME` of which the user does not know. */
export function isShared(source: string, { spec, task }: ServiceTask): boolean {
  return sharesVolumes(spec) && !isOfSlot(source, task);
}

function isOfSlot(source: string, task: Task): boolean {
  return stableName(source, { ...task, slot: 1n }) !== stableName(source, { ...task, slot: 2n });
}

/** As in Docker, replicas with one name for a volume spread, unless they share it. */
function hasCopyPerNode(source: string, { spec, task }: ServiceTask): boolean {
  const count = slotCountOf(spec) ?? 0n;
  if (count <= 1n || sharesVolumes(spec)) return false;
  // With `if`, some slots may share a name and others not.
  const neighbours = [...(task.slot > 1n ? [task.slot - 1n] : []), ...(task.slot < count ? [task.slot + 1n] : [])];
  const name = stableName(source, task);
  return neighbours.some((slot) => stableName(source, { ...task, slot }) === name);
}

/** The volume's name, unless it is invalid or depends on the task's id or node. */
export function stableName(source: string, task: Task): string | undefined {
  const name = stableText(source, task);
  return name !== undefined && isVolumeName(name) ? name : undefined;
}

function stableText(template: string, task: Task): string | undefined {
  try {
    return new TemplateExpander(slotScope(task)).expand(template);
  } catch (error) {
    if (error instanceof TemplateError) return undefined;
    throw error;
  }
}

export function exampleTasks(spec: ServiceSpec): readonly Task[] {
  const length = Math.min(Math.max(Number(slotCountOf(spec) ?? 0n), 1), maxCheckedSlots);
  return Array.from({ length }, (_, at) => ({ ...exampleTask(spec), slot: BigInt(at + 1) }));
}

export function exampleTask({ task, annotations }: ServiceSpec): Task {
  return create(TaskSchema, { serviceId: "serviceid", slot: 1n, spec: task, serviceAnnotations: annotations });
}
