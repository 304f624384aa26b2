// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { closeSync, fstatSync, mkdirSync, readdirSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EngineError } from "../../../lib/base/errors.ts";
import { isMissing, unless } from "../../../lib/base/missing.ts";
import { ConfinedPath, mountAt, mountFlags, unmountAt } from "../../kernel/files/mod.ts";

/**
 * Opens a part of a volume, with all links resolved inside the volume, and mounts it below the exec root. The runtime
 * then mounts that place, which no container can replace by a link.
 */

/** @throws {EngineError} in Docker's words. */
export function mountSubpath(volumePath: string, subpath: string, place: string): void {
  let fd: number;
  try {
    fd = new ConfinedPath(volumePath, subpath).find("beneath");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const shown = join(volumePath, subpath);
    const text =
      code === "EXDEV" || code === "ELOOP"
        ? `path ${JSON.stringify(shown)} escapes the volume`
        : `cannot access path ${JSON.stringify(shown)}: ${code === "ENOENT" ? "no such file or directory" : code}`;
    throw new EngineError("invalid", text, { cause: error });
  }
  try {
    if (fstatSync(fd).isDirectory()) mkdirSync(place, { recursive: true, mode: 0o700 });
    else {
      mkdirSync(join(place, ".."), { recursive: true, mode: 0o700 });
      writeFileSync(place, "");
    }
    unmountAt(place, "lazily");
    mountAt(`/proc/self/fd/${fd}`, place, { flags: mountFlags.bind | mountFlags.recursive });
    mountAt("none", place, { flags: mountFlags.private | mountFlags.recursive });
  } finally {
    closeSync(fd);
  }
}

/** Removes the mounts of all subpaths of one user, who may be dead. */
export function unmountSubpaths(directory: string): void {
  const names = unless(isMissing, () => readdirSync(directory));
  if (names === undefined) return;
  for (const name of names) {
    const place = join(directory, name);
    while (unmountAt(place, "lazily"));
    // This is not recursive: if the place is still mounted, these are the volume's own files.
    try {
      rmdirSync(place);
    } catch {
      rmSync(place, { force: true });
    }
  }
  rmdirSync(directory);
}
