import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { EngineError, hasCode, messageOf } from "../../../lib/base/errors.ts";
import { hasErrno, isMissing } from "../../../lib/base/missing.ts";
import { ConfinedPath, readAndClose } from "../../kernel/files/mod.ts";

/**
 * The file system of a stopped container, as its layer directories, top first. It is read without mounting, and links
 * are followed only inside it.
 */
type RootfsLayers = readonly string[];

const maximumFileBytes = 4 << 20;
const maximumLinks = 40;

/** A mount as containerd returns it. */
export interface SnapshotMount {
  readonly type: string;
  readonly source: string;
  readonly options: readonly string[];
}

/** The directories behind a snapshot's mounts, top first. */
export function layersOf(mounts: readonly SnapshotMount[]): RootfsLayers {
  const mount = mounts[0];
  if (mount === undefined) return [];
  if (mount.type !== "overlay") return [mount.source];
  const option = (name: string) => mount.options.find((text) => text.startsWith(`${name}=`))?.slice(name.length + 1);
  const upper = option("upperdir");
  return [...(upper === undefined ? [] : [upper]), ...(option("lowerdir")?.split(":") ?? [])];
}

/**
 * Creates `/.dockerenv`, as Docker does, because programs look for this file to detect a container. An existing file
 * stays.
 */
export function markRootfs(mounts: readonly SnapshotMount[]): void {
  const [upper] = layersOf(mounts);
  if (upper === undefined) return;
  try {
    // `wx` refuses an existing name, because a container that comes back from a backup may have a link there.
    writeFileSync(join(upper, ".dockerenv"), "", { flag: "wx", mode: 0o755 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
}

/**
 * Resolves a path inside the root file system. Symbolic links are resolved against its root, so `/etc -> /` in a
 * hostile image leads nowhere else. Undefined if it does not exist.
 */
export function locate(layers: RootfsLayers, path: string): ConfinedPath | undefined {
  let pending = path.split("/").filter(isStep);
  let resolved: string[] = [];
  for (let links = 0; pending.length > 0;) {
    const [name, ...rest] = pending as [string, ...string[]];
    pending = rest;
    if (name === "..") {
      resolved.pop();
      continue;
    }
    const found = find(layers, [...resolved, name]);
    if (found === undefined) return undefined;
    if (found.link === undefined) {
      resolved.push(name);
      continue;
    }
    links += 1;
    if (links > maximumLinks) return undefined;
    if (found.link.startsWith("/")) resolved = [];
    pending = [...found.link.split("/").filter(isStep), ...pending];
  }
  return find(layers, resolved)?.path;
}

/** The content of a small regular file; see `readSmallFile`. */
export function readTextFile(layers: RootfsLayers, path: string): string {
  const place = locate(layers, path);
  return place === undefined ? "" : readSmallFile(path, () => place.open());
}

/**
 * The same for a running container, through `/proc/PID/root`. Its processes may change the path at any time, so the
 * kernel resolves it inside the container's root, and no link leads out. Only regular files are read; devices and FIFOs
 * are not opened.
 */
export function readTextFileIn(root: string, path: string): string {
  return readSmallFile(path, () => new ConfinedPath(root, path).open("in-root"));
}

export interface Accounts {
  readonly passwd: string;
  readonly group: string;
}

/** Reads the user and group files below the descriptor of a running container's root. */
export function readAccountsIn(root: number): Accounts {
  const fileOf = (path: string) => readTextFileIn(`/proc/self/fd/${root}`, path);
  return { passwd: fileOf("/etc/passwd"), group: fileOf("/etc/group") };
}

/**
 * Opens a file, reads it and closes it. The text is empty if the path leads to no regular file, as when /dev/null is
 * mounted there.
 * @throws {EngineError} if the file is too large or cannot be read. Without its passwd file a user would get the group 0.
 */
export function readSmallFile(path: string, open: () => number): string {
  try {
    return readAndClose(open(), maximumFileBytes).toString("utf8");
  } catch (cause) {
    const isOtherKind = hasErrno(cause, "EINVAL") || hasCode(cause, "invalid");
    if (isMissing(cause) || hasErrno(cause, "ELOOP") || isOtherKind) return "";
    const code = hasErrno(cause, "EFBIG") ? "invalid" : "internal";
    throw new EngineError(code, `cannot read the container's ${path}: ${messageOf(cause)}`, { cause });
  }
}

const isStep = (part: string) => part !== "" && part !== ".";

/** Finds the topmost entry of that name, unless an upper layer has deleted it or one of its parents. */
function find(
  layers: RootfsLayers,
  parts: readonly string[],
): { readonly path: ConfinedPath; readonly link: string | undefined } | undefined {
  for (const layer of layers) {
    const state = entryIn(layer, parts);
    if (state === "absent") continue;
    if (state === "hidden") return undefined;
    return state;
  }
  return undefined;
}

function entryIn(
  layer: string,
  parts: readonly string[],
): "absent" | "hidden" | { readonly path: ConfinedPath; readonly link: string | undefined } {
  let path = new ConfinedPath(layer);
  for (const [index, name] of parts.entries()) {
    path = path.join(name);
    const stat = path.lstat();
    if (stat === undefined) return "absent";
    // Overlay marks a deleted file with a character device 0:0.
    if (stat.isCharacterDevice() && stat.rdev === 0) return "hidden";
    const isLast = index === parts.length - 1;
    if (isLast) return { path, link: stat.isSymbolicLink() ? path.readLink() : undefined };
    if (!stat.isDirectory()) return "hidden";
  }
  return { path, link: undefined };
}
