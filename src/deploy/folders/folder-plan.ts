// Decides whether a folder is sent, and says what that means for its volume. Pure.
import { createHash } from "node:crypto";
import { posix } from "node:path";
import { type ContentEntry, type ContentManifest, isAtOrBelow } from "../../base/content-manifest.ts";
import { shell } from "../../base/foreign-text.ts";
import type { Folder } from "../stack/model.ts";
import type { Copies } from "./folder-copies.ts";

const maxNamedPaths = 10;

export type FolderPlan = { readonly notes: readonly string[] } & (
  | { readonly kind: "refuse"; readonly reason: string }
  /** Each service keeps the image that it has. */
  | { readonly kind: "keep" }
  /** `applied` is the image that has brought exactly these files to the volume, if any. */
  | { readonly kind: "send"; readonly manifest: ContentManifest; readonly applied: string | undefined }
);

interface Situation {
  readonly entries: readonly ContentEntry[];
  /** Why some of this computer's files could not be read. */
  readonly errors: readonly string[];
  readonly overwrite: readonly string[];
  readonly copies: Copies;
  readonly isDeployed: boolean;
  readonly isOneOff: boolean;
  /** The services that could still write to the volume when another task changes it. */
  readonly writers: readonly string[];
}

export function planFolder(
  folder: Folder,
  { entries, errors, overwrite, copies, isDeployed, isOneOff, writers }: Situation,
): FolderPlan {
  const refuse = (reason: string) => ({ kind: "refuse", reason, notes: [] }) as const;
  const [copy] = copies.found;
  const [error] = errors;
  if (!folder.hasLocalFiles && overwrite.length > 0)
    return refuse("it has no files on this computer, so it cannot overwrite any");
  if (!folder.hasLocalFiles && (isDeployed || copy?.image)) return { kind: "keep", notes: [] };
  if (copies.error !== undefined) {
    const problem = `cannot compare it with the volume ${folder.volume} on ${copies.error}`;
    if (!isDeployed || overwrite.length > 0) return refuse(problem);
    return { kind: "keep", notes: [`${problem}; changes are not sent`] };
  }
  if (overwrite.length > 0 && writers.length > 0) {
    const command = `docker service scale ${writers.map((name) => `${name}=0`).join(" ")}`;
    return refuse(
      `several tasks mount it, so --overwrite would replace files that are in use. First stop the services that write to it: ${command}`,
    );
  }
  if (overwrite.length > 0 && isDeployed && copy === undefined)
    return refuse(
      `no node is known to have the volume ${folder.volume}, so it cannot be overwritten: start a task that mounts it`,
    );
  if (isOneOff && isDeployed) {
    const changed = copy?.changed ?? [];
    const note = `the volume lacks your changes to ${listPaths(folder, changed)}: weft deploy sends them`;
    return { kind: "keep", notes: changed.length === 0 ? [] : [note] };
  }
  if (error !== undefined && (!copy?.image || overwrite.length > 0))
    return refuse(`cannot read all of it: ${error}${error.startsWith("EACCES") ? ". Deploy as a user who can" : ""}`);
  const conflicts = [...new Set(copies.found.flatMap((one) => one.conflicts))];
  if (conflicts.length > 0) {
    const replaced = conflicts.length > maxNamedPaths ? [""] : conflicts;
    return refuse(
      `both this computer and a container have changed ${listPaths(folder, conflicts)}. To keep the container's files, undo your change or move ${folder.relative} away. To replace them, add ${overwriteOptions(folder, replaced)}; for a database, name its whole directory`,
    );
  }
  const notes = error === undefined ? [] : [`files that cannot be read are not sent: ${error}`];
  if (copy !== undefined && error === undefined && copy.missing.length > 0) {
    const [paths, options] = [listPaths(folder, copy.missing), overwriteOptions(folder, copy.missing)];
    notes.push(`this computer lacks ${paths}, which the volume keeps. To delete that, add ${options}`);
  }
  const isSame = copies.found.every(({ changed, image }) => changed.length === 0 && image === copy?.image);
  const applied = isSame && overwrite.length === 0 ? copy?.image || undefined : undefined;
  if (overwrite.length > 0)
    notes.push(`replaces ${listPaths(folder, overwrite)}, with all that containers wrote there`);
  if (copy?.image && copy.changed.length > 0) notes.push(`updates ${listPaths(folder, copy.changed)}`);
  const versions = copies.found.map(({ version }) => version);
  const time = overwrite.length > 0 && copy !== undefined && { comparedAtMs: copy.comparedAtMs };
  return {
    kind: "send",
    manifest: { entries: copy?.entries ?? entries, overwrite, versions, ...time },
    applied,
    notes,
  };
}

export function digestOf(manifest: ContentManifest): string {
  return createHash("sha256").update(JSON.stringify(manifest)).digest("hex");
}

/** Those of the user's paths that are in the folder, relative to it, without the ones that others include. */
export function pathsIn({ relative }: Pick<Folder, "relative">, given: readonly string[]): readonly string[] {
  const clean = (path: string) => posix.normalize(`${path.replaceAll("\\", "/")}/`).replace(/^\.\/$/, "");
  const root = clean(relative);
  const paths = [...new Set(given.map(clean))]
    .filter((path) => path.startsWith(root))
    .map((path) => path.slice(root.length, -1))
    .filter((path) => !/^(?:\/|\.\.(?:\/|$))/.test(path));
  return paths.filter((path) => !paths.some((other) => other !== path && isAtOrBelow(path, other)));
}

function listPaths(folder: Folder, paths: readonly string[]): string {
  const named = paths.slice(0, maxNamedPaths).map((path) => shown(folder, path));
  return `${named.join(", ")}${paths.length > maxNamedPaths ? ` and ${paths.length - maxNamedPaths} more` : ""}`;
}

function overwriteOptions(folder: Folder, paths: readonly string[]): string {
  return paths
    .slice(0, maxNamedPaths)
    .map((path) => shell`--overwrite ${shown(folder, path)}`)
    .join(" ");
}

function shown({ relative }: Folder, path: string): string {
  return path === "" ? relative : `${relative.replace(/\/$/, "")}/${path}`;
}
