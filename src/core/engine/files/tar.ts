import { DecodeError } from "../../../lib/base/errors.ts";
import { bytesOfName, textOfName } from "../../../lib/base/file-names.ts";

/*
 * Tar as POSIX.1-2001 has it (ustar blocks, pax records), with what GNU tar adds: long names (L, K) and numbers in base
 * 256.
 *
 *   offset  size  field       offset  size  field
 *   0       100   name        157     100   linkname
 *   100     8     mode        257     6     magic "ustar\0"
 *   108     8     uid         263     2     version "00"
 *   116     8     gid         265     32    uname
 *   124     12    size        297     32    gname
 *   136     12    mtime       329     8     devmajor
 *   148     8     checksum    337     8     devminor
 *   156     1     typeflag    345     155   prefix
 */

export type TarKind = "file" | "link" | "symlink" | "character" | "block" | "directory" | "fifo";

export interface TarEntry {
  /** The name as in the archive. The names of directories end with a slash if weftd wrote the archive. */
  readonly name: string;
  readonly kind: TarKind;
  /** The permission bits with setuid, setgid and sticky. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly sizeBytes: number;
  readonly mtimeSeconds: number;
  readonly linkName: string;
  readonly device: { readonly major: number; readonly minor: number };
  readonly xattrs: ReadonlyMap<string, Uint8Array>;
}

export const blockBytes = 512;
/** The limit for a pax or long name record, which has all names, link targets and attributes of an entry. */
export const maximumRecordBytes = 1 << 20;
const xattrPrefix = "SCHILY.xattr.";

const flags: Readonly<Record<TarKind, string>> = {
  file: "0",
  link: "1",
  symlink: "2",
  character: "3",
  block: "4",
  directory: "5",
  fifo: "6",
};
const kinds = new Map<string, TarKind>([
  ...(Object.entries(flags) as [TarKind, string][]).map(([kind, flag]): [string, TarKind] => [flag, kind]),
  ["\0", "file"],
  ["7", "file"],
]);

/** Two empty blocks end an archive. */
export const tarEnd: Uint8Array = new Uint8Array(2 * blockBytes);

/** Bytes of padding after a file's content. */
export function paddingOf(sizeBytes: number): number {
  return (blockBytes - (sizeBytes % blockBytes)) % blockBytes;
}

/** Encodes the header of an entry, after a pax record with everything that does not fit into it. */
export function encodeEntry(entry: TarEntry): Uint8Array {
  const records: [string, Uint8Array][] = [];
  const name = bytesOfName(entry.name);
  const link = bytesOfName(entry.linkName);
  const isPlain = (bytes: Uint8Array) => bytes.length <= 100 && bytes.every((byte) => byte < 0x80);
  if (!isPlain(name)) records.push(["path", name]);
  if (!isPlain(link)) records.push(["linkpath", link]);
  if (entry.sizeBytes >= 8 ** 11) records.push(["size", Buffer.from(String(entry.sizeBytes))]);
  if (entry.uid >= 8 ** 7) records.push(["uid", Buffer.from(String(entry.uid))]);
  if (entry.gid >= 8 ** 7) records.push(["gid", Buffer.from(String(entry.gid))]);
  const seconds = Math.trunc(entry.mtimeSeconds);
  if (seconds < 0 || seconds >= 8 ** 11) records.push(["mtime", Buffer.from(String(seconds))]);
  for (const [key, value] of entry.xattrs) records.push([`${xattrPrefix}${key}`, value]);
  const header = block(entry, flags[entry.kind]);
  if (records.length === 0) return header;
  const body = Buffer.concat(records.map(([key, value]) => encodeRecord(key, value)));
  const before = block(
    { ...entry, name: "PaxHeaders.0/entry", linkName: "", sizeBytes: body.length, mode: 0o644 },
    "x",
  );
  return Buffer.concat([before, body, new Uint8Array(paddingOf(body.length)), header]);
}

function block(entry: TarEntry, flag: string): Uint8Array {
  const bytes = Buffer.alloc(blockBytes);
  const text = (offset: number, size: number, value: string) => bytes.write(value, offset, size, "utf8");
  const octal = (offset: number, size: number, value: number) => {
    const fits = value >= 0 && value < 8 ** (size - 1);
    text(offset, size, (fits ? Math.trunc(value) : 0).toString(8).padStart(size - 1, "0"));
  };
  // The cut name must not end with a slash, because it would look like a directory's.
  bytes.set(cutTo100(entry.name, entry.kind), 0);
  octal(100, 8, entry.mode & 0o7777);
  octal(108, 8, entry.uid);
  octal(116, 8, entry.gid);
  octal(124, 12, entry.sizeBytes);
  octal(136, 12, entry.mtimeSeconds);
  bytes.fill(0x20, 148, 156);
  text(156, 1, flag);
  bytes.set(bytesOfName(entry.linkName).subarray(0, 100), 157);
  text(257, 8, "ustar\u000000");
  octal(329, 8, entry.device.major);
  octal(337, 8, entry.device.minor);
  text(148, 8, `${sumOf(bytes).toString(8).padStart(6, "0")}\0 `);
  return bytes;
}

function cutTo100(name: string, kind: TarKind): Uint8Array {
  const bytes = bytesOfName(name);
  let end = Math.min(bytes.length, 100);
  if (kind !== "directory") while (bytes[end - 1] === 0x2f) end -= 1;
  return bytes.subarray(0, end);
}

function encodeRecord(key: string, value: Uint8Array): Uint8Array {
  const rest = Buffer.concat([bytesOfName(` ${key}=`), value, Buffer.from("\n")]);
  let length = rest.length + 1;
  // The length includes its own digits.
  while (String(length).length + rest.length !== length) length = String(length).length + rest.length;
  return Buffer.concat([Buffer.from(String(length)), rest]);
}

function sumOf(bytes: Uint8Array): number {
  let sum = 0;
  for (let i = 0; i < blockBytes; i++) sum += i >= 148 && i < 156 ? 0x20 : (bytes[i] as number);
  return sum;
}

/** The content of a header block, before pax records change it. */
type TarBlock =
  | { readonly kind: "end" }
  | { readonly kind: "record"; readonly flag: "x" | "g" | "L" | "K"; readonly sizeBytes: number }
  | { readonly kind: "entry"; readonly entry: TarEntry }
  | { readonly kind: "unknown"; readonly flag: string; readonly sizeBytes: number };

/** @throws {DecodeError} for a block that is no header. */
export function decodeBlock(bytes: Uint8Array, offset: number): TarBlock {
  if (bytes.length !== blockBytes) throw new DecodeError("header", offset, "unexpected EOF");
  if (bytes.every((byte) => byte === 0)) return { kind: "end" };
  const at = (field: string, start: number, size: number) => number(bytes, { field, start, size, offset });
  if (at("checksum", 148, 8) !== sumOf(bytes)) throw new DecodeError("checksum", offset + 148, "invalid tar header");
  const text = (start: number, size: number) => {
    const part = bytes.subarray(start, start + size);
    const end = part.indexOf(0);
    return textOfName(end < 0 ? part : part.subarray(0, end));
  };
  const flag = String.fromCharCode(bytes[156] as number);
  const sizeBytes = at("size", 124, 12);
  if (flag === "x" || flag === "g" || flag === "L" || flag === "K") return { kind: "record", flag, sizeBytes };
  const kind = kinds.get(flag);
  if (kind === undefined) return { kind: "unknown", flag, sizeBytes };
  const isUstar = text(257, 5) === "ustar";
  // GNU tar uses the place of the prefix for something else. It can be told by its magic.
  const prefix = isUstar && bytes[262] === 0 ? text(345, 155) : "";
  const name = prefix === "" ? text(0, 100) : `${prefix}/${text(0, 100)}`;
  // Old archives mark a directory only by a last slash. A file's name may also end with one, if it was cut there and an
  // earlier record has the complete name.
  const isOldDirectory = flag === "\0" && name.endsWith("/");
  const isDevice = kind === "character" || kind === "block";
  return {
    kind: "entry",
    entry: {
      name,
      kind: isOldDirectory ? "directory" : kind,
      mode: at("mode", 100, 8) & 0o7777,
      uid: at("uid", 108, 8),
      gid: at("gid", 116, 8),
      sizeBytes: kind === "file" && !isOldDirectory ? sizeBytes : 0,
      mtimeSeconds: at("mtime", 136, 12),
      linkName: text(157, 100),
      device: isDevice ? { major: at("devmajor", 329, 8), minor: at("devminor", 337, 8) } : { major: 0, minor: 0 },
      xattrs: new Map(),
    },
  };
}

/** Decodes a number in octal text, or in base 256 if the first bit is set. */
function number(
  bytes: Uint8Array,
  where: { readonly field: string; readonly start: number; readonly size: number; readonly offset: number },
): number {
  const part = bytes.subarray(where.start, where.start + where.size);
  const first = part[0] as number;
  let value = 0;
  if (first >= 0x80) {
    value = first === 0xff ? -1 : first & 0x7f;
    for (const byte of part.subarray(1)) value = value * 256 + byte;
  } else {
    const text = Buffer.from(part).toString("latin1").replaceAll("\0", " ").trim();
    if (!/^[0-7]*$/.test(text)) throw new DecodeError(where.field, where.offset + where.start, "invalid tar header");
    value = text === "" ? 0 : Number.parseInt(text, 8);
  }
  if (!Number.isSafeInteger(value) || (value < 0 && where.field !== "mtime")) {
    throw new DecodeError(where.field, where.offset + where.start, "number out of range");
  }
  return value;
}

/**
 * Decodes records of the form `length key=value\n`.
 * @throws {DecodeError}
 */
export function decodeRecords(bytes: Uint8Array, offset: number): ReadonlyMap<string, Uint8Array> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const records = new Map<string, Uint8Array>();
  for (let at = 0; at < buffer.length && buffer[at] !== 0;) {
    const space = buffer.indexOf(0x20, at);
    const digits = space < 0 || space - at > 8 ? "" : buffer.toString("latin1", at, space);
    const length = /^[1-9]\d*$/.test(digits) ? Number(digits) : 0;
    const equals = buffer.indexOf(0x3d, space);
    const end = at + length;
    if (length === 0 || end > buffer.length || buffer[end - 1] !== 0x0a || equals < 0 || equals >= end - 1) {
      throw new DecodeError("pax record", offset + at, "malformed record");
    }
    records.set(textOfName(buffer.subarray(space + 1, equals)), buffer.subarray(equals + 1, end - 1));
    at = end;
  }
  return records;
}

/**
 * Decodes the body of a pax header, or of one of GNU's long names, which is given the key that pax has for it.
 * @throws {DecodeError}
 */
export function recordsIn(
  flag: "x" | "g" | "L" | "K",
  body: Uint8Array,
  offset: number,
): ReadonlyMap<string, Uint8Array> {
  if (flag === "x" || flag === "g") return decodeRecords(body, offset);
  const end = body.indexOf(0);
  return new Map([[flag === "L" ? "path" : "linkpath", end < 0 ? body : body.subarray(0, end)]]);
}

/**
 * Completes the entry with values from pax records and GNU's long names.
 * @throws {DecodeError}
 */
export function withRecords(entry: TarEntry, records: ReadonlyMap<string, Uint8Array>, offset: number): TarEntry {
  if (records.size === 0) return entry;
  const text = (key: string) => {
    const value = records.get(key);
    return value === undefined ? undefined : textOfName(value);
  };
  const count = (key: string, otherwise: number) => {
    const value = text(key);
    if (value === undefined) return otherwise;
    const parsed = Number(value);
    const isRight =
      value !== "" && Number.isFinite(parsed) && (key === "mtime" || (Number.isSafeInteger(parsed) && parsed >= 0));
    if (!isRight) throw new DecodeError(key, offset, "malformed number");
    return parsed;
  };
  const xattrs = new Map<string, Uint8Array>();
  for (const [key, value] of records) if (key.startsWith(xattrPrefix)) xattrs.set(key.slice(xattrPrefix.length), value);
  return {
    ...entry,
    name: text("path") ?? entry.name,
    linkName: text("linkpath") ?? entry.linkName,
    sizeBytes: entry.kind === "file" ? count("size", entry.sizeBytes) : 0,
    uid: count("uid", entry.uid),
    gid: count("gid", entry.gid),
    mtimeSeconds: count("mtime", entry.mtimeSeconds),
    xattrs,
  };
}
