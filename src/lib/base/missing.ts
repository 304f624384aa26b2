// Which errors of a file mean that there is nothing. All others, such as a failing disk or a lack of descriptors, say
// nothing about the file, and must not be read as "empty". The functions `if…` make handlers for a promise's `catch`.
import { statSync } from "node:fs";

/** Whether the error has one of these names of an errno. */
export function hasErrno(error: unknown, ...names: readonly string[]): boolean {
  return error instanceof Error && names.includes((error as NodeJS.ErrnoException).code ?? "");
}

/** Whether the path does not exist. */
export function isMissing(error: unknown): boolean {
  return hasErrno(error, "ENOENT", "ENOTDIR");
}

/** Unlike `existsSync`, this throws if it cannot tell. Links are followed. */
export function pathExists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}

/**
 * Whether the kernel does not show a file in /proc or of a cgroup. The errno depends on the moment at which a process
 * ends. Even root may not inspect every process, and any process can open a file whose path is too long to show.
 */
export function isNotShown(error: unknown): boolean {
  const isGone = isMissing(error) || hasErrno(error, "ESRCH", "ENXIO", "ENODEV");
  return isGone || hasErrno(error, "EACCES", "EPERM", "ENOTSUP", "ENAMETOOLONG");
}

/** Whether a system call has failed, for any reason. Only for callers that can go on without knowing what a file has. */
export function isUnreadable(error: unknown): boolean {
  return error instanceof Error && "syscall" in error;
}

/** The result of a synchronous call; undefined if it fails with an expected error. */
export function unless<T>(isExpected: (error: unknown) => boolean, call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    if (isExpected(error)) return undefined;
    throw error;
  }
}

/** Makes such a function `if…` for other errors. */
export function fallbackIf(isExpected: (error: unknown) => boolean) {
  return <T>(fallback: T) =>
    (error: unknown): T => {
      if (isExpected(error)) return fallback;
      throw error;
    };
}

export const ifMissing = fallbackIf(isMissing);
export const ifNotShown = fallbackIf(isNotShown);
export const ifUnreadable = fallbackIf(isUnreadable);
