// Puts services that share volumes or host paths on one node. The scheduler places one task at a time, and does not know
// what a later service will need. Pure.

import { shell } from "../../../lib/base/foreign-text.ts";
import { hostAccessEngineLabel, isPermitted, permissionsForLabels } from "../../../lib/base/host-access.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { Finding } from "../compose/model.ts";
import type { Node, Service, Task } from "../observe/docker-api.ts";
import { findService, hostnameOf, type SwarmState } from "../observe/observe.ts";
import {
  cleanPath,
  holdsData,
  isWithin,
  type Mount,
  mountsOf,
  type ServiceSpec,
  type Stack,
  type StackService,
} from "../stack/model.ts";
import { hasPlatformFor } from "./platforms.ts";

const pinPrefix = "node.id==";

export function withPlacement(stack: Stack, swarm: SwarmState): Stack {
  const movable = stack.services.filter(({ spec }) => spec.Mode.Replicated ?? spec.Mode.ReplicatedJob);
  const services = stack.services.map((service): StackService => {
    if (!movable.includes(service) || constraintsOf(service.spec) !== undefined) return service;
    const group = groupOf(service, movable);
    const [volumeNode] = volumeNodesOf(service, swarm).values();
    if (service.isBoundToHost) {
      const deployed = findService(swarm, service.spec.Name);
      const pin = deployed && hostOf(deployed, swarm);
      const former = volumeNode === undefined ? service.formerConstraints : undefined;
      const constraints = pin === undefined ? (former ?? constraintsFor(group, swarm)) : [`${pinPrefix}${pin}`];
      return { ...service, spec: withConstraints(service.spec, constraints) };
    }
    if (group.length === 1 || volumeNode !== undefined || isLeftToScheduler(service, { group, swarm })) return service;
    return { ...service, firstConstraints: constraintsFor(group, swarm) };
  });
  const placed = services.filter(({ name }) => movable.some((one) => one.name === name));
  return {
    ...stack,
    services,
    notes: [
      ...stack.notes,
      ...placed.flatMap((service) => [
        ...noteSplitPath(service, placed),
        ...noteLeftPaths(service, swarm),
        ...noteRemovedHost(service, swarm),
        ...noteReplicasOnOneNode(service, swarm),
      ]),
      ...noteSplitGroups(placed, swarm),
    ],
    refusals: [...stack.refusals, ...placed.flatMap((service) => checkOneNode(service, swarm))],
  };
}

export function withConstraints(spec: ServiceSpec, Constraints: readonly string[]): ServiceSpec {
  return {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, Placement: { ...spec.TaskTemplate.Placement, Constraints } },
  };
}

/** The service itself comes first. */
function groupOf(service: StackService, all: readonly StackService[]): readonly StackService[] {
  const group = new Set([service]);
  for (const { localVolumes, spec } of group) {
    for (const other of all) {
      if (
        other.localVolumes.some((name) => localVolumes.includes(name)) ||
        sharePath(spec, other.spec) ||
        shareGroup(spec, other.spec)
      )
        group.add(other);
    }
  }
  return [...group];
}

/** One volume or one `weft.volumes.group` that all members have brings them together by itself. */
function isLeftToScheduler(
  service: StackService,
  { group, swarm }: { readonly group: readonly StackService[]; readonly swarm: SwarmState },
): boolean {
  if (group.some(({ isBoundToHost, spec }) => isBoundToHost || constraintsOf(spec) !== undefined)) return false;
  const located = group.filter((member) => volumeNodesOf(member, swarm).size > 0);
  const hasUnfitNodes = group.some(({ spec }) => swarm.nodes.some((node) => !hasPlatformFor(node, spec)));
  if (located.length === 0 && (permissionsOf(group).length > 0 || hasUnfitNodes)) return false;
  if (group.every(({ spec }) => shareGroup(service.spec, spec))) {
    // The scheduler knows only the members that are deployed with the label.
    return located.length === 0 || located.some(({ spec }) => shareGroup(spec, findService(swarm, spec.Name)?.Spec));
  }
  const isCommon = (name: string) => group.every(({ localVolumes }) => localVolumes.includes(name));
  return located.length === 0 && service.localVolumes.some(isCommon);
}

/** The same rule as the managers' in swarm/shared/volumes/groups.ts, for the API's form of a spec. */
function groupNameOf({ Labels, Mode }: ServiceSpec): string {
  const value = readLabel(Labels, "weft.volumes");
  const slots = Mode.Replicated?.Replicas ?? Mode.ReplicatedJob?.TotalCompletions ?? 0;
  return value === "share" || (value === "keep" && slots <= 1) ? (readLabel(Labels, "weft.volumes.group") ?? "") : "";
}

function shareGroup(one: ServiceSpec, other: ServiceSpec | undefined): boolean {
  return other !== undefined && groupNameOf(one) !== "" && groupNameOf(one) === groupNameOf(other);
}

/** A deployment moves no data, because that stops services. */
function noteSplitGroups(services: readonly StackService[], swarm: SwarmState): readonly Finding[] {
  return services.flatMap((service) => {
    const members = services.filter(({ spec }) => shareGroup(service.spec, spec));
    const tied = members.filter(({ spec }) => constraintsOf(spec) !== undefined);
    const [home] = [...tied, ...members].flatMap((member) => [...volumeNodesOf(member, swarm).values()]);
    const [name, nodeId = ""] = [...volumeNodesOf(service, swarm)].find(([, id]) => id !== home) ?? [];
    if (home === undefined || name === undefined) return [];
    const command = shell`weft volume move ${name} ${hostnameOf(swarm, home)}`;
    const text = `${name} is on ${hostnameOf(swarm, nodeId)}, apart from other volumes of its group: run '${command}'`;
    return { owner: `service ${service.name}`, key: "volumes", text, isWarning: true };
  });
}

function sharePath(one: ServiceSpec, other: ServiceSpec): boolean {
  const bindsOf = ({ TaskTemplate }: ServiceSpec) => mountsOf(TaskTemplate).filter(({ Type }) => Type === "bind");
  const overlap = ({ Source: a = "" }: Mount, { Source: b = "" }: Mount) =>
    isWithin(cleanPath(a), cleanPath(b)) || isWithin(cleanPath(b), cleanPath(a));
  return bindsOf(one).some((a) => bindsOf(other).some((b) => (holdsData(a) || holdsData(b)) && overlap(a, b)));
}

function constraintsFor(group: readonly StackService[], swarm: SwarmState): readonly string[] {
  const chosen = group.map(({ spec }) => constraintsOf(spec)).find((constraints) => constraints !== undefined);
  if (chosen !== undefined) return chosen;
  // A renamed service finds its host by its paths.
  const related = swarm.services.filter(({ Spec }) =>
    group.some(({ spec }) => spec.Name === Spec.Name || sharePath(spec, Spec)),
  );
  const needed = permissionsOf(group);
  const suits = (node: Node | undefined) =>
    allows(node, needed) && group.every(({ spec }) => hasPlatformFor(node, spec));
  const able = swarm.nodes
    .filter(({ Spec, Status }) => Spec?.Availability === "active" && Status?.State === "ready")
    .filter(suits)
    .map(({ ID }) => ID);
  const manager = swarm.nodes.find(({ ID }) => ID === swarm.manager.id);
  const usesHost = group.some(({ isBoundToHost }) => isBoundToHost);
  const isOnManager = usesHost ? suits(manager) : able.includes(swarm.manager.id);
  const [nodeId = swarm.manager.id] = [
    ...group.flatMap((member) => [...volumeNodesOf(member, swarm).values()]),
    ...related.flatMap((one) => hostOf(one, swarm) ?? []),
    ...(isOnManager ? [] : able),
  ];
  return [`${pinPrefix}${nodeId}`];
}

function permissionsOf(group: readonly StackService[]): readonly string[] {
  return group.flatMap(({ spec }) => permissionsForLabels(spec.TaskTemplate.ContainerSpec.Labels));
}

function allows(node: Node | undefined, needed: readonly string[]): boolean {
  const text = getOwn(node?.Description?.Engine?.Labels, hostAccessEngineLabel);
  return needed.every((one) => isPermitted(one, text ? text.split(",") : []));
}

/** The node that a deployed service is tied to, or else the one on which it has last written to a host path. */
function hostOf({ ID, Spec: spec }: Service, { tasks, nodes }: SwarmState): string | undefined {
  // A service without data does not wait for a node that was removed.
  const isPinGone = pinOf(spec) !== undefined && !nodes.some((node) => node.ID === pinOf(spec));
  if (isPinGone && !mountsOf(spec.TaskTemplate).some(holdsData)) return undefined;
  const writes = ({ Spec }: Task) => mountsOf(Spec).some((mount) => mount.Type === "bind" && holdsData(mount));
  const writers = tasks
    .filter((task) => task.ServiceID === ID && task.Slot && writes(task))
    .sort((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
  const last =
    writers.findLast(({ Status }) => Status.State === "running") ??
    writers.findLast(({ Status }) => Status.ContainerStatus?.ContainerID);
  return pinOf(spec) ?? last?.NodeID;
}

/** The node of each of the service's volumes that has one. */
function volumeNodesOf({ spec, localVolumes }: StackService, { volumes }: SwarmState): ReadonlyMap<string, string> {
  const templates = mountsOf(spec.TaskTemplate).flatMap(({ Source = "" }) => (Source.includes("{{") ? Source : []));
  const isOfSlotOne = (name: string) =>
    templates.some((one) => one.replace("{{.Task.Slot}}", "1") === name || one.includes(`"1"}}${name}{{`));
  const own = volumes.filter(
    ({ name, service }) => service === spec.Name && (localVolumes.includes(name) || isOfSlotOne(name)),
  );
  const all = [...volumes.filter(({ name }) => localVolumes.includes(name)), ...own];
  return new Map(all.flatMap(({ name, nodeId }) => (nodeId === null ? [] : [[name, nodeId] as const])));
}

/** Refuses a new mount with which the service could run nowhere. */
function checkOneNode(service: StackService, swarm: SwarmState): readonly Finding[] {
  const deployed = mountsOf(findService(swarm, service.spec.Name)?.Spec.TaskTemplate);
  const nodes = volumeNodesOf(service, swarm);
  const home = (service.isBoundToHost ? pinOf(service.spec) : undefined) ?? [...nodes.values()][0] ?? "";
  if (service.localVolumes.every((name) => deployed.some(({ Source }) => Source === name))) return [];
  return [...nodes].flatMap(([name, nodeId]) => {
    if (swarm.volumes.some((one) => one.name === name && one.nodeId === home)) return [];
    const [from, to] = [hostnameOf(swarm, nodeId), hostnameOf(swarm, home)];
    const text = `${name} is on ${from}, and its other mounts are on ${to}: first run '${shell`weft volume move ${name} ${to}`}'`;
    return { owner: `service ${service.name}`, key: "volumes", text };
  });
}

function noteSplitPath({ name, spec, isBoundToHost }: StackService, all: readonly StackService[]): readonly Finding[] {
  const other = all.find((one) => one.isBoundToHost && sharePath(spec, one.spec) && pinOf(one.spec) !== pinOf(spec));
  if (!isBoundToHost || other === undefined) return [];
  const text = `it runs on a different node from ${other.name}, so their common host path has different files`;
  return [{ owner: `service ${name}`, key: "volumes", text }];
}

/** Only the manager can evaluate constraints, and only the user knows whether a path is on a share. */
function noteLeftPaths({ name, spec }: StackService, swarm: SwarmState): readonly Finding[] {
  const deployed = findService(swarm, spec.Name);
  const nodeId = deployed && hostOf(deployed, swarm);
  const known = [...(constraintsOf(deployed?.Spec) ?? []), `${pinPrefix}${nodeId}`];
  if (nodeId === undefined || (constraintsOf(spec) ?? []).every((one) => known.includes(one))) return [];
  return mountsOf(deployed?.Spec.TaskTemplate)
    .filter((mount) => mount.Type === "bind" && holdsData(mount))
    .map(({ Source }) => ({
      owner: `service ${name}`,
      key: "deploy.placement.constraints",
      text: `its files in ${Source} stay on ${hostnameOf(swarm, nodeId)}, even if the new constraints take it to another node`,
    }));
}

function noteRemovedHost({ name, spec, isBoundToHost }: StackService, { nodes }: SwarmState): readonly Finding[] {
  const pin = pinOf(spec);
  if (!isBoundToHost || pin === undefined || nodes.some(({ ID }) => ID === pin)) return [];
  const text =
    "it cannot start, because the node with its files was removed: put them on another node, and name that here, as node.hostname==NODE";
  return [{ owner: `service ${name}`, key: "deploy.placement.constraints", text, isWarning: true }];
}

/** Replicas are usually meant to outlive a host. This is said when a volume first keeps them together. */
function noteReplicasOnOneNode({ name, spec, localVolumes }: StackService, swarm: SwarmState): readonly Finding[] {
  const replicasOf = (one: ServiceSpec | undefined) => one?.Mode.Replicated?.Replicas ?? 0;
  if (replicasOf(spec) < 2 || localVolumes.length === 0 || swarm.nodes.length < 2) return [];

  const deployed = findService(swarm, spec.Name)?.Spec;
  const hadVolume = mountsOf(deployed?.TaskTemplate).some(({ Source = "" }) => localVolumes.includes(Source));
  if (hadVolume && replicasOf(deployed) > 1) return [];

  const effect = `all ${replicasOf(spec)} run on the node that has ${localVolumes.join(", ")}, and stop with that host`;
  const text = `${effect}; to spread them, keep the files in object storage or on NFS`;
  return [{ owner: `service ${name}`, key: "deploy.replicas", text }];
}

function constraintsOf(spec: ServiceSpec | undefined): readonly string[] | undefined {
  return spec?.TaskTemplate.Placement?.Constraints;
}

function pinOf(spec: ServiceSpec | undefined): string | undefined {
  return constraintsOf(spec)
    ?.find((one) => one.startsWith(pinPrefix))
    ?.slice(pinPrefix.length);
}
