import { posix } from "node:path";
import { parseGoSize } from "../../base/go-values.ts";
import type { LocalFile } from "../compose/local-paths.ts";
import type { ComposeMount, ComposeService, ComposeVolume } from "../compose/model.ts";
import { mountedFile } from "./files.ts";
import {
  cleanPath,
  type FileReference,
  type Mount,
  type ProjectMount,
  stackLabel,
  swarmName,
  type Translation,
} from "./model.ts";

export interface Storage {
  readonly mounts: Mount[];
  readonly secrets: FileReference[];
  readonly configs: FileReference[];
  readonly projectMounts: ProjectMount[];
}

/** Files that only make git keep a directory. */
export const placeholderPattern = /(?:^|\/)\.(?:gitkeep|keep|gitignore)$/;

/** Compose keeps an anonymous volume when it replaces the container. A swarm only does that for a named one. */
export function anonymousVolumeName(
  service: string,
  { path, isGlobal }: { readonly path: string; readonly isGlobal: boolean },
): string {
  return `${service}_${slug(path)}${isGlobal ? "" : "_{{.Task.Slot}}"}`;
}

/** @param options.name the service's name in the compose file. */
export function translateMounts(
  { name, service }: { readonly name: string; readonly service: ComposeService },
  translation: Translation,
): Storage {
  const { project } = translation;
  const storage: Storage = { mounts: [], secrets: [], configs: [], projectMounts: [] };
  for (const mount of service.volumes ?? []) {
    const { type, source, target = "", read_only: ReadOnly, bind, tmpfs } = mount;
    const relative = project.localPaths.get(source ?? "");
    if (type === "tmpfs") {
      storage.mounts.push({
        Type: type,
        Target: target,
        ReadOnly,
        TmpfsOptions: { SizeBytes: tmpfs?.size, Mode: tmpfs?.mode },
      });
    } else if (type === "volume") {
      const isGlobal = service.deploy?.mode?.startsWith("global") === true;
      const anonymous = { name: anonymousVolumeName(swarmName(project.name, name), { path: target, isGlobal }) };
      storage.mounts.push(volumeMount(mount, project.volumes.get(source ?? "") ?? anonymous, translation));
    } else if (relative !== undefined) {
      const projectMount = { relative, target: cleanPath(target), volume: `${project.name}_${slug(relative)}` };
      storage.projectMounts.push(projectMount);
      const local = translateLocalPath(mount, projectMount, translation);
      if (typeof local === "string") translation.refuse("volumes", `${relative} ${local}`);
      else {
        storage.mounts.push(...(local.mounts ?? []));
        storage.secrets.push(...(local.secrets ?? []));
        storage.configs.push(...(local.configs ?? []));
      }
    } else {
      const BindOptions = { Propagation: bind?.propagation, CreateMountpoint: bind?.create_host_path };
      storage.mounts.push({ Type: "bind", Source: source, Target: target, ReadOnly, BindOptions });
    }
  }
  for (const text of service.tmpfs ?? []) storage.mounts.push(tmpfsMount(text, translation));
  if (service.shm_size !== undefined) {
    storage.mounts.push({
      Type: "tmpfs",
      Target: "/dev/shm",
      TmpfsOptions: { SizeBytes: service.shm_size, Mode: 0o1777 },
    });
  }
  return storage;
}

function volumeMount(mount: ComposeMount, volume: ComposeVolume, { project }: Translation): Mount {
  const { name, external, labels, driver, driver_opts: Options } = volume;
  const created = external !== true && {
    Labels: { ...labels, [stackLabel]: project.name },
    DriverConfig: (driver ?? Options) === undefined ? undefined : { Name: driver, Options },
  };
  const VolumeOptions = { NoCopy: mount.volume?.nocopy, Subpath: mount.volume?.subpath, ...created };
  return { Type: "volume", Source: name, Target: mount.target ?? "", ReadOnly: mount.read_only, VolumeOptions };
}

/**
 * Nodes do not have the project's folder. So its files become configs, and a directory for data becomes a volume.
 * @returns why that is not possible, if so.
 */
function translateLocalPath(
  mount: ComposeMount,
  { relative, volume: name }: ProjectMount,
  translation: Translation,
): Partial<Storage> | string {
  const { project, readPath, knownVolumes, note } = translation;
  const { source = "", target = "", read_only: isReadOnly = false } = mount;
  const found = readPath(source);
  const isWritten = isWrittenByAny(source, translation);
  const isKnown = knownVolumes.has(name);
  const hasOnlyPlaceholders =
    found.kind === "directory" && found.files.every((file) => placeholderPattern.test(file.name));
  const isEmpty = found.kind === "empty" || (hasOnlyPlaceholders && (isWritten || isKnown));
  if (isKnown && isWritten && !isEmpty && found.kind !== "file") {
    note("volumes", `${relative} stays the volume ${name}; the files that this computer has there are not sent`);
    return { mounts: [volumeMount(mount, { name }, translation)] };
  }
  if (found.kind === "unusable") {
    return `cannot be sent to the nodes, because ${found.reason}: copy it into the image, or use a named volume`;
  }
  if (isEmpty) {
    const nested = project.localPaths.keys().find((other) => isBelow(other, source) || isBelow(source, other));
    if (nested !== undefined) return `overlaps with ${project.localPaths.get(nested)}: use a named volume with subpath`;
    if (!isWritten && !isKnown) return "does not exist or has no files: create it, or remove the mount";
    note("volumes", `${relative} has no files, so it is the volume ${name} on the task's node`);
    return { mounts: [volumeMount(mount, { name }, translation)] };
  }
  if (found.kind === "directory" && isWritten) {
    return "is a directory that nodes do not have: add :ro to send its files, or for data use a named volume or a host's absolute path";
  }
  const files = found.kind === "file" ? [found.file] : found.files;
  if (!isReadOnly) note("volumes", `${relative} is sent to the nodes as a read-only copy; add :ro to confirm that`);
  const send = (file: LocalFile) => mountedFile(file, target, translation);
  return {
    secrets: files.filter((file) => file.isPrivate).map(send),
    configs: files.filter((file) => !file.isPrivate).map(send),
  };
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(directory) && /^[\\/]/.test(path.slice(directory.length));
}

function isWrittenByAny(source: string, { project }: Translation): boolean {
  return project.services
    .values()
    .some(({ volumes = [] }) => volumes.some((one) => one.source === source && one.read_only !== true));
}

/** Turns a path into a part of a volume's name. Different paths give different names. */
function slug(path: string): string {
  const escaped = posix
    .normalize(path)
    .replace(/^\/|\/$/g, "")
    .replace(/[^a-zA-Z0-9./]/g, (letter) => `-${letter.charCodeAt(0).toString(16)}-`);
  return `.${escaped.replaceAll("/", "_")}`;
}

/** Parses `PATH[:OPTION,...]`. */
function tmpfsMount(text: string, { refuse }: Translation): Mount {
  const [Target = "", options = ""] = text.split(":");
  const TmpfsOptions: { SizeBytes?: number; Mode?: number; Options?: string[][] } = {};
  let ReadOnly = false;
  for (const option of options.split(",")) {
    const [name, value = ""] = option.split("=");
    const bytes = name === "size" ? parseGoSize(value, 1024) : undefined;
    if (bytes !== undefined) TmpfsOptions.SizeBytes = bytes;
    else if (name === "mode" && /^[0-7]+$/.test(value)) TmpfsOptions.Mode = Number.parseInt(value, 8);
    else if (option === "exec") TmpfsOptions.Options = [["exec"]];
    else if (option === "ro") ReadOnly = true;
    else if (!["", "rw", "noexec", "nosuid", "nodev"].includes(option)) {
      refuse("tmpfs", `the tmpfs of a service has no option ${option}: use size, mode, exec or ro`);
    }
  }
  return { Type: "tmpfs", Target, ReadOnly, TmpfsOptions };
}
