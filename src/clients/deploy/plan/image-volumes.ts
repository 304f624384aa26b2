// Keeps the volumes that have no name in the file. As with compose, such a path gets the volume that was there before. Pure.
import { imageVolumeLabels, marksImageVolume } from "../../../lib/base/labels/generated.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { Finding } from "../compose/model.ts";
import { type Containers, slotOf } from "../observe/containers.ts";
import { findService, type SwarmState } from "../observe/observe.ts";
import {
  cleanPath,
  isJob,
  type Mount,
  mountAt,
  mountsOf,
  type ServiceSpec,
  type Stack,
  type StackService,
  withMounts,
} from "../stack/model.ts";
import { anonymousVolumeName } from "../stack/mounts.ts";
import type { Images } from "./resolve-images.ts";

export interface Observed {
  readonly swarm: SwarmState;
  readonly containers: Containers;
  readonly images: Images;
}

export const anonymousNamePattern = /^[0-9a-f]{64}$/;

/** Whether the mount exists only because of the image. */
export function isImageVolume({ VolumeOptions }: Mount): boolean {
  return marksImageVolume(VolumeOptions?.Labels);
}

/** A job would be tied to one node, and a migration often has the image of its database. */
export function keepsImageVolumes(spec: ServiceSpec): boolean {
  return !isJob(spec) && readLabel(spec.Labels, "weft.volumes") !== "ignore";
}

/** Adds a mount for each `VOLUME` of the services' images. */
export function withImageVolumes(stack: Stack, observed: Observed): Stack {
  const notes: Finding[] = [...stack.notes];
  const listed = new Set(stack.services.flatMap(({ spec }) => mountsOf(spec.TaskTemplate).map(({ Source }) => Source)));
  const services = stack.services.map((service) => {
    const { spec } = service;
    if (!keepsImageVolumes(spec)) return service;
    const note = (text: string) => notes.push({ owner: `service ${service.name}`, key: "image", text });
    const deployed = findService(observed.swarm, spec.Name)?.Spec;
    const before = deployed && withAdoptedVolumes(deployed, observed.containers).TaskTemplate;
    const inherit = (mount: Mount): Mount => {
      const path = cleanPath(mount.Target);
      const old = mountAt(before, path);
      if (mount.Source !== nameFor(spec, path) || old?.Type !== "volume" || !old.Source || listed.has(old.Source))
        return mount;
      if ((spec.Mode.Replicated?.Replicas ?? 1) > 1 && !old.Source.includes(".Task.Slot")) return mount;
      return {
        ...mount,
        Source: old.Source,
        VolumeOptions: { ...old.VolumeOptions, Labels: mount.VolumeOptions?.Labels ?? {} },
      };
    };
    const unadoptable = unadoptablePaths(service, observed);
    const paths = unlistedPaths(service, observed).filter((path) => !unadoptable.includes(path));
    for (const path of paths.filter((one) => mountAt(deployed?.TaskTemplate, one) === undefined)) {
      note(
        `its VOLUME ${path} is kept, so tasks stay on their nodes and stop before they are replaced; for a cache, list it under tmpfs`,
      );
    }
    for (const path of unadoptable)
      note(`its VOLUME ${path} is not kept yet: ${observed.containers.get(spec.Name)?.error}`);
    if (observed.images.get(service.name)?.volumes === undefined) {
      note(
        `the manager cannot read ${service.image.name}; if it has a VOLUME, deploy again once it runs, to keep that`,
      );
    }
    const added = paths.map((path) => inherit(imageVolume(spec, path)));
    return { ...service, spec: withVolumes(withMounts(spec, mountsOf(spec.TaskTemplate).map(inherit)), added) };
  });
  return { ...stack, services, notes };
}

/** The `VOLUME`s whose anonymous volumes may have data, and cannot be adopted now. */
export function unadoptablePaths(
  { name, spec }: StackService,
  { swarm, containers, images }: Observed,
): readonly string[] {
  const deployed = findService(swarm, spec.Name)?.Spec;
  if (deployed === undefined || !keepsImageVolumes(spec) || containers.get(spec.Name)?.error === undefined) return [];
  return usablePaths(images.get(name)?.volumes ?? []).filter(
    (path) => mountAt(deployed.TaskTemplate, path) === undefined,
  );
}

function unlistedPaths(
  { name, spec, projectMounts }: StackService,
  { swarm, containers, images }: Observed,
): readonly string[] {
  const deployed = findService(swarm, spec.Name)?.Spec;
  const kept = mountsOf(deployed && withAdoptedVolumes(deployed, containers).TaskTemplate).filter(isImageVolume);
  return usablePaths(images.get(name)?.volumes ?? kept.map(({ Target }) => Target)).filter(
    (path) => mountAt(spec.TaskTemplate, path) === undefined && !projectMounts.some(({ target }) => target === path),
  );
}

/** A swarm would expand a template in a path. */
function usablePaths(paths: readonly string[]): readonly string[] {
  return [...new Set(paths.map(cleanPath))]
    .filter((path) => path !== "/" && !path.includes("{{"))
    .sort((a, b) => (a < b ? -1 : 1));
}

/** Mounts the anonymous volumes of a deployed service's containers by their names. */
export function withAdoptedVolumes(deployed: ServiceSpec, containers: Containers): ServiceSpec {
  const { found = [] } = containers.get(deployed.Name) ?? {};
  const paths = usablePaths(found.flatMap(({ volumes }) => [...volumes.keys()]));
  const adopted = paths.flatMap((path) => {
    const mount = mountAt(deployed.TaskTemplate, path);
    if (mount !== undefined && (mount.Type !== "volume" || mount.Source)) return [];
    const cases = found.flatMap(({ task, volumes }) => {
      const name = volumes.get(path) ?? "";
      return anonymousNamePattern.test(name) ? `if eq .Task.Slot "${slotOf(task)}"}}${name}{{else` : [];
    });
    if (cases.length === 0) return [];
    return {
      ...imageVolume(deployed, path),
      Source: `{{${cases.sort((a, b) => (a < b ? -1 : 1)).join(" ")}}}${nameFor(deployed, path)}{{end}}`,
    };
  });
  return withVolumes(deployed, adopted);
}

/** The deployed spec with the volumes that its successor adopts, so that a rollback keeps them. */
export function rollbackSpec(
  deployed: ServiceSpec,
  { next, containers }: { readonly next: ServiceSpec; readonly containers: Containers },
): ServiceSpec {
  const adopted = mountsOf(withAdoptedVolumes(deployed, containers).TaskTemplate).filter(
    (mount) =>
      !mountsOf(deployed.TaskTemplate).includes(mount) &&
      mountAt(next.TaskTemplate, mount.Target)?.Source === mount.Source,
  );
  return withVolumes(deployed, adopted);
}

function nameFor({ Name, Mode }: ServiceSpec, path: string): string {
  return anonymousVolumeName(Name, { path, isGlobal: "Global" in Mode });
}

function imageVolume(spec: ServiceSpec, path: string): Mount {
  const Labels = { [stackLabel]: getOwn(spec.Labels, stackLabel) ?? "", ...imageVolumeLabels };
  return { Type: "volume", Source: nameFor(spec, path), Target: path, VolumeOptions: { Labels } };
}

function withVolumes(spec: ServiceSpec, volumes: readonly Mount[]): ServiceSpec {
  if (volumes.length === 0) return spec;
  const others = mountsOf(spec.TaskTemplate).filter(
    (one) => !volumes.some(({ Target }) => Target === cleanPath(one.Target)),
  );
  return {
    ...withMounts(spec, [...others, ...volumes]),
    Labels: { ...(!("Global" in spec.Mode) && { "weft.volumes": "keep" }), ...spec.Labels },
    UpdateConfig: { ...spec.UpdateConfig, Order: "stop-first" },
    RollbackConfig: { ...spec.RollbackConfig, Order: "stop-first" },
  };
}
