// In a swarm whose nodes have different processors, a service must keep to those for which its image exists. The
// managers see to that for their own images, and this file for those of registries.
import { architectureOf, runsNatively } from "../../../lib/base/architectures.ts";
import type { Finding } from "../compose/model.ts";
import type { Node } from "../observe/docker-api.ts";
import { isRunning } from "../observe/evidence.ts";
import { findService, hostnameOf, type SwarmState } from "../observe/observe.ts";
import { isJob, type Platform, type ServiceSpec, type Stack, type StackService } from "../stack/model.ts";
import { isScheduled } from "../stack/schedule.ts";
import { type Images, imageOf } from "./resolve-images.ts";

interface PlatformOptions {
  readonly swarm: SwarmState;
  readonly images: Images;
  readonly nowMs: number;
  /** Asks an image's registry. The result is undefined if that fails. */
  readonly readPlatforms: (reference: string) => Promise<readonly Platform[] | undefined>;
}

/** The processors of Weft's hosts. Nodes with dockerd may have others, which images name otherwise than `uname`. */
const knownArchitectures = ["amd64", "arm64"];

/** A program for another processor ends at once, but its task is running for a moment. */
const minRunningMs = 60_000;

/** Limits the services to the platforms of their images, and says which nodes that leaves out. */
export async function withPlatforms(stack: Stack, options: PlatformOptions): Promise<Stack> {
  const planned = await Promise.all(stack.services.map((service) => planService(service, options)));
  return {
    ...stack,
    services: planned.map(({ service }) => service),
    notes: [...stack.notes, ...planned.flatMap(({ notes }) => notes)],
  };
}

/** Whether the scheduler's rule for platforms allows the node. */
export function hasPlatformFor(node: Node | undefined, spec: ServiceSpec): boolean {
  const own = node && platformOf(node);
  const wanted = platformsOf(spec);
  return own === undefined || wanted.length === 0 || wanted.some((one) => isSame(one, own));
}

async function planService(
  service: StackService,
  options: PlatformOptions,
): Promise<{ readonly service: StackService; readonly notes: readonly Finding[] }> {
  const { swarm, images } = options;
  const image = images.get(service.name);
  if (image === undefined) return { service, notes: [] };

  const isChosen = platformsOf(service.spec).length > 0;
  if (image.platform !== undefined) {
    const limited = limitedTo(service, [image.platform]);
    const notes = [...noteNewPlatform(limited, swarm), ...(isChosen ? [] : noteOtherNodes(limited, swarm))];
    return { service: limited, notes: noteNoNode(limited, swarm) ?? notes };
  }
  if (isChosen) return { service, notes: noteNoNode(service, swarm) ?? [] };

  const usable = await usablePlatforms(service, { ...options, reference: image.reference });
  if (usable === undefined) {
    const text =
      "its registry does not tell for which processors it is, so tasks may start on nodes that cannot run it";
    return { service, notes: [{ owner: `service ${service.name}`, key: "image", text }] };
  }
  const limited = limitedTo(service, usable);
  return { service: limited, notes: noteOtherNodes(limited, swarm) };
}

/**
 * The platforms of those nodes that can run a registry's image. The list is empty, and so allows all, if the nodes are
 * alike or none can: they may have an emulator, or the image may name a wrong processor.
 * @returns undefined if the registry does not tell.
 */
async function usablePlatforms(
  { spec }: StackService,
  options: PlatformOptions & { readonly reference: string },
): Promise<readonly Platform[] | undefined> {
  const { swarm, reference, readPlatforms } = options;
  const deployed = findService(swarm, spec.Name);
  const hasSameImage = deployed !== undefined && imageOf(deployed.Spec).reference === reference;
  const earlier = hasSameImage ? platformsOf(deployed.Spec) : [];
  // A change of its platforms would run a job again.
  if (hasSameImage && isJob(spec) && !isScheduled(spec)) return earlier;

  const present = swarmPlatforms(swarm);
  if (present.length < 2 || namesNodes(spec)) return [];
  // Registries limit the number of requests, so the usual image, which exists for all nodes, is asked for only once.
  if (present.every((node) => earlier.some((one) => isSame(one, node)))) return earlier;

  const offered = await readPlatforms(reference);
  if (offered === undefined) return earlier.length > 0 ? earlier : undefined;

  const usable: Platform[] = [];
  for (const node of present) {
    const isNative = offered.some((image) => canRun(node, image));
    if (isNative || (await isEmulating(node, deployed?.ID, options))) usable.push(node);
  }
  return usable;
}

/** Whether nodes of this platform have an emulator: the service has been running there with an image for another one. */
async function isEmulating(node: Platform, serviceId: string | undefined, options: PlatformOptions): Promise<boolean> {
  const { swarm, nowMs, readPlatforms } = options;
  const alike = swarm.nodes.filter((one) => {
    const own = platformOf(one);
    return own !== undefined && isSame(own, node);
  });
  const task = swarm.tasks.find(
    (one) =>
      one.ServiceID === serviceId &&
      alike.some(({ ID }) => ID === one.NodeID) &&
      isRunning(one) &&
      nowMs - Date.parse(one.Status.Timestamp ?? one.CreatedAt) >= minRunningMs,
  );
  const offered = task && (await readPlatforms(task.Spec.ContainerSpec.Image ?? ""));
  return offered !== undefined && !offered.some((image) => canRun(node, image));
}

/** Such constraints are the user's choice, also of a node that needs an emulator. */
function namesNodes({ TaskTemplate }: ServiceSpec): boolean {
  const constraints = TaskTemplate.Placement?.Constraints ?? [];
  return constraints.some((text) => /^\s*node\.(?:id|hostname|platform\.arch)\s*==/i.test(text));
}

function canRun(node: Platform, image: Platform): boolean {
  if (image.OS !== "" && image.OS !== node.OS) return false;
  if (image.Architecture === "" || !knownArchitectures.includes(node.Architecture)) return true;
  return runsNatively({ host: node.Architecture, program: architectureOf(image.Architecture) });
}

function noteOtherNodes({ name, spec, image }: StackService, swarm: SwarmState): readonly Finding[] {
  const others = swarm.nodes.filter((node) => !hasPlatformFor(node, spec));
  if (others.length === 0) return [];

  const names = others.map(({ ID }) => hostnameOf(swarm, ID)).join(", ");
  const all = swarmPlatforms(swarm).map(formatPlatform).join(",");
  const build = `'docker buildx build --platform ${all} --push'`;
  const remedy =
    image.source === "build" ? `make it with ${build}, and replace build with image` : `it must be made with ${build}`;
  const text = `it is for ${formatPlatforms(spec)}, so the service does not run on ${names}. To run on all nodes, ${remedy}`;
  return [{ owner: `service ${name}`, key: "image", text }];
}

/** A manager builds for its own processor, and the next deployment may reach another manager. */
function noteNewPlatform({ name, spec }: StackService, swarm: SwarmState): readonly Finding[] {
  const before = imageOf(findService(swarm, spec.Name)?.Spec).platform;
  if (before === undefined || platformsOf(spec).some((one) => isSame(one, before))) return [];

  const change = `it was for ${formatPlatform(before)} and is now for ${formatPlatforms(spec)}`;
  const text = `${change}, so all tasks move to other nodes. To prevent that, set platform: ${formatPlatform(before)}`;
  return [{ owner: `service ${name}`, key: "image", text, isWarning: true }];
}

/** @returns undefined if a node has the platform. */
function noteNoNode({ name, spec }: StackService, swarm: SwarmState): readonly Finding[] | undefined {
  const present = swarmPlatforms(swarm);
  if (present.length === 0 || swarm.nodes.some((node) => hasPlatformFor(node, spec))) return undefined;

  const found = present.map(formatPlatform).join(" and ");
  const text = `it cannot start, because it is for ${formatPlatforms(spec)} and the nodes have ${found}: change platform, or its image`;
  return [{ owner: `service ${name}`, key: "platform", text, isWarning: true }];
}

function limitedTo(service: StackService, Platforms: readonly Platform[]): StackService {
  const { spec } = service;
  const Placement = { ...spec.TaskTemplate.Placement, Platforms };
  return { ...service, spec: { ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement } } };
}

/** The different platforms of the nodes, in a fixed order. */
function swarmPlatforms({ nodes }: SwarmState): readonly Platform[] {
  const byName = new Map(nodes.flatMap((node) => platformOf(node) ?? []).map((one) => [formatPlatform(one), one]));
  return [...byName].sort(([a], [b]) => a.localeCompare(b)).map(([, platform]) => platform);
}

/** A node has none until it has connected. */
function platformOf({ Description }: Node): Platform | undefined {
  const { OS = "", Architecture = "" } = Description?.Platform ?? {};
  return Architecture === "" ? undefined : { Architecture: architectureOf(Architecture), OS };
}

function platformsOf({ TaskTemplate }: ServiceSpec): readonly Platform[] {
  return TaskTemplate.Placement?.Platforms ?? [];
}

/** A field that `wanted` leaves empty means any. The API omits such fields. */
function isSame(wanted: Platform, found: Platform): boolean {
  const isArchitecture = !wanted.Architecture || architectureOf(wanted.Architecture) === found.Architecture;
  return isArchitecture && (!wanted.OS || wanted.OS === found.OS);
}

function formatPlatform({ OS, Architecture }: Platform): string {
  return `${OS}/${Architecture}`;
}

function formatPlatforms(spec: ServiceSpec): string {
  return platformsOf(spec).map(formatPlatform).join(" and ");
}
