import { open, readdir } from "node:fs/promises";
import { join } from "node:path";
import zlib from "node:zlib";
import { fromBinary } from "@bufbuild/protobuf";
import { EngineError } from "../../../lib/base/errors.ts";
import { type LogEntry, LogEntrySchema, type LogRecord, LogRecordSchema } from "../../../lib/wire/gen/swarm_raft_pb.ts";

// A file of the log consists of records. Each has 8 bytes of length, little-endian, then the record and its padding:
//
//   bits 0-55   bytes of the record
//   bits 56-58  bytes of padding, if bit 63 is set
//
// A length of 0 is the end, because files are allocated ahead. The checksum runs over the data of all records.
const lengthBytes = 8;
const sectorBytes = 512;
const blockBytes = 1 << 20;
const nothing = Buffer.alloc(blockBytes);
const [entryRecord, sumRecord] = [2, 4];

/** The entries of a manager's log after a snapshot, in order. dockerd may write to the log meanwhile. */
export async function readLog(directory: string, after: bigint): Promise<readonly LogEntry[]> {
  const names = (await readdir(directory)).filter((name) => name.endsWith(".wal")).sort();
  const entries = new Map<bigint, LogEntry>();
  let sum = 0;
  for (const [at, name] of names.entries()) {
    const path = join(directory, name);
    const isLast = at === names.length - 1;
    sum = readLogFile({ path, bytes: await readWritten(path), sum, isFirst: at === 0, isLast }, (entry) => {
      // A new leader's entry replaces all that others wrote after it.
      for (let later = entry.index + 1n; entries.delete(later); later++);
      if (entry.index > after) entries.set(entry.index, { ...entry, data: entry.data.slice() });
    });
  }
  const sorted = [...entries.values()].sort((a, b) => (a.index < b.index ? -1 : 1));
  const gap = sorted.findIndex(({ index }, at) => index !== after + 1n + BigInt(at));
  if (gap !== -1) {
    throw new EngineError("invalid", `the log in ${directory} lacks its entry ${after + 1n + BigInt(gap)}`);
  }
  return sorted;
}

/** Reads a file up to where nothing has been written yet. Records are encrypted, so none has that many zeros. */
async function readWritten(path: string): Promise<Buffer> {
  await using file = await open(path);
  const blocks: Buffer[] = [];
  for (;;) {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(blockBytes));
    if (bytesRead === 0 || buffer.equals(nothing)) return Buffer.concat(blocks);
    blocks.push(buffer.subarray(0, bytesRead));
  }
}

interface LogFile {
  readonly path: string;
  readonly bytes: Buffer;
  /** The checksum of the files before. */
  readonly sum: number;
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

/** @returns the checksum at the end of the file. */
function readLogFile({ path, bytes, sum, isFirst, isLast }: LogFile, take: (entry: LogEntry) => void): number {
  for (let at = 0; at + lengthBytes <= bytes.length;) {
    const length = bytes.readBigUInt64LE(at);
    if (length === 0n) break;
    const size = Number(BigInt.asUintN(56, length));
    const padding = length >> 63n === 1n ? Number((length >> 56n) & 7n) : 0;
    const end = at + lengthBytes + size + padding;
    const record = end <= bytes.length ? decodeRecord(bytes.subarray(at + lengthBytes, end - padding)) : undefined;
    const isSum = record?.type === BigInt(sumRecord);
    // The first file of a shortened log begins with the sum of those that are gone.
    const isStartingSum = isSum && isFirst && at === 0;
    const next = isStartingSum ? record.crc : record && zlib.crc32c(record.data, sum);
    if (next === undefined || next !== record?.crc) {
      // After a crash, or while dockerd writes, the last record is not whole.
      if (isLast && (end > bytes.length || hasEmptySector(bytes, at, end))) break;
      throw new EngineError("invalid", `the log ${path} is damaged at byte ${at}`);
    }
    sum = next;
    if (record.type === BigInt(entryRecord)) take(fromBinary(LogEntrySchema, record.data));
    at = end;
  }
  return sum;
}

function decodeRecord(bytes: Uint8Array): LogRecord | undefined {
  try {
    return fromBinary(LogRecordSchema, bytes);
  } catch {
    return undefined;
  }
}

/** Whether a sector of the disk was not written yet. */
function hasEmptySector(bytes: Buffer, from: number, to: number): boolean {
  for (let at = from; at < to;) {
    const end = Math.min(to, at - (at % sectorBytes) + sectorBytes);
    if (bytes.subarray(at, end).every((byte) => byte === 0)) return true;
    at = end;
  }
  return false;
}
