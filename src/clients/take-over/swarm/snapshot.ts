import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import zlib from "node:zlib";
import { fromBinary } from "@bufbuild/protobuf";
import { EngineError } from "../../../lib/base/errors.ts";
import { type RaftSnapshot, RaftSnapshotSchema, SnapshotFileSchema } from "../../../lib/wire/gen/swarm_raft_pb.ts";

/**
 * The newest whole snapshot of a manager's records; undefined if it has not made one yet. A crash may have cut off the
 * newest file. dockerd then uses the one before, and so does this.
 */
export async function readSnapshot(directory: string): Promise<RaftSnapshot | undefined> {
  const names = await readdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return [];
    throw error;
  });
  const newestFirst = names.filter((name) => name.endsWith(".snap")).sort();
  for (const name of newestFirst.reverse()) {
    const snapshot = decodeSnapshot(await readFile(join(directory, name)));
    if (snapshot !== undefined) return snapshot;
  }
  if (newestFirst.length === 0) return undefined;
  throw new EngineError("invalid", `the snapshot ${join(directory, newestFirst[0] ?? "")} is damaged`);
}

function decodeSnapshot(bytes: Uint8Array): RaftSnapshot | undefined {
  try {
    const { crc, data } = fromBinary(SnapshotFileSchema, bytes);
    return data.length > 0 && zlib.crc32c(data) === crc ? fromBinary(RaftSnapshotSchema, data) : undefined;
  } catch {
    return undefined;
  }
}
