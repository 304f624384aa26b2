import { accessSync, constants } from "node:fs";
import { delimiter, isAbsolute, join } from "node:path";

/** Request header with which a joining node says why it cannot be one of several managers. */
export const managerProblemHeader = "weft-manager-fault";
/** Request header with the version of the joining node's etcd. */
export const etcdHeader = "weft-etcd";

/** The facts that a manager needs before it admits another one. */
export interface ManagerSupport {
  /** Why the node cannot be one of several managers; empty if it can. */
  readonly problem: string;
  /** The version of the node's etcd; empty if it has none. */
  readonly etcd: string;
}

/**
 * Why this host cannot be one of several managers, because it lacks the program that keeps their state; empty if it has
 * it. Costs nearly nothing.
 * @param program a path, or a name in PATH.
 */
export function findManagerProblem(program: string): string {
  const paths = isAbsolute(program)
    ? [program]
    : (process.env["PATH"] ?? "").split(delimiter).map((folder) => join(folder, program));
  const isThere = paths.some((path) => {
    try {
      accessSync(path, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
  return isThere ? "" : `etcd is missing on its host ("apt install etcd-server" on Debian)`;
}
