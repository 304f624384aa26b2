// Tells what is at a path, and changes links and empty directories.
import {
  accessSync,
  constants,
  lstatSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { hasErrno, pathExists } from "./missing.ts";

/** Whether something has this path, be it a symbolic link whose target is missing. */
export function isPresent(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}

/** The target of a symbolic link; undefined for anything else. */
export function linkTarget(path: string): string | undefined {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ? readlinkSync(path) : undefined;
}

/** Whether this is a directory, and not a link to one. */
export function isDirectory(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

/** Whether the path is the directory or below it. */
export function isWithin(path: string, directory: string): boolean {
  return directory === "/" || path === directory || path.startsWith(`${directory}/`);
}

/** The path without links, or the same one if nothing is there. */
export function realPathOrSame(path: string): string {
  return pathExists(path) ? realpathSync(path) : path;
}

/** Whether both paths lead to one file or directory. */
export function isSameFile(one: string, other: string): boolean {
  const [a, b] = [one, other].map((path) => statSync(path, { bigint: true, throwIfNoEntry: false }));
  return a !== undefined && a.dev === b?.dev && a.ino === b.ino;
}

/** Whether this user lacks the right to write to a file, which a connection to a socket needs. */
export function isDenied(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}

/** Makes a link, or changes where an existing one leads, in one step. */
export function ensureLink(path: string, target: string): void {
  if (linkTarget(path) === target) return;
  const fresh = join(dirname(path), ".weft-link");
  rmSync(fresh, { force: true });
  symlinkSync(target, fresh);
  renameSync(fresh, path);
}

/** This path if it is free, or else a longer one. */
export function unusedName(path: string): string {
  return isPresent(path) ? unusedName(`${path}.old`) : path;
}

/** Removes an empty directory, and leaves anything else, also a mount point. */
export function removeIfEmpty(path: string): void {
  try {
    rmdirSync(path);
  } catch (error) {
    if (!hasErrno(error, "ENOENT", "ENOTEMPTY", "ENOTDIR", "EBUSY")) throw error;
  }
}
