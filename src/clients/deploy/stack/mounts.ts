import { posix } from "node:path";
import { contentLabel, contentName, contentUserLabel } from "../../../lib/base/content-manifest.ts";
import { shell } from "../../../lib/base/foreign-text.ts";
import { parseGoSize } from "../../../lib/base/go-values.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import type { LocalFile } from "../compose/local-paths.ts";
import type { ComposeMount, ComposeService, ComposeVolume } from "../compose/model.ts";
import { mountedFile } from "./files.ts";
import { cleanPath, type FileReference, type Mount, type ProjectMount, swarmName, type Translation } from "./model.ts";
import { contentSuffix, projectPathOf, slug, volumeNameOf } from "./project-paths.ts";

export interface Storage {
  readonly mounts: Mount[];
  readonly secrets: FileReference[];
  readonly configs: FileReference[];
  readonly projectMounts: ProjectMount[];
}

const recursionOptions = {
  enabled: {},
  disabled: { NonRecursive: true },
  writable: { ReadOnlyNonRecursive: true },
  readonly: { ReadOnlyForceRecursive: true },
} as const;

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
      const local = translateLocalPath(mount, { service: name, relative }, translation);
      storage.mounts.push(...(local.mounts ?? []));
      storage.secrets.push(...(local.secrets ?? []));
      storage.configs.push(...(local.configs ?? []));
      storage.projectMounts.push(...(local.projectMounts ?? []));
    } else {
      const BindOptions = {
        Propagation: bind?.propagation,
        CreateMountpoint: bind?.create_host_path,
        ...recursionOptions[bind?.recursive ?? "enabled"],
      };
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
    Labels: { ...labels, ...mount.volume?.labels, [stackLabel]: project.name },
    DriverConfig: (driver ?? Options) === undefined ? undefined : { Name: driver, Options },
  };
  const VolumeOptions = { NoCopy: mount.volume?.nocopy, Subpath: mount.volume?.subpath, ...created };
  return { Type: "volume", Source: name, Target: mount.target ?? "", ReadOnly: mount.read_only, VolumeOptions };
}

function translateLocalPath(
  mount: ComposeMount,
  { service, relative }: { readonly service: string; readonly relative: string },
  translation: Translation,
): Partial<Storage> {
  const { project, note, refuse } = translation;
  const { source = "", target = "", read_only: isReadOnly = false } = mount;
  const path = projectPathOf(source, translation);
  const plain = volumeNameOf(source, translation);
  const withContent = `${plain}${contentSuffix}`;
  const projectMount = {
    relative,
    target: cleanPath(target),
    volume: translation.knownVolumes.has(withContent) ? withContent : plain,
  };
  switch (path.kind) {
    case "refused":
      refuse("volumes", `${relative} ${path.reason}`);
      return {};
    case "files": {
      if (!isReadOnly) note("volumes", `${relative} is sent to the nodes as a read-only copy; add :ro to confirm that`);
      const send = (file: LocalFile) => mountedFile(file, target, translation);
      return {
        secrets: path.files.filter((file) => file.isPrivate).map(send),
        configs: path.files.filter((file) => !file.isPrivate).map(send),
        projectMounts: [projectMount],
      };
    }
    case "volume": {
      const { volume: name, hasLocalFiles: isUnsent } = path;
      const text = isUnsent
        ? `${relative} began empty, and stays the volume ${name}; to replace that with this computer's files, add ${shell`--overwrite ${relative}`}`
        : `${relative} has no files to send, so it is the volume ${name} on the task's node`;
      note("volumes", text);
      return { mounts: [volumeMount(mount, { name }, translation)], projectMounts: [{ ...projectMount, isUnsent }] };
    }
    case "content": {
      const { kind: _, ...rest } = path;
      const folder = { ...rest, relative: project.localPaths.get(path.source) ?? relative };
      const { volume: name } = folder;
      if (name !== undefined && !translation.knownVolumes.has(name))
        note(
          "volumes",
          `${relative} is sent to the volume ${name}, which ties the task to its node; add :ro if no container writes to it`,
        );
      // `folders/` puts in the image.
      const labels = { [contentLabel]: "", [contentUserLabel]: service };
      const volume = { nocopy: true, subpath: posix.join(contentName, path.subpath) };
      return {
        mounts: [volumeMount({ ...mount, volume }, { name, labels }, translation)],
        projectMounts: [{ ...projectMount, volume: name ?? projectMount.volume, folder }],
      };
    }
  }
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
