import { createHash } from "node:crypto";
import { packLayerContents } from "../../files/pack.ts";
import { writeAll } from "../../files/unpack.ts";

/** Headers and small files are collected, so that they share a write. */
const batchBytes = 64 << 10;

/**
 * Writes the archive of a layer that deletes nothing into an open, empty file.
 * @returns the archive's digest.
 */
export function packLayer(directory: string, fd: number): string {
  const hash = createHash("sha256");
  const write = (bytes: Uint8Array) => {
    hash.update(bytes);
    writeAll(fd, bytes);
  };

  const batch = Buffer.allocUnsafe(batchBytes);
  let batchedBytes = 0;
  const flush = () => {
    write(batch.subarray(0, batchedBytes));
    batchedBytes = 0;
  };

  packLayerContents(directory, (bytes) => {
    if (batchedBytes + bytes.length > batchBytes) flush();
    if (bytes.length > batchBytes) {
      write(bytes);
    } else {
      batch.set(bytes, batchedBytes);
      batchedBytes += bytes.length;
    }
  });
  flush();
  return `sha256:${hash.digest("hex")}`;
}
