// Decides what a mount of a path in the project's folder becomes, since nodes do not have that folder.
import { posix } from "node:path";
import type { LocalFile, LocalPath } from "../compose/local-paths.ts";
import type { Translation } from "./model.ts";

/** Files that only make git keep a directory. */
export const placeholderPattern = /(?:^|\/)\.(?:gitkeep|keep|gitignore)$/;
/** A volume with content has another layout than one that began empty, so it has another name. */
export const contentSuffix = "-content";

export type ProjectPath =
  /** Configs and secrets. */
  | { readonly kind: "files"; readonly files: readonly LocalFile[] }
  /** A volume that began empty. Files that this user cannot read do not count. */
  | { readonly kind: "volume"; readonly volume: string; readonly hasLocalFiles: boolean }
  /** An image with the files of `source`. It fills the volume, or without one is mounted read-only. */
  | {
      readonly kind: "content";
      readonly source: string;
      readonly volume: string | undefined;
      readonly hasLocalFiles: boolean;
      /** The mounted path below `source`. */
      readonly subpath: string;
    }
  | { readonly kind: "refused"; readonly reason: string };

export function projectPathOf(source: string, translation: Translation): ProjectPath {
  const { project, readPath, knownVolumes } = translation;
  const found = readPath(source);
  const isWritten = isWrittenByAny(source, translation);
  const volume = volumeNameOf(source, translation);
  const known = [`${volume}${contentSuffix}`, volume].find((name) => knownVolumes.has(name));
  const hasLocalFiles = found.kind !== "empty" && !(hasOnlyPlaceholders(found) && (isWritten || known !== undefined));
  const content = { kind: "content", source, hasLocalFiles, subpath: "" } as const;
  const paths = [...project.localPaths.keys()].sort((a, b) => a.length - b.length);
  const outers = isFile(found) ? [] : paths.filter((other) => isBelow(source, other));
  if (known !== undefined && (isWritten || !hasLocalFiles)) {
    const [around] = outers.map((other) => project.localPaths.get(other));
    if (around !== undefined) {
      const reason = `is the volume ${known}, whose files ${around} would not show: mount the parts of ${around} one by one`;
      return { kind: "refused", reason };
    }
    if (known !== volume) return { ...content, volume: known };
    if (hasLocalFiles && !isFile(found)) return { kind: "volume", volume, hasLocalFiles: found.kind !== "unusable" };
  }
  if (found.kind === "file") return { kind: "files", files: [found.file] };
  const writtenOuter = outers.find((other) => isWrittenByAny(other, translation));
  const outer =
    writtenOuter === undefined || known !== undefined ? undefined : projectPathOf(writtenOuter, translation);
  if (outer?.kind === "content") {
    const below = source.slice(outer.source.length + 1).replaceAll("\\", "/");
    return { ...outer, subpath: posix.join(outer.subpath, below) };
  }
  if (found.kind === "unusable") return { kind: "refused", reason: `cannot be sent to the nodes: ${found.reason}` };
  const overlap = hasLocalFiles
    ? outers.find((other) => isWritten || other === writtenOuter)
    : paths.find((other) => isBelow(other, source) || isBelow(source, other));
  if (overlap !== undefined) {
    const reason = `overlaps with ${project.localPaths.get(overlap)}: use a named volume with subpath`;
    return { kind: "refused", reason };
  }
  if (!hasLocalFiles) {
    if (isWritten || known !== undefined) return { kind: "volume", volume, hasLocalFiles };
    return { kind: "refused", reason: "does not exist or has no files: create it, or remove the mount" };
  }
  if (isWritten) return { ...content, volume: `${volume}${contentSuffix}` };
  return found.kind === "directory" ? { kind: "files", files: found.files } : { ...content, volume: undefined };
}

/** The name that the path has as a volume that began empty. */
export function volumeNameOf(source: string, { project }: Pick<Translation, "project">): string {
  return `${project.name}_${slug(project.localPaths.get(source) ?? source)}`;
}

/** Turns a path into a part of a volume's name. Different paths give different names. */
export function slug(path: string): string {
  const escaped = posix
    .normalize(path)
    .replace(/^\/|\/$/g, "")
    .replace(/[^a-zA-Z0-9./]/g, (letter) => `-${letter.charCodeAt(0).toString(16)}-`);
  return `.${escaped.replaceAll("/", "_")}`;
}

function isFile(found: LocalPath): boolean {
  return found.kind === "file" || (found.kind === "large" && !found.isDirectory);
}

function hasOnlyPlaceholders(found: LocalPath): boolean {
  return found.kind === "directory" && found.files.every(({ name }) => placeholderPattern.test(name));
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(directory) && /^[\\/]/.test(path.slice(directory.length));
}

function isWrittenByAny(source: string, { project }: Translation): boolean {
  return project.services
    .values()
    .some(({ volumes = [] }) => volumes.some((one) => one.source === source && one.read_only !== true));
}
