import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../base/errors.ts";

/** The most that a swarm's secret or config holds. */
export const maxFileBytes = 500 * 1024 - 1;
/** Each file of a directory becomes a config and a mount. */
export const maxFiles = 100;

export interface LocalFile {
  /** The path below the directory, with `/`. */
  readonly name: string;
  readonly data: Uint8Array;
  readonly isExecutable: boolean;
  /** Whether its mode keeps other users from reading it. */
  readonly isPrivate?: boolean;
}

export type LocalPath =
  /** Nothing is there, or a directory without files. */
  | { readonly kind: "empty" }
  | { readonly kind: "file"; readonly file: LocalFile }
  | { readonly kind: "directory"; readonly files: readonly LocalFile[] }
  | { readonly kind: "unusable"; readonly reason: string };

/** Reads a file or a directory of this computer, within the limits. */
export function readLocalPath(path: string): LocalPath {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return { kind: "empty" };
    if (!stats.isDirectory()) return { kind: "file", file: readFile(path, "") };
    const files: LocalFile[] = [];
    collect(path, { prefix: "", files });
    return files.length === 0 ? { kind: "empty" } : { kind: "directory", files };
  } catch (error) {
    return { kind: "unusable", reason: messageOf(error) };
  }
}

/** Links inside the directory are not followed, because a mount would not show their targets outside it either. */
function collect(directory: string, { prefix, files }: { readonly prefix: string; readonly files: LocalFile[] }): void {
  for (const entry of readdirSync(directory, { withFileTypes: true }).sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const [path, name] = [join(directory, entry.name), `${prefix}${entry.name}`];
    if (entry.isSymbolicLink()) throw new Error(`${name} is a symbolic link`);
    if (entry.isDirectory()) collect(path, { prefix: `${name}/`, files });
    else if (files.push(readFile(path, name)) > maxFiles) throw new Error(`it has more than ${maxFiles} files`);
  }
}

function readFile(path: string, name: string): LocalFile {
  const stats = statSync(path);
  if (!stats.isFile()) throw new Error(`${name || "it"} is not a regular file`);
  if (stats.size > maxFileBytes) throw new Error(`${name || "it"} has 500 KiB or more`);
  const data = readFileSync(path);
  // Windows has no execute bit, and Docker Desktop mounts all files with it.
  const isExecutable = process.platform === "win32" || (stats.mode & 0o100) !== 0;
  return { name, data, isExecutable, isPrivate: (stats.mode & 0o004) === 0 };
}
