import type { Stats } from "node:fs";
import { formatGoTime, nanoTimeOf } from "../../../lib/base/go-time.ts";
import { linkAt, lstatSync, modifiedNs } from "./disk.ts";
import type { PathStat } from "./model.ts";

// The bits for the type of a file in Go's os.FileMode.
const goKinds = {
  directory: 2 ** 31,
  symlink: 2 ** 27,
  device: 2 ** 26,
  fifo: 2 ** 25,
  socket: 2 ** 24,
  character: 2 ** 21,
} as const;
const goBits: readonly (readonly [unix: number, go: number])[] = [
  [0o4000, 2 ** 23],
  [0o2000, 2 ** 22],
  [0o1000, 2 ** 20],
];

/** The type and permissions in one number, as in Go's os.FileMode. */
export function goMode(stat: Stats): number {
  let mode = stat.mode & 0o777;
  for (const [unix, go] of goBits) if ((stat.mode & unix) !== 0) mode += go;
  if (stat.isDirectory()) mode += goKinds.directory;
  else if (stat.isSymbolicLink()) mode += goKinds.symlink;
  else if (stat.isFIFO()) mode += goKinds.fifo;
  else if (stat.isSocket()) mode += goKinds.socket;
  else if (stat.isBlockDevice()) mode += goKinds.device;
  else if (stat.isCharacterDevice()) mode += goKinds.device + goKinds.character;
  return mode;
}

/**
 * The client's path, absolute and without `.` and `..`, except a last slash or dot. A last slash requests a link's
 * target, a last dot for a directory's content.
 */
export function absolutePath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  const clean = `/${parts.join("/")}`;
  // compat: `./` too requests the content.
  if (baseName(path) === ".") return clean === "/" ? "/." : `${clean}/.`;
  return path.endsWith("/") && clean !== "/" ? `${clean}/` : clean;
}

/** Does the same as Go's `filepath.Base`. */
export function baseName(path: string): string {
  const trimmed = path.replace(/\/+$/, "");
  return trimmed === "" ? "/" : trimmed.slice(trimmed.lastIndexOf("/") + 1);
}

/** @throws with `code` ENOENT and the like. */
export function statPath(path: string): PathStat {
  const stat = lstatSync(path);
  return {
    name: baseName(path),
    sizeBytes: stat.size,
    mode: goMode(stat),
    mtime: formatGoTime(nanoTimeOf(modifiedNs(path))),
    linkTarget: stat.isSymbolicLink() ? follow(path) : "",
  };
}

const maximumLinks = 255;

/** The path that remains after following all links. Parts that do not exist are used as written. */
export function follow(path: string): string {
  let pending = path.split("/");
  let resolved: string[] = [];
  let links = 0;
  while (pending.length > 0) {
    const [part, ...rest] = pending as [string, ...string[]];
    pending = rest;
    if (part === "" || part === ".") continue;
    if (part === "..") {
      resolved.pop();
      continue;
    }
    const next = [...resolved, part];
    const target = linkAt(`/${next.join("/")}`);
    if (target === undefined) {
      resolved = next;
      continue;
    }
    links += 1;
    if (links > maximumLinks) throw Object.assign(new Error(`too many links in ${path}`), { code: "ELOOP" });
    if (target.startsWith("/")) resolved = [];
    pending = [...target.split("/"), ...pending];
  }
  return `/${resolved.join("/")}`;
}
