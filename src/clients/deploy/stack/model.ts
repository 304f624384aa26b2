// A stack in the shapes of Docker's API. Objects name each other by name; `plan/` puts in the ids.

import { createHash } from "node:crypto";
import { posix } from "node:path";
import { contentLabel } from "../../../lib/base/content-manifest.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { isSystemPath } from "../../../lib/base/system-paths.ts";
import type { LocalPath } from "../compose/local-paths.ts";
import type { Finding, Project } from "../compose/model.ts";

/** The labels that `docker stack deploy` sets, by which `docker stack ps` and `rm` find a stack's objects. */
export const takesPortsLabel = "weft.takes-ports-from";
export const imageLabel = "com.docker.stack.image";
/** Marks a service of `weft run`, and names the service that it stands for. */
export const oneOffLabel = "weft.one-off";

export type Labels = Readonly<Record<string, string>>;
/** Fields that a deployment passes on without reading them. */
type Fields = Readonly<Record<string, unknown>>;

export interface Mount extends Fields {
  readonly Type: string;
  readonly Source?: string | undefined;
  readonly Target: string;
  readonly ReadOnly?: boolean | undefined;
  readonly VolumeOptions?: Fields & { readonly Labels?: Labels; readonly Subpath?: string | undefined };
}

interface FileTarget {
  readonly Name: string;
  readonly UID: string;
  readonly GID: string;
  readonly Mode: number;
}

export interface FileReference {
  readonly name: string;
  readonly target: FileTarget;
}

export interface ContainerSpec extends Fields {
  readonly Image?: string;
  readonly Labels?: Labels;
  readonly Mounts?: readonly Mount[];
  readonly TTY?: boolean | undefined;
  readonly Healthcheck?:
    | (Fields & { readonly Test?: readonly string[] | undefined; readonly Interval?: number | undefined })
    | undefined;
  readonly Secrets?: readonly { readonly SecretID: string; readonly SecretName: string; readonly File: FileTarget }[];
  readonly Configs?: readonly { readonly ConfigID: string; readonly ConfigName: string; readonly File: FileTarget }[];
}

export interface Platform {
  readonly Architecture: string;
  readonly OS: string;
}

export interface TaskTemplate extends Fields {
  readonly ContainerSpec: ContainerSpec;
  readonly RestartPolicy?: Fields & { readonly Condition?: string; readonly MaxAttempts?: number | undefined };
  readonly Placement?: Fields & {
    readonly Constraints?: readonly string[] | undefined;
    readonly Platforms?: readonly Platform[];
  };
  readonly Networks?: readonly (Fields & { readonly Target: string })[];
  readonly ForceUpdate?: number;
}

export interface Port extends Fields {
  readonly Protocol: string;
  readonly TargetPort: number;
  readonly PublishedPort?: number | undefined;
  readonly PublishMode: string;
}

export interface ServiceSpec extends Fields {
  readonly Name: string;
  readonly Labels: Labels;
  readonly Mode: Fields & {
    readonly Replicated?: { readonly Replicas: number };
    readonly ReplicatedJob?: Fields & { readonly TotalCompletions: number };
  };
  readonly TaskTemplate: TaskTemplate;
  readonly EndpointSpec?: Fields & { readonly Mode?: string | undefined; readonly Ports?: readonly Port[] };
  readonly UpdateConfig?: Fields & { readonly Monitor?: number | undefined };
  readonly RollbackConfig?: object;
}

/** A mount of a path in the project's folder. */
export interface ProjectMount {
  readonly relative: string;
  readonly target: string;
  /** The name that it has if it is a volume. */
  readonly volume: string;
  /** Whether it is a volume that began empty, and this computer now has files there. */
  readonly isUnsent?: boolean;
  readonly folder?: Folder;
}

/** A directory or large file that is sent as an image. */
export interface Folder {
  /** Its path on this computer. */
  readonly source: string;
  readonly relative: string;
  /** Undefined if all its mounts are read-only. */
  readonly volume: string | undefined;
  readonly hasLocalFiles: boolean;
  /** The part that this mount shows; empty for all of it. */
  readonly subpath: string;
}

export interface StackService {
  /** Its name in the compose file. */
  readonly name: string;
  readonly spec: ServiceSpec;
  /** The labels that its file does not set, in the form that releases store. Clients up to 0.5.0 store none. */
  readonly defaults?: { readonly common: Labels };
  /** The variables of its file that had a value. Clients up to 0.8.0 store none. */
  readonly setVariables?: readonly string[];
  readonly secrets: readonly FileReference[];
  readonly configs: readonly FileReference[];
  /** The volumes that are on one node, by their names. Those with a template in the name are left out. */
  readonly localVolumes: readonly string[];
  /** The names of the external volumes that it mounts. Clients up to 0.8.0 store none. */
  readonly externalVolumes?: readonly string[];
  readonly projectMounts: readonly ProjectMount[];
  /** Whether the file clears the image's entry point. */
  readonly hasNoEntrypoint: boolean;
  readonly image: { readonly name: string; readonly source: "build" | "manager" | "registry" | "any" };
  /** The services that must be ready before it is created or updated. */
  readonly dependencies: readonly string[];
  /** Those of them that must be healthy or complete. For the others, compose only wants a start. */
  readonly strictDependencies: readonly string[];
  /** Those of them whose update restarts it. */
  readonly restartsWith: readonly string[];
  /** Constraints for this deployment only, so that its new volumes are created beside those of other services. */
  readonly firstConstraints?: readonly string[];
  /** In a release: the constraints that tied it to its host paths. They count if it has been removed since. */
  readonly formerConstraints?: readonly string[] | undefined;
  /** Whether it mounts paths of a host and names no node, so that it must stay where it first ran. */
  readonly isBoundToHost: boolean;
}

export type FileKind = "secret" | "config";

/** Its name contains a hash of its data, so that a change is a new object, and the previous spec stays valid. */
export interface StackFile {
  readonly kind: FileKind;
  readonly spec: Fields & { readonly Name: string; readonly Labels?: Labels };
}

export interface SubnetConfig {
  readonly Subnet: string | undefined;
  readonly IPRange: string | undefined;
  readonly Gateway?: string | undefined;
}

export interface StackNetwork extends Fields {
  readonly Name: string;
  readonly Driver: string;
  readonly Labels: Labels;
  readonly Options?: Labels | undefined;
  readonly Attachable?: boolean | undefined;
  readonly IPAM: Fields & { readonly Config: readonly SubnetConfig[] | undefined };
}

/** Services are named as in the swarm. */
export interface PortMove {
  readonly from: string;
  readonly to: string;
  /** As `from` publishes it. */
  readonly port: Port;
}

export interface Stack {
  readonly name: string;
  readonly services: readonly StackService[];
  /** The names in the swarm of the services of inactive profiles. They stay as they are. */
  readonly inactive: readonly string[];
  readonly networks: readonly StackNetwork[];
  readonly files: readonly StackFile[];
  readonly externals: readonly { readonly kind: FileKind | "network"; readonly name: string }[];
  /** The images of folders for which this command was given `--overwrite`. A release does not store them. */
  readonly overwritingImages?: readonly string[];
  /** The published ports that stay open while they pass to another service. A release does not store them. */
  readonly portMoves?: readonly PortMove[];
  /** Keys that work in another way than with compose. */
  readonly notes: readonly Finding[];
  readonly refusals: readonly Finding[];
}

/** The input of a translation, and the lists that it adds to. */
export interface Translation {
  readonly project: Project;
  readonly readPath: (path: string) => LocalPath;
  /** The names of the volumes that the swarm's services use or have used. */
  readonly knownVolumes: ReadonlySet<string>;
  /** Whether the swarm serves HTTP routes. */
  readonly hasProxies: boolean;
  readonly files: Map<string, StackFile>;
  readonly refuse: (key: string, text: string) => void;
  readonly note: (key: string, text: string) => void;
}

export function isJob({ Mode }: Pick<ServiceSpec, "Mode">): boolean {
  return "ReplicatedJob" in Mode || "GlobalJob" in Mode;
}

const maxNameLength = 63;

/** A name that is too long for a swarm ends in a hash. Other services still reach it by its name in the file. */
export function swarmName(stack: string, service: string): string {
  const name = `${stack}_${service}`;
  if (name.length <= maxNameLength) return name;
  const hash = `-${createHash("sha256").update(name).digest("hex").slice(0, 8)}`;
  return `${name.slice(0, maxNameLength - hash.length)}${hash}`;
}

/** The start of the names of all of a stack's services, also of the shortened ones. */
export function servicePrefix(stack: string): string {
  return `${stack}_`.slice(0, maxNameLength / 2);
}

export function mountsOf(template: TaskTemplate | undefined): readonly Mount[] {
  return template?.ContainerSpec.Mounts ?? [];
}

export function withMounts(spec: ServiceSpec, Mounts: readonly Mount[]): ServiceSpec {
  const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, Mounts };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

/** The id of the image with the mount's files, if it has one. */
export function contentImageOf(mount: Mount | undefined): string | undefined {
  return getOwn(mount?.VolumeOptions?.Labels, contentLabel);
}

export function withContentImage(mount: Mount, image: string): Mount {
  const Labels = { ...mount.VolumeOptions?.Labels, [contentLabel]: image };
  return { ...mount, VolumeOptions: { ...mount.VolumeOptions, Labels } };
}

export function cleanPath(path: string): string {
  return posix.resolve("/", path);
}

export function mountAt(template: TaskTemplate | undefined, path: string): Mount | undefined {
  return mountsOf(template).find(({ Target }) => cleanPath(Target) === path);
}

export function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(`${directory}/`);
}

/** Whether a task can write files there that outlive it. */
export function holdsData({ Type, Source = "", ReadOnly }: Mount): boolean {
  return ReadOnly !== true && (Type === "bind" ? !isSystemPath(Source) : Type === "volume" && Source !== "");
}

/** Whether several tasks of a service with these labels may use the volume at once. A slot's own volume is not shared. */
export function isSharedVolume({ Type, Source = "" }: Mount, labels: Labels): boolean {
  return readLabel(labels, "weft.volumes") === "share" && Type === "volume" && !Source.includes(".Task.Slot");
}

/** Whether a new image may convert the service's files. Old and new tasks use a shared volume side by side. */
export function holdsUnsharedData({ TaskTemplate, Labels }: ServiceSpec): boolean {
  return mountsOf(TaskTemplate).some((mount) => holdsData(mount) && !isSharedVolume(mount, Labels));
}

/** An image's own check is not known here. */
export function hasHealthCheck({ ContainerSpec }: TaskTemplate): boolean {
  return (ContainerSpec.Healthcheck?.Test?.[0] ?? "NONE") !== "NONE";
}
