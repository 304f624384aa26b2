import { readFileSync } from "node:fs";
import { hasErrno, unless } from "./missing.ts";

/** The text of a file; undefined if there is none. */
export function readOrUndefined(path: string): string | undefined {
  return readUnless((error) => hasErrno(error, "ENOENT"), path);
}

/** The text of a file; undefined after an expected error. */
export function readUnless(isExpected: (error: unknown) => boolean, path: string): string | undefined {
  return unless(isExpected, () => readFileSync(path, "utf8"));
}
