// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { create, equals } from "@bufbuild/protobuf";
import type { MountSpec } from "../../../core/engine/mod.ts";
import { contentLabel, contentUserLabel } from "../../../lib/base/content-manifest.ts";
import { invalid } from "../../../lib/base/errors.ts";
import {
  type Mount,
  Mount_BindOptions_Propagation,
  Mount_BindOptionsSchema,
  type Mount_TmpfsOptions,
  Mount_Type,
  Mount_VolumeOptionsSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { contentOf } from "../../shared/state/content-mounts.ts";
import { propagations } from "./mount-json.ts";

// This is the default, so the engine chooses.
const givenPropagations: typeof propagations = { ...propagations, [Mount_BindOptions_Propagation.RPRIVATE]: "" };

const bare = { propagation: "", createSource: false, noCopy: false, mode: "" } as const;

/** A mount whose templates are expanded. Pure. @throws {EngineError} `invalid` in Docker's words. */
export function expandMount(mount: Mount, expand: (text: string) => string): Mount {
  // compat: as it was typed.
  if (!mount.target.startsWith("/")) throw invalid(`invalid mount target, must be an absolute path: ${mount.target}`);
  const source = expand(mount.source);
  const target = expand(mount.target);
  const { volumeOptions: options } = mount;
  if (options === undefined) return { ...mount, source, target };
  const { driverConfig: driver } = options;
  const driverConfig = driver && { ...driver, name: expand(driver.name), options: expanded(driver.options, expand) };
  const volumeOptions = { ...options, labels: expanded(options.labels, expand) };
  return { ...mount, source, target, volumeOptions: driverConfig ? { ...volumeOptions, driverConfig } : volumeOptions };
}

/** A task's mount without templates, for the engine. Pure. @throws {EngineError} `invalid` in Docker's words. */
export function taskMount(mount: Mount): MountSpec {
  const { type, source, target, readonly } = mount;
  switch (type) {
    case Mount_Type.BIND:
      return bindMount(mount);
    case Mount_Type.VOLUME:
      return volumeMount(mount);
    case Mount_Type.TMPFS:
      if (source !== "") throw invalid("invalid tmpfs source, source must be empty");
      return {
        ...bare,
        type: "tmpfs",
        source,
        target,
        readonly,
        tmpfsOptions: tmpfsOptions(mount.tmpfsOptions, readonly),
      };
    default:
      throw invalid(
        `invalid mount type: ${type === Mount_Type.CLUSTER ? "cluster" : type === Mount_Type.NPIPE ? "npipe" : type}`,
      );
  }
}

function bindMount({ source, target, readonly, bindOptions: options, volumeOptions: foreign }: Mount): MountSpec {
  // compat: both texts
  if (!source.startsWith("/")) throw invalid(`invalid bind mount source, must be an absolute path: ${source}`);
  if (foreign !== undefined && !equals(Mount_VolumeOptionsSchema, foreign, create(Mount_VolumeOptionsSchema))) {
    throw invalid('invalid mount config for type "bind": field VolumeOptions must not be specified');
  }
  return {
    ...bare,
    type: "bind",
    source,
    target,
    readonly,
    propagation: givenPropagations[options?.propagation ?? Mount_BindOptions_Propagation.RPRIVATE] ?? "",
    createSource: options?.createmountpoint ?? false,
    ...(options?.nonrecursive === true ? { nonRecursive: true } : {}),
    ...(options?.readonlynonrecursive === true ? { readonlyDepth: "top" as const } : {}),
    ...(options?.readonlyforcerecursive === true ? { readonlyDepth: "all" as const } : {}),
  };
}

function volumeMount(mount: Mount): MountSpec {
  const { source, target, readonly, volumeOptions: options, bindOptions: foreign } = mount;
  // compat: both texts
  if (source.startsWith("/")) throw invalid(`invalid volume mount source, must not be an absolute path: ${source}`);
  if (foreign !== undefined && !equals(Mount_BindOptionsSchema, foreign, create(Mount_BindOptionsSchema))) {
    throw invalid('invalid mount config for type "volume": field BindOptions must not be specified');
  }
  const image = contentOf(mount)?.image;
  if (image !== undefined && source === "")
    return { ...bare, type: "image", source: image, target, readonly: true, subpath: options?.subpath ?? "" };
  // These two belong to the mount. On the volume they would soon be outdated.
  const { [contentLabel]: _image, [contentUserLabel]: _user, ...labels } = options?.labels ?? {};
  const driver = options?.driverConfig;
  return {
    ...bare,
    type: "volume",
    source,
    target,
    readonly,
    createSource: true,
    mode: "z",
    noCopy: options?.nocopy ?? false,
    ...(options === undefined ? {} : { labels }),
    ...(options === undefined || options.subpath === "" ? {} : { subpath: options.subpath }),
    // Without a name it is the driver `local`. Stacks mount NFS by its options.
    ...(driver === undefined ? {} : { driver: driver.name, driverOptions: driver.options }),
  };
}

function tmpfsOptions(options: Mount_TmpfsOptions | undefined, readonly: boolean): string {
  const sizeBytes = options?.sizeBytes ?? 0n;
  // compat: as typed, in the kernel's own bits.
  const mode = (options?.mode ?? 0) & 0o7777;
  const more: unknown = options === undefined || options.options === "" ? [] : JSON.parse(options.options);
  if (!Array.isArray(more)) throw invalid(`invalid tmpfs options: ${options?.options}`);
  return [
    ...(readonly ? ["ro"] : []),
    ...(sizeBytes > 0n ? [`size=${sizeBytes}`] : []),
    ...(mode > 0 ? [`mode=${mode.toString(8)}`] : []),
    ...more.map((words: readonly string[]) => words.join("=")),
  ].join(",");
}

const goSetuid = 1 << 23;
const goSetgid = 1 << 22;
const goSticky = 1 << 20;

/**
 * The Unix permissions in a Go file mode, which keeps the special bits elsewhere (reference: swarm-control-plane 14
 * U15).
 */
export function permissionsOf(goMode: number): number {
  const special = ((goMode & goSetuid) !== 0 ? 0o4000 : 0) | ((goMode & goSetgid) !== 0 ? 0o2000 : 0);
  return (goMode & 0o777) | special | ((goMode & goSticky) !== 0 ? 0o1000 : 0);
}

function expanded(
  texts: Readonly<Record<string, string>>,
  expand: (text: string) => string,
): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(texts).map(([name, value]) => [name, expand(value)]));
}
