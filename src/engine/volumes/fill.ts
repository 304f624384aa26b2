import { existsSync } from "node:fs";
import { mkdir, open, rm } from "node:fs/promises";
import { join } from "node:path";
import { crashPoint } from "../../base/crash-point.ts";
import { EngineError } from "../../base/errors.ts";
import { startHelper } from "../files/process.ts";
import type { SnapshotMount } from "../runtime-spec/rootfs.ts";
import { volumePath } from "./directories.ts";

/**
 * Copies the image's files at `destination` into an empty volume, with owners, modes and links. A volume with files is
 * left alone, unless a daemon was killed while it filled it: then the rest is added. A mark for this is in `directory`,
 * beside the volume's files.
 */
export async function fillVolume(
  options: {
    readonly rootfs: readonly SnapshotMount[];
    readonly destination: string;
    readonly volume: { readonly directory: string; readonly mountpoint: string };
    readonly scratch: string;
  },
  signal: AbortSignal,
): Promise<void> {
  const { rootfs, destination, volume, scratch } = options;
  const mark = join(volume.directory, "being-filled");
  const files = volumePath(volume);
  const isEmpty = await files.isEmptyDirectory(signal);
  if (!isEmpty && !existsSync(mark)) return;
  await mkdir(scratch, { recursive: true, mode: 0o700 });
  await writeDurably(mark);
  crashPoint("volume.fill-begun");
  const request = { task: { kind: "fill", rootfs, destination, volumePath: volume.mountpoint }, scratch } as const;
  const missing = () => new EngineError("not-found", `cannot copy ${destination} into a volume: it does not exist`);
  // The copy is always completed, even if the caller gives up.
  await startHelper({ request, missing }, new AbortController().signal).done;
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
