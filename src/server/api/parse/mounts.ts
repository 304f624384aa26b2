import * as z from "zod";
import { checkVolumeName, type MountSpec } from "../../../core/engine/mod.ts";
import { flag, integer, text, textMap } from "../../../lib/api/go-json.ts";
import { EngineError, invalid } from "../../../lib/base/errors.ts";
import { optional } from "./swarm-fields.ts";

const propagations = ["private", "rprivate", "shared", "rshared", "slave", "rslave"];
/**
 * The words that a mode can have, at most one of each kind. SELinux labels and the consistency options of other systems
 * have no effect.
 */
const modeKinds = [["ro", "rw"], ["z", "Z"], propagations, ["nocopy"], ["consistent", "cached", "delegated"]] as const;

/** compat: checks a mode by Docker's rules. Words must not be empty, and there may be only one of each kind. */
function isMode(mode: string): boolean {
  if (mode === "") return true;
  const seen = new Set<readonly string[]>();
  return mode.split(",").every((word) => {
    const kind = modeKinds.find((words: readonly string[]) => words.includes(word));
    if (kind === undefined || seen.has(kind)) return false;
    seen.add(kind);
    return true;
  });
}

/**
 * Parses `-v src:dst[:options]`.
 * @throws {EngineError} in Docker's words.
 */
export function parseBind(spec: string, volumeDriver = ""): MountSpec {
  const parts = spec.split(":");
  const [first = "", second = "", mode = ""] = parts;
  // compat: Docker answers 500 here; 400 has the same text and correctly blames the client.
  const wrong = invalid(`invalid volume specification: '${spec}'`);
  if (parts.length > 3 || first === "" || (parts.length === 2 && isMode(second))) throw wrong;
  if (!isMode(mode)) throw invalid(`invalid mode: ${mode}`);
  const [source, target] = parts.length === 1 ? ["", first] : [first, second];
  const words = mode === "" ? [] : mode.split(",");
  const type = source.startsWith("/") ? "bind" : "volume";
  const propagation = words.find((word) => propagations.includes(word)) ?? "";
  const prefix = `invalid volume specification: '${spec}': invalid mount config for type "${type}": `;
  checkTarget(target, (reason) => invalid(`${prefix}${reason}`));
  if (type === "bind" && words.includes("nocopy")) throw invalid(`${prefix}field VolumeOptions must not be specified`);
  if (type === "volume" && propagation !== "") throw invalid(`${prefix}field BindOptions must not be specified`);
  if (type === "volume") checkVolumeName(source);
  return {
    type,
    source: type === "bind" ? cleanPath(source) : source,
    target: cleanPath(target),
    readonly: words.includes("ro"),
    propagation,
    createSource: true,
    noCopy: words.includes("nocopy"),
    // compat: Docker shows this mode for volumes without one.
    mode: mode === "" && type === "volume" ? "z" : mode,
    ...(type === "volume" && volumeDriver !== "" ? { driver: volumeDriver } : {}),
  };
}

/** An element of `HostConfig.Mounts`. */
export const mountBody = z.object({
  Type: text,
  Source: text,
  Target: text,
  ReadOnly: flag,
  Consistency: text,
  BindOptions: optional(
    z.object({
      Propagation: text,
      NonRecursive: flag,
      CreateMountpoint: flag,
      ReadOnlyNonRecursive: flag,
      ReadOnlyForceRecursive: flag,
    }),
  ),
  VolumeOptions: optional(
    z.object({
      NoCopy: flag,
      Labels: textMap,
      Subpath: text,
      DriverConfig: optional(z.object({ Name: text, Options: textMap })),
    }),
  ),
  ImageOptions: optional(z.object({ Subpath: text })),
  TmpfsOptions: optional(
    z.object({ SizeBytes: integer, Mode: integer, Options: optional(z.array(z.array(z.string()))) }),
  ),
});

type MountBody = z.output<typeof mountBody>;

type Refuse = (reason: string) => EngineError;

/**
 * Parses a mount as `--mount` sends it.
 * @throws {EngineError} in Docker's words; `unsupported` for unknown kinds.
 */
export function parseMount(mount: MountBody): MountSpec {
  const refuse: Refuse = (reason) => invalid(`invalid mount config for type "${mount.Type}": ${reason}`);
  if (mount.Type === "cluster") {
    throw new EngineError("unsupported", "mounts of type cluster are not supported by this version");
  }
  checkTarget(mount.Target, refuse);
  if (mount.ImageOptions !== undefined && mount.Type !== "image") {
    throw refuse("field ImageOptions must not be specified");
  }
  switch (mount.Type) {
    case "bind":
      return parseBindMount(mount, refuse);
    case "volume":
      return parseVolumeMount(mount, refuse);
    case "tmpfs":
      return parseTmpfsMount(mount, refuse);
    case "image":
      return parseImageMount(mount, refuse);
    default:
      throw refuse("mount type unknown");
  }
}

const bare = { propagation: "", createSource: true, noCopy: false, mode: "" } as const;

function parseBindMount(mount: MountBody, refuse: Refuse): MountSpec {
  if (mount.Source === "") throw refuse("field Source must not be empty");
  if (!mount.Source.startsWith("/")) throw refuse(`invalid mount path: '${mount.Source}' mount path must be absolute`);
  if (mount.VolumeOptions !== undefined) throw refuse("field VolumeOptions must not be specified");
  const options = mount.BindOptions;
  const propagation = options?.Propagation ?? "";
  if (propagation !== "" && !propagations.includes(propagation))
    throw refuse(`invalid propagation mode: ${propagation}`);
  const [top, all] = [options?.ReadOnlyNonRecursive ?? false, options?.ReadOnlyForceRecursive ?? false];
  if ((top || all) && !mount.ReadOnly) {
    throw refuse(`field ${top ? "ReadOnlyNonRecursive" : "ReadOnlyForceRecursive"} needs ReadOnly to be set`);
  }
  if (top && all) throw refuse("fields ReadOnlyNonRecursive and ReadOnlyForceRecursive are mutually exclusive");
  if (all && propagation !== "" && propagation !== "rprivate") {
    throw refuse(`field ReadOnlyForceRecursive needs propagation rprivate, found ${propagation}`);
  }
  return {
    ...bare,
    type: "bind",
    source: cleanPath(mount.Source),
    target: cleanPath(mount.Target),
    readonly: mount.ReadOnly,
    propagation,
    createSource: options?.CreateMountpoint ?? false,
    ...(options?.NonRecursive === true ? { nonRecursive: true } : {}),
    ...(top || all ? { readonlyDepth: top ? "top" : "all" } : {}),
  };
}

function parseVolumeMount(mount: MountBody, refuse: Refuse): MountSpec {
  if (mount.BindOptions !== undefined) throw refuse("field BindOptions must not be specified");
  if (mount.Source === "" && mount.ReadOnly) throw refuse("must not set ReadOnly mode when using anonymous volumes");
  const options = mount.VolumeOptions;
  const subpath = options?.Subpath ?? "";
  checkSubpath(subpath, refuse);
  const driver = options?.DriverConfig;
  checkVolumeName(mount.Source);
  return {
    ...bare,
    type: "volume",
    source: mount.Source,
    target: cleanPath(mount.Target),
    readonly: mount.ReadOnly,
    noCopy: options?.NoCopy ?? false,
    mode: "z",
    ...(subpath === "" ? {} : { subpath }),
    ...(driver === undefined ? {} : { driver: driver.Name, driverOptions: driver.Options }),
    ...(options === undefined ? {} : { labels: options.Labels }),
  };
}

function parseImageMount(mount: MountBody, refuse: Refuse): MountSpec {
  if (mount.Source === "") throw refuse("field Source must not be empty");
  const subpath = mount.ImageOptions?.Subpath ?? "";
  checkSubpath(subpath, refuse);
  return {
    ...bare,
    type: "image",
    source: mount.Source,
    target: cleanPath(mount.Target),
    readonly: true,
    ...(subpath === "" ? {} : { subpath }),
  };
}

/** compat: volumes and images have the same text. */
function checkSubpath(subpath: string, refuse: Refuse): void {
  if (!subpath.startsWith("/") && depthOf(subpath.split("/")) >= 0) return;
  throw refuse("subpath must be a relative path within the volume");
}

/** The lowest level that a relative path reaches. It is negative if the path leads out. */
function depthOf(parts: readonly string[]): number {
  let [depth, lowest] = [0, 0];
  for (const part of parts) {
    if (part === "..") depth -= 1;
    else if (part !== "" && part !== ".") depth += 1;
    lowest = Math.min(lowest, depth);
  }
  return lowest;
}

function parseTmpfsMount(mount: MountBody, refuse: Refuse): MountSpec {
  if (mount.BindOptions !== undefined) throw refuse("field BindOptions must not be specified");
  if (mount.VolumeOptions !== undefined) throw refuse("field VolumeOptions must not be specified");
  if (mount.Source !== "") throw refuse("field Source must not be specified");
  const options = mount.TmpfsOptions;
  const words = [
    ...(mount.ReadOnly ? ["ro"] : []),
    ...(options !== undefined && options.SizeBytes > 0 ? [`size=${options.SizeBytes}`] : []),
    ...(options !== undefined && options.Mode > 0 ? [`mode=${options.Mode.toString(8)}`] : []),
    ...(options?.Options ?? []).map((option) => option.join("=")),
  ];
  return {
    ...bare,
    type: "tmpfs",
    source: "",
    target: cleanPath(mount.Target),
    readonly: mount.ReadOnly,
    tmpfsOptions: words.join(","),
  };
}

/**
 * Checks `--volumes-from container[:mode]`.
 * @throws {EngineError} in Docker's words.
 */
export function checkVolumesFrom(spec: string): string {
  if (spec === "") throw invalid("volumes-from specification cannot be an empty string");
  const at = spec.indexOf(":");
  const mode = at < 0 ? "" : spec.slice(at + 1);
  const words = mode.split(",");
  if (!isMode(mode) || words.some((word) => propagations.includes(word) || word === "nocopy")) {
    throw invalid(`invalid mode: ${mode}`);
  }
  return spec;
}

function checkTarget(target: string, refuse: Refuse): void {
  if (target === "") throw refuse("field Target must not be empty");
  if (cleanPath(target) === "/" && target.startsWith("/"))
    throw refuse("invalid specification: destination can't be '/'");
  if (!target.startsWith("/")) throw refuse(`invalid mount path: '${target}' mount path must be absolute`);
}

export function refuseDuplicates(targets: readonly string[]): void {
  const seen = new Set<string>();
  for (const target of targets) {
    if (seen.has(target)) throw invalid(`Duplicate mount point: ${target}`);
    seen.add(target);
  }
}

export function cleanPath(path: string): string {
  const out: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") out.pop();
    else if (part !== "" && part !== ".") out.push(part);
  }
  return `/${out.join("/")}`;
}
