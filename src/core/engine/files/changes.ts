import type { Stats } from "node:fs";
import { hasErrno, isMissing, unless } from "../../../lib/base/missing.ts";
import { isOpaque } from "../../kernel/files/mod.ts";
import { linkAt, lstatSync, readdirSync } from "./disk.ts";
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

/** @returns `hasChanges`: whether something below was listed; `hasOurs`: whether one of our mount points was skipped. */
function walk(
  context: Walk,
  directory: string,
  below: LowerDirectory,
): { readonly hasChanges: boolean; readonly hasOurs: boolean } {
  const { upper, lower, changes } = context;
  const before = changes.length;

  let hasOurs = false;
  const names = readDirectory(`${upper}${directory}`);
  for (const name of names) {
    const outcome = compareEntry(context, `${directory}/${name}`, below);
    if (outcome === "ours") hasOurs = true;
  }

  if (below === "hidden") {
    const kept = new Set(names);
    for (const name of readDirectory(`${lower}${directory}`)) {
      if (!kept.has(name)) changes.push({ path: `${directory}/${name}`, kind: "deleted" });
    }
  }
  return { hasChanges: changes.length > before, hasOurs };
}

/** Lists the changes at and below a path of the upper directory. Returns "ours" for a mount point that we have added. */
function compareEntry(context: Walk, path: string, below: LowerDirectory): "ours" | "compared" {
  const { upper, lower, changes } = context;
  const stat = lstatSync(`${upper}${path}`, { throwIfNoEntry: false });
  if (stat === undefined) return "compared";
  const old = below === "none" ? undefined : lstatSync(`${lower}${path}`, { throwIfNoEntry: false });

  if (isWhiteout(stat)) {
    if (old !== undefined && !ours.has(path)) changes.push({ path, kind: "deleted" });
    return "compared";
  }

  if (old === undefined && ours.has(path)) {
    if (stat.isDirectory()) walk(context, path, "none");
    return "ours";
  }

  const kind = stat.isDirectory()
    ? compareDirectory(context, { path, stat, old, below })
    : kindOf(context, path, stat, old);
  if (kind !== undefined) changes.push({ path, kind });
  return "compared";
}

interface Directory {
  readonly path: string;
  readonly stat: Stats;
  /** The lower layers' entry at its path. */
  readonly old: Stats | undefined;
  /** The state of its parent in the lower layers. */
  readonly below: LowerDirectory;
}

/** Lists the changes inside a directory, and returns how the directory itself has changed. */
function compareDirectory(context: Walk, { path, stat, old, below }: Directory): FileChange["kind"] | undefined {
  // An opaque directory hides the lower layers at every depth.
  const hidesLower = below === "hidden" || isOpaque(`${context.upper}${path}`);
  const state = hidesLower ? "hidden" : "merged";
  const inside = walk(context, path, old?.isDirectory() === true ? state : "none");

  if (old === undefined) return "added";
  if (inside.hasChanges) return "modified";

  // Our own mount points have changed the directory's time.
  const ignoresTime = inside.hasOurs;
  return differs(context, path, stat, old, ignoresTime) ? "modified" : undefined;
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
    (stat.isSymbolicLink() && linkAt(`${upper}${path}`) !== linkAt(`${lower}${path}`))
  );
}

/** Overlay marks a deleted file with a character device 0:0. */
function isWhiteout(stat: Stats): boolean {
  return stat.isCharacterDevice() && stat.rdev === 0;
}

function readDirectory(path: string): readonly string[] {
  const isGone = (error: unknown) => isMissing(error) || hasErrno(error, "ELOOP");
  return unless(isGone, () => readdirSync(path)) ?? [];
}
