import { hash } from "node:crypto";
import { mkdir, open, rm } from "node:fs/promises";
import { join } from "node:path";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError, hasCode, messageOf } from "../../../lib/base/errors.ts";
import { pathExists } from "../../../lib/base/missing.ts";
import { startHelper } from "../files/process.ts";
import { unmountSubpaths } from "../files/subpath.ts";
import { layersOf, locate, type SnapshotMount } from "../runtime-spec/rootfs.ts";
import { UserPath } from "../user-paths/user-path.ts";
import { volumesRoot } from "./directories.ts";
import { mountVolumeSubpath } from "./subpath-mount.ts";

export interface FillRequest {
  readonly rootfs: readonly SnapshotMount[];
  readonly destination: string;
  /** Empty for the whole volume. */
  readonly subpath: string;
  readonly scratch: string;
  /** Where the subpath is mounted meanwhile. */
  readonly mountDirectory: string;
}

interface FillOptions extends FillRequest {
  readonly volume: { readonly directory: string; readonly mountpoint: string };
}

/**
 * Copies the image's files at `destination` into an empty volume, with owners, modes and links. A volume with files is
 * left alone, unless a daemon was killed while it filled it: then the rest is added. A mark for this is in `directory`,
 * beside the volume's files.
 */
export async function fillVolume(options: FillOptions, signal: AbortSignal): Promise<void> {
  const { volume, subpath } = options;
  if (subpath !== "") return await fillSubpath(options, signal);
  await fillDirectory(options, { path: volume.mountpoint, mark: join(volume.directory, "being-filled") }, signal);
}

/** A subpath that is a file or cannot be written stays as it is. The container's start reports one that is missing. */
async function fillSubpath(options: FillOptions, signal: AbortSignal): Promise<void> {
  const { volume, subpath, mountDirectory } = options;
  const path = join(mountDirectory, "subpath");
  const mark = join(volume.directory, `being-filled-${hash("sha256", subpath)}`);
  try {
    await mountVolumeSubpath(volume, { subpath, place: path });
    const isDirectory = (await new UserPath(`${path}/.`, volumesRoot(volume)).stat(signal)) !== undefined;
    if (isDirectory) await fillDirectory(options, { path, mark }, signal);
  } catch (error) {
    // A read-only file system gives `invalid` too. The other two are the errors of NFS with root_squash.
    const isUnusable = hasCode(error, "invalid") || /permission denied|operation not permitted/i.test(messageOf(error));
    if (!isUnusable) throw error;
    await rm(mark, { force: true });
  } finally {
    unmountSubpaths(mountDirectory);
  }
}

async function fillDirectory(
  { rootfs, destination, volume, subpath, scratch }: FillOptions,
  { path, mark }: { readonly path: string; readonly mark: string },
  signal: AbortSignal,
): Promise<void> {
  const files = new UserPath(path, volumesRoot(volume));
  const isEmpty = await files.isEmptyDirectory(signal);
  const isBegun = pathExists(mark);
  if (!isEmpty && !isBegun) return;
  // Most images have nothing there, and a helper is a process.
  if (!isBegun && locate(layersOf(rootfs), destination) === undefined) return;
  await mkdir(scratch, { recursive: true, mode: 0o700 });
  await writeDurably(mark);
  crashPoint("volume.fill-begun");
  const task = { kind: "fill", rootfs, destination, volumePath: path, isSubpath: subpath !== "" } as const;
  const missing = () => new EngineError("not-found", `cannot copy ${destination} into a volume: it does not exist`);
  // The copy is always completed, even if the caller gives up.
  await startHelper({ request: { task, scratch }, missing }, new AbortController().signal).done;
  // The files must be on disk before the mark is deleted. After a power cut nobody would fill the volume again without
  // it.
  if (!(await files.isEmptyDirectory(signal))) await files.syncFileSystem(signal);
  crashPoint("volume.filled");
  await rm(mark, { force: true });
}

async function writeDurably(path: string): Promise<void> {
  const file = await open(path, "w", 0o600);
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}
