// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { closeSync, constants, fchmodSync, fchownSync, futimesSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { DecodeError, EngineError } from "../../../lib/base/errors.ts";
import { makeNode, setXattr } from "../../kernel/files/mod.ts";
import { checkFreeSpace } from "../free-space.ts";
import {
  chmodSync,
  chownSync,
  existsSync,
  lchownSync,
  linkSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  openSync,
  rmSync,
  symlinkSync,
  utimesSync,
} from "./disk.ts";
import { deviceOf } from "./pack.ts";
import {
  blockBytes,
  decodeBlock,
  maximumRecordBytes,
  paddingOf,
  recordsIn,
  type TarEntry,
  withRecords,
} from "./tar.ts";
import { type Extent, readSparseMap } from "./tar-sparse.ts";

/** Fills the buffer from its start and returns the number of bytes, which is 0 at the end. Blocks. */
export type Source = (buffer: Uint8Array) => number;

interface UnpackOptions {
  /** Whether to refuse to replace a directory with something else, or the reverse. */
  readonly keepsKinds: boolean;
  readonly owner: { readonly uid: number; readonly gid: number } | undefined;
  /** The name of `directory` in messages. */
  readonly shownAs: string;
}

/**
 * Unpacks a tar archive below the working directory. Existing files are replaced, directories are merged. Only uses
 * Node's synchronous calls, because the thread may have another root.
 *
 * @throws {EngineError} `invalid` for an invalid archive or paths that lead outside.
 */
export function unpack(source: Source, options: UnpackOptions): void {
  const reader = new TarReader(source);
  const directories: { readonly path: string; readonly entry: TarEntry }[] = [];
  try {
    for (let entry = reader.next(); entry !== undefined; entry = reader.next()) {
      const path = placeOf(entry.name, options.shownAs);
      if (place(entry, path, reader, options) && entry.kind === "directory") directories.push({ path, entry });
      reader.skip();
    }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw new EngineError("invalid", `Error processing tar file: ${error.message}`, { cause: error });
  }
  // Directories come last, because adding files changes their times.
  for (const { path, entry } of directories) {
    if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true) {
      utimesSync(path, entry.mtimeSeconds, entry.mtimeSeconds);
    }
  }
}

/** The path relative to the working directory. */
function placeOf(name: string, shownAs: string): string {
  const parts: string[] = [];
  for (const part of name.split("/")) {
    if (part === "" || part === ".") continue;
    if (part === ".." && parts.length === 0) {
      throw new EngineError("invalid", `${JSON.stringify(name)} is outside of ${JSON.stringify(shownAs)}`);
    }
    if (part === "..") parts.pop();
    else parts.push(part);
  }
  return parts.length === 0 ? "." : `./${parts.join("/")}`;
}

/** @returns false if the entry was skipped. */
function place(entry: TarEntry, path: string, reader: TarReader, options: UnpackOptions): boolean {
  if (path !== "." && !existsSync(dirname(path))) mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  const existing = lstatSync(path, { throwIfNoEntry: false });
  if (existing !== undefined) {
    const [was, is] = [existing.isDirectory(), entry.kind === "directory"];
    if (options.keepsKinds && was !== is) {
      const shown = path === "." ? options.shownAs : `${options.shownAs.replace(/\/$/, "")}/${path.slice(2)}`;
      const [left, right] = was ? ["directory", "non-directory"] : ["non-directory", "directory"];
      throw new EngineError(
        "invalid",
        `cannot overwrite ${left} ${JSON.stringify(shown)} with ${right} ${JSON.stringify(options.shownAs)}`,
      );
    }
    if (path === ".") return false;
    if (!(was && is)) rmSync(path, { recursive: true, force: true });
  }
  make(entry, path, reader, options);
  return true;
}

function make(entry: TarEntry, path: string, reader: TarReader, options: UnpackOptions): void {
  const owner = options.owner ?? entry;
  switch (entry.kind) {
    case "file":
      makeFile(entry, path, reader, owner);
      return;
    case "link":
      linkSync(placeOf(entry.linkName, options.shownAs), path);
      return;
    case "symlink":
      symlinkSync(entry.linkName, path);
      lchownSync(path, owner.uid, owner.gid);
      lutimesSync(path, entry.mtimeSeconds, entry.mtimeSeconds);
      return;
    case "directory":
      if (!existsSync(path)) mkdirSync(path, { mode: 0o700 });
      break;
    case "fifo":
      makeNode(path, constants.S_IFIFO | entry.mode, 0);
      break;
    case "character":
    case "block": {
      const kind = entry.kind === "block" ? constants.S_IFBLK : constants.S_IFCHR;
      makeNode(path, kind | entry.mode, deviceOf(entry.device.major, entry.device.minor));
      break;
    }
  }
  chownSync(path, owner.uid, owner.gid);
  // The mode is set after the owner, because changing the owner clears setuid and setgid.
  chmodSync(path, entry.mode);
  setXattrs(path, entry);
  if (entry.kind !== "directory") utimesSync(path, entry.mtimeSeconds, entry.mtimeSeconds);
}

/** Files smaller than this are written without first looking how full the disk is. */
const unaskedBytes = 1 << 20;

function makeFile(
  entry: TarEntry,
  path: string,
  reader: TarReader,
  owner: { readonly uid: number; readonly gid: number },
): void {
  if (entry.sizeBytes > unaskedBytes) checkFreeSpace(".", entry.sizeBytes);
  const fd = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW, 0o600);
  try {
    reader.contents((bytes) => writeAll(fd, bytes));
    fchownSync(fd, owner.uid, owner.gid);
    fchmodSync(fd, entry.mode);
    setXattrs(path, entry);
    futimesSync(fd, entry.mtimeSeconds, entry.mtimeSeconds);
  } catch (error) {
    // The partial file is removed: it is worse than none, and it may have filled the disk.
    rmSync(path, { force: true });
    throw error;
  } finally {
    closeSync(fd);
  }
}

export function writeAll(fd: number, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += writeSync(fd, bytes, at, bytes.length - at);
}

/** Attributes that this file system or kernel does not support are skipped, as in Docker. */
function setXattrs(path: string, entry: TarEntry): void {
  for (const [name, value] of entry.xattrs) {
    try {
      setXattr(path, name, value);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "ENOTSUP" && code !== "EPERM") throw error;
    }
  }
}

const bufferBytes = 1 << 20;
/** For all extended headers that apply to one entry. */
const maxExtendedBytes = 4 * maximumRecordBytes;

/** Reads the entries of an archive, one after another. Only one chunk of content is in memory. */
export class TarReader {
  readonly #source: Source;
  readonly #buffer = Buffer.allocUnsafe(bufferBytes);
  #offset = 0;
  /** The unread parts of the current entry: content, and padding. */
  #extents: readonly Extent[] = [];
  #padding = 0;
  readonly #global = new Map<string, Uint8Array>();
  #globalBytes = 0;

  constructor(source: Source) {
    this.#source = source;
  }

  next(): TarEntry | undefined {
    const records = new Map(this.#global);
    let extendedBytes = this.#globalBytes;
    for (;;) {
      const at = this.#offset;
      const bytes = this.#take(blockBytes, "header");
      // The end of the stream without an end mark is accepted, as GNU tar does.
      if (bytes === undefined) return undefined;
      const found = decodeBlock(bytes, at);
      if (found.kind === "end") {
        this.#drain();
        return undefined;
      }
      if (found.kind === "entry") return this.#begin(withRecords(found.entry, records, at), records);
      if (found.kind === "unknown") {
        throw new DecodeError("typeflag", at + 156, `unhandled tar header type ${JSON.stringify(found.flag)}`);
      }
      const more = recordsIn(found.flag, this.#record(found.sizeBytes, at), at);
      extendedBytes += found.sizeBytes;
      if (extendedBytes > maxExtendedBytes) {
        throw new DecodeError("record", at, `more than ${maxExtendedBytes} bytes of extended headers`);
      }
      for (const [key, value] of more) records.set(key, value);
      if (found.flag !== "g") continue;
      for (const [key, value] of more) this.#global.set(key, value);
      this.#globalBytes += found.sizeBytes;
    }
  }

  /** Calls `take` with the current entry's content in chunks. Each is valid until the next. */
  contents(take: (bytes: Uint8Array) => void): void {
    for (const { holeBytes, dataBytes } of this.#extents) {
      for (let left = holeBytes; left > 0; left -= bufferBytes) take(this.#buffer.subarray(0, left).fill(0));
      this.#data(dataBytes, take);
    }
    this.#extents = [];
  }

  skip(): void {
    for (const { dataBytes } of this.#extents) this.#data(dataBytes, () => {});
    this.#extents = [];
    if (this.#padding > 0) this.#take(this.#padding, "padding");
    this.#padding = 0;
  }

  #begin(entry: TarEntry, records: ReadonlyMap<string, Uint8Array>): TarEntry {
    const { sizeBytes } = entry;
    const readBlock = () => this.#take(blockBytes, "sparse map");
    const sparse = readSparseMap(records, { offset: this.#offset, sizeBytes, readBlock });
    this.#extents = sparse?.extents ?? [{ holeBytes: 0, dataBytes: sizeBytes }];
    this.#padding = paddingOf(sizeBytes);
    return sparse === undefined ? entry : { ...entry, name: sparse.name, sizeBytes: sparse.sizeBytes };
  }

  #data(bytes: number, take: (bytes: Uint8Array) => void): void {
    for (let left = bytes; left > 0;) {
      const got = this.#read(this.#buffer.subarray(0, left));
      if (got === 0) throw new DecodeError("contents", this.#offset, "unexpected EOF");
      left -= got;
      take(this.#buffer.subarray(0, got));
    }
  }

  #record(sizeBytes: number, at: number): Uint8Array {
    if (sizeBytes > maximumRecordBytes) throw new DecodeError("record", at, `longer than ${maximumRecordBytes} bytes`);
    const body = sizeBytes === 0 ? new Uint8Array(0) : this.#take(sizeBytes, "record");
    if (body === undefined) throw new DecodeError("record", at, "unexpected EOF");
    const padding = paddingOf(sizeBytes);
    if (padding > 0) this.#take(padding, "padding");
    return body;
  }

  /**
   * @returns a copy of the next bytes; undefined at the end.
   * @throws {DecodeError} if the stream ends before that.
   */
  #take(bytes: number, field: string): Uint8Array | undefined {
    const out = new Uint8Array(bytes);
    let have = 0;
    while (have < bytes) {
      const got = this.#read(out.subarray(have));
      if (got === 0) break;
      have += got;
    }
    if (have === 0) return undefined;
    if (have < bytes) throw new DecodeError(field, this.#offset, "unexpected EOF");
    return out;
  }

  #read(buffer: Uint8Array): number {
    const got = this.#source(buffer);
    this.#offset += got;
    return got;
  }

  /** Reads the rest of the input, so that the writer is not interrupted. */
  #drain(): void {
    while (this.#read(this.#buffer) > 0);
  }
}
