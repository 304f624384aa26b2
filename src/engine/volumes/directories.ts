import { mkdir } from "node:fs/promises";
import { EngineError } from "../../base/errors.ts";
import { missingDirectory } from "../files/missing.ts";
import type { Volume } from "../model.ts";
import { isMountedVolume } from "./driver-options.ts";

/** Makes a volume's directory, and returns the record that says so. Idempotent. */
export async function makeDirectory(volume: Volume): Promise<Volume> {
  await mkdir(volume.mountpoint, { recursive: true, mode: 0o755 });
  return { ...volume, isDirectoryMade: true };
}

/**
 * Makes sure that a volume's directory is there. One that had data is never made again, because a database would begin
 * anew in it without a word.
 * @throws {EngineError} `conflict` if it is gone.
 */
export async function checkDirectory(volume: Volume): Promise<void> {
  const missing = await missingDirectory(volume.mountpoint);
  if (missing === undefined) return;
  const isBehindLink = missing !== volume.mountpoint;
  if (isBehindLink || (volume.isDirectoryMade === true && !isMountedVolume(volume.options))) {
    const remedy = "put it back, or create it to go on with an empty volume";
    throw new EngineError(
      "conflict",
      `cannot mount volume ${volume.name}: ${missing}: no such file or directory; ${remedy}`,
    );
  }
  await makeDirectory(volume);
}
