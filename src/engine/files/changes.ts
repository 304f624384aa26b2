import type { Stats } from "node:fs";
import { isOpaque } from "../../kernel/files/mod.ts";
import { lstatSync, readdirSync, readlinkSync } from "./disk.ts";
import type { FileChange } from "./model.ts";

/** Mount points that the engine and the runtime create. They are not changes by the container. */
const ours = new Set([
  "/.dockerenv",
  "/dev",
  "/dev/console",
  "/dev/mqueue",
  "/dev/pts",
  "/dev/shm",
  "/etc/hostname",
  "/etc/hosts",
  "/etc/mtab",
  "/etc/resolv.conf",
  "/proc",
  "/sbin/docker-init",
  "/sys",
]);

/**
 * Differences between an overlay's upper directory and the layers below it, by path. A directory is listed if
 * something in it is. Only reads the upper directory. Expects `upper` and `lower` as directories; never follows
 * links.
 */
export function findChanges(upper: string, lower: string): readonly FileChange[] {
  const changes: FileChange[] = [];
  walk({ upper, lower, changes }, "", "merged");
  return changes.sort((a, b) => (a.path < b.path ? -1 : 1));
}

interface Walk {
  readonly upper: string;
  readonly lower: string;
  readonly changes: FileChange[];
}

/** The state of the lower layers' directory of the same path. */
type LowerDirectory = "merged" | "hidden" | "none";

/** @returns `hasChanges`: whether something below was listed; `passed`: whether one of our own files was skipped. */
function walk(
  context: Walk,
  directory: string,
  below: LowerDirectory,
): { readonly hasChanges: boolean; readonly passed: boolean } {
  const { upper, lower, changes } = context;
  const before = changes.length;
  let passed = false;
  const names = readDirectory(`${upper}${directory}`);
  for (const name of names) {
    const path = `${directory}/${name}`;
    const stat = lstatSync(`${upper}${path}`, { throwIfNoEntry: false });
    if (stat === undefined) continue;
    const old = below === "none" ? undefined : lstatSync(`${lower}${path}`, { throwIfNoEntry: false });
    if (isWhiteout(stat)) {
      if (old !== undefined && !ours.has(path)) changes.push({ path, kind: "deleted" });
      continue;
    }
    if (old === undefined && ours.has(path)) {
      passed = true;
      if (stat.isDirectory()) walk(context, path, "none");
      continue;
    }
    if (!stat.isDirectory()) {
      const kind = kindOf(context, path, stat, old);
      if (kind !== undefined) changes.push({ path, kind });
      continue;
    }
    // An opaque directory hides the lower layers at every depth.
    const state = below === "hidden" || isOpaque(`${upper}${path}`) ? "hidden" : "merged";
    const inside = walk(context, path, old?.isDirectory() === true ? state : "none");
    if (old === undefined) changes.push({ path, kind: "added" });
    else if (inside.hasChanges || differs(context, path, stat, old, inside.passed))
      changes.push({ path, kind: "modified" });
  }
  if (below === "hidden") {
    const kept = new Set(names);
    for (const name of readDirectory(`${lower}${directory}`)) {
      if (!kept.has(name)) changes.push({ path: `${directory}/${name}`, kind: "deleted" });
    }
  }
  return { hasChanges: changes.length > before, passed };
}

function kindOf(context: Walk, path: string, stat: Stats, old: Stats | undefined): FileChange["kind"] | undefined {
  if (old === undefined) return "added";
  return differs(context, path, stat, old, false) ? "modified" : undefined;
}

/** Whether a file was changed. A file that was only copied up to the upper directory does not count. */
function differs({ upper, lower }: Walk, path: string, stat: Stats, old: Stats, ignoresTime: boolean): boolean {
  const isDirectory = stat.isDirectory() && old.isDirectory();
  return (
    stat.mode !== old.mode ||
    stat.uid !== old.uid ||
    stat.gid !== old.gid ||
    stat.rdev !== old.rdev ||
    (!isDirectory && stat.size !== old.size) ||
    (!ignoresTime && stat.mtimeMs !== old.mtimeMs) ||
    (stat.isSymbolicLink() && linkOf(`${upper}${path}`) !== linkOf(`${lower}${path}`))
  );
}

/** Overlay marks a deleted file with a character device 0:0. */
function isWhiteout(stat: Stats): boolean {
  return stat.isCharacterDevice() && stat.rdev === 0;
}

function readDirectory(path: string): readonly string[] {
  try {
    return readdirSync(path);
  } catch {
    return [];
  }
}

function linkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return "";
  }
}
