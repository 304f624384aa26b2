import { isAscii } from "node:buffer";
import {
  close,
  closeSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  renameSync,
  statSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import { isUnreadable } from "../../../lib/base/missing.ts";
import { entryFormatter, type LogStream } from "./entry.ts";
import { type LogLimits, rotate, rotationBytes } from "./limits.ts";
import type { LogPosition, Offsets } from "./position.ts";

const newline = 10;
/** compat: Docker splits lines that are longer than this, and only those. */
const maximumLineBytes = 16 << 10;

/** With fewer bytes it is not worth to encode many lines at once. */
const manyFromBytes = 4096;
/**
 * Stands for the end of a line when many lines are encoded at once. Texts with this character are encoded line by line.
 */
const separator = "\u007f";

/** An encoded entry, and the position in the stream where its output ends. */
interface Piece {
  readonly text: string;
  readonly end: number;
}

/**
 * Appends a container's output in Docker's json-file format. Each write also stores the position in the output, so that
 * a crash of the daemon neither loses nor doubles a line. An incomplete line waits for its end, and is safe in the
 * container's output file until then. Only a line that is too long becomes several entries with the same time, which
 * readers join.
 */
export class JsonFileLog implements Disposable {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #limits: Omit<LogLimits, "compress">;
  readonly #attributes: Readonly<Record<string, string>> | undefined;
  readonly #onWrite: () => void;
  readonly #onRotate: () => void;
  readonly #onEdit: (sizeBytes: number) => void;
  readonly #onLoss: (error: unknown) => void;
  readonly #onOversize: (error: unknown) => void;
  readonly #position: LogPosition | undefined;
  readonly #buffered = new Map<LogStream, Buffer>();
  /** For a split line: encodes its further parts with the time of the first part. */
  readonly #cut = new Map<LogStream, (log: string) => string>();
  #fd: number;
  /** The inode of the open file is looked up when it is first needed. */
  #inode: number | undefined;
  #size: number;
  #rotationBytes: number;
  #offsets: Offsets;
  /** The amount of lost output that the log does not mention yet. */
  #lost: { readonly bytes: number; readonly why: string } | undefined;
  #isOversize = false;
  #closed = false;

  constructor(options: {
    readonly path: string;
    readonly clock: Clock;
    readonly limits: Omit<LogLimits, "compress">;
    /** The attributes that are added to every line. */
    readonly attributes?: Readonly<Record<string, string>> | undefined;
    readonly onWrite: () => void;
    /** Called when the file was rotated. The new one is empty. */
    readonly onRotate: () => void;
    /** Called when another program has changed the file. New entries follow at this size. */
    readonly onEdit?: (sizeBytes: number) => void;
    /** Called when output was lost because the disk is full. */
    readonly onLoss?: (error: unknown) => void;
    /** Called when the file cannot be rotated. It grows until that works. */
    readonly onOversize?: (error: unknown) => void;
    /** Stores how far the output was read. */
    readonly position?: LogPosition;
  }) {
    mkdirSync(dirname(options.path), { recursive: true, mode: 0o710 });
    this.#path = options.path;
    this.#clock = options.clock;
    this.#limits = options.limits;
    this.#attributes = options.attributes;
    this.#onWrite = options.onWrite;
    this.#onRotate = options.onRotate;
    this.#onEdit = options.onEdit ?? (() => {});
    this.#onLoss = options.onLoss ?? (() => {});
    this.#onOversize = options.onOversize ?? (() => {});
    this.#position = options.position;
    this.#offsets = options.position?.offsets ?? { stdout: 0, stderr: 0 };
    this.#rotationBytes = rotationBytes(this.#path, this.#limits);
    this.#fd = openSync(this.#path, "a", 0o640);
    this.#size = fstatSync(this.#fd).size;
  }

  write(stream: LogStream, chunk: Buffer): void {
    if (this.#closed) return;

    const buffered = this.#take(stream);
    const bytes = buffered === undefined ? chunk : Buffer.concat([buffered, chunk]);
    const base = this.#offsets[stream];
    let format = this.#cut.get(stream) ?? this.#formatter(stream);

    const many = this.#manyLines(stream, bytes, format);
    const pieces: Piece[] = many === undefined ? [] : [{ text: many.text, end: base + many.end }];
    let start = many?.end ?? 0;

    while (start < bytes.length) {
      const end = endOfEntry(bytes, start);
      if (end === start) break;
      pieces.push({ text: format(bytes.toString("utf8", start, end)), end: base + end });
      start = end;

      const endsLine = bytes[end - 1] === newline;
      if (!endsLine) this.#cut.set(stream, format);
      else if (this.#cut.delete(stream)) format = this.#formatter(stream);
    }

    // This must be a copy, because the chunk's memory belongs to the socket.
    if (start < bytes.length) this.#buffered.set(stream, Buffer.from(bytes.subarray(start)));
    if (pieces.length > 0) this.#append(stream, pieces);
  }

  /** All complete lines as one piece, unless the first continues a split line or the file would be rotated among them. */
  #manyLines(stream: LogStream, bytes: Buffer, format: (text: string) => string): Piece | undefined {
    if (this.#cut.has(stream)) return undefined;

    const many = manyLines(bytes, format(""));
    if (many === undefined) return undefined;

    return this.#size + many.text.length < this.#rotationBytes ? many : undefined;
  }

  /** Goes on with the file that has the log's name, if an administrator has truncated, moved, replaced or deleted it. */
  checkFile(): void {
    try {
      const named = statSync(this.#path, { throwIfNoEntry: false });
      this.#inode ??= fstatSync(this.#fd).ino;
      if (named?.size === this.#size && named.ino === this.#inode) return;
      const before = this.#fd;
      this.#fd = openSync(this.#path, "a", 0o640);
      this.#inode = undefined;
      // The last close of a large deleted file takes long.
      close(before, () => {});
      this.#size = fstatSync(this.#fd).size;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      // The old file stays in use, and the next write checks again.
      return;
    }
    this.#onEdit(this.#size);
  }

  /** The incomplete last line of a stream. */
  buffered(stream: LogStream): Buffer {
    return this.#buffered.get(stream) ?? Buffer.alloc(0);
  }

  /** Writes the incomplete line at the end of a stream. */
  #flush(stream: LogStream): void {
    const buffered = this.#take(stream);
    if (buffered === undefined || this.#closed) return;
    const text = (this.#cut.get(stream) ?? this.#formatter(stream))(buffered.toString("utf8"));
    this.#append(stream, [{ text, end: this.#offsets[stream] + buffered.length }]);
  }

  [Symbol.dispose](): void {
    if (this.#closed) return;
    this.#flush("stdout");
    this.#flush("stderr");
    if (this.#lost !== undefined) this.#writeAll("stderr", "", this.#offsets.stderr);
    this.#closed = true;
    closeSync(this.#fd);
  }

  #take(stream: LogStream): Buffer | undefined {
    const buffered = this.#buffered.get(stream);
    this.#buffered.delete(stream);
    return buffered;
  }

  /** Writes the entries, with a single write for each log file. */
  #append(stream: LogStream, pieces: readonly Piece[]): void {
    this.checkFile();
    const waiting: string[] = [];
    let [waitingLength, end] = [0, this.#offsets[stream]];
    for (const piece of pieces) {
      if (this.#size + waitingLength >= this.#rotationBytes) {
        this.#writeAll(stream, waiting.splice(0).join(""), end);
        waitingLength = 0;
        this.#rotate();
      }
      waiting.push(piece.text);
      waitingLength += piece.text.length;
      end = piece.end;
    }
    this.#writeAll(stream, waiting.join(""), end);
    this.#onWrite();
  }

  #writeAll(stream: LogStream, text: string, end: number): void {
    const bytes = Buffer.from(this.#lossNotice() + text);
    const after = { ...this.#offsets, [stream]: end };
    try {
      this.#position?.announce({ after, size: this.#size, length: bytes.length });
      crashPoint("log.announce");
      for (let at = 0; at < bytes.length;) at += writeSync(this.#fd, bytes, at);
      crashPoint("log.write");
      this.#size += bytes.length;
      this.#position?.done(after);
      this.#lost = undefined;
    } catch (error) {
      // As in Docker, the container continues even if its output is lost.
      this.#undo(after);
      // Reported once for a full disk, and not for every chunk.
      if (this.#lost === undefined) this.#onLoss(error);
      const bytes = (this.#lost?.bytes ?? 0) + end - this.#offsets[stream];
      this.#lost = { bytes, why: messageOf(error) };
    }
    this.#offsets = after;
  }

  /** Removes an incomplete entry from the file and skips its output. */
  #undo(after: Offsets): void {
    try {
      ftruncateSync(this.#fd, this.#size);
      this.#position?.settle(after);
    } catch {
      // The disk refuses this too. Readers skip an incomplete entry.
    }
  }

  /** An entry that shows readers of `docker logs` where output is missing. */
  #lossNotice(): string {
    if (this.#lost === undefined) return "";
    const { bytes, why: reason } = this.#lost;
    return this.#formatter("stderr")(
      `[weftd: ${bytes} bytes of output are missing here, because they could not be logged: ${reason}]\n`,
    );
  }

  #rotate(): void {
    const next = `${this.#path}.next`;
    let fd: number | undefined;
    try {
      // The new file is created before anything is renamed, because a disk with free space may still have no space for
      // another file.
      fd = openSync(next, "a", 0o640);
      // After the rotation the file's size no longer proves whether the last write happened.
      this.#position?.settle(this.#offsets);
      rotate(this.#path, this.#limits.maximumFiles);
      this.#rotationBytes = rotationBytes(this.#path, this.#limits);
      crashPoint("log.rotate");
      renameSync(next, this.#path);
    } catch (error) {
      if (fd !== undefined) closeSync(fd);
      // Reported once, and not for every line.
      if (!this.#isOversize) this.#onOversize(error);
      this.#isOversize = true;
      return;
    }
    closeSync(this.#fd);
    this.#fd = fd;
    this.#inode = undefined;
    this.#size = 0;
    this.#isOversize = false;
    this.#onRotate();
  }

  #formatter(stream: LogStream): (log: string) => string {
    return entryFormatter(stream, formatLogTime(this.#clock.wall(), this.#clock.now()), this.#attributes);
  }
}

/**
 * Encodes all complete lines at once if none must be split, which is much faster for containers that write constantly.
 * `empty` is the entry of an empty text.
 */
function manyLines(bytes: Buffer, empty: string): Piece | undefined {
  const end = bytes.lastIndexOf(newline) + 1;
  if (end < manyFromBytes) return undefined;
  if (hasLongLine(bytes.subarray(0, end))) return undefined;
  const lines = bytes.subarray(0, end - 1);
  const text = isAscii(lines) ? lines.toString("latin1") : lines.toString("utf8");
  if (text.includes(separator)) return undefined;
  // The first pair of quotes is the empty text. Attributes may contain empty texts too.
  const at = empty.indexOf('""');
  const [before, after] = [empty.slice(0, at), empty.slice(at + 2)];
  // All lines are encoded in one text, with a character for their ends that JSON leaves unchanged.
  const encoded = JSON.stringify(text.replaceAll("\n", separator)).slice(0, -1);
  // One entry is `before "line\n" after`.
  return { text: `${before}${encoded.replaceAll(separator, `\\n"${after}${before}"`)}\\n"${after}`, end };
}

/** The end of the line at `start`, or of its next part if it is too long. `start` if it must wait for more output. */
function endOfEntry(bytes: Buffer, start: number): number {
  const limit = start + maximumLineBytes;
  const found = bytes.indexOf(newline, start);
  if (found >= 0 && found < limit) return found + 1;
  if (bytes.length < limit) return start;
  return characterBoundary(bytes, start, limit);
}

/** Whether one of these complete lines must be split. Checks each byte at most once, however long the lines are. */
function hasLongLine(lines: Buffer): boolean {
  for (let start = 0; lines.length - start > maximumLineBytes;) {
    const lastEnd = lines.lastIndexOf(newline, start + maximumLineBytes - 1);
    if (lastEnd < start) return true;
    start = lastEnd + 1;
  }
  return false;
}

/**
 * The time in RFC 3339 with nanoseconds. The digits below a millisecond come from the monotonic clock, so that entries
 * differ.
 */
function formatLogTime(wall: Date, monotonicMs: number): string {
  const below = Math.floor((monotonicMs % 1) * 1e6);
  return `${wall.toISOString().slice(0, -1)}${String(below).padStart(6, "0")}Z`;
}

/** The end of the last complete UTF-8 character at or before `end`, because JSON cannot contain half a character. */
function characterBoundary(bytes: Buffer, start: number, end: number): number {
  for (let lead = end - 1; lead >= Math.max(start, end - 4); lead--) {
    const byte = bytes[lead] as number;
    if (byte < 0x80) return end;
    if (byte < 0xc0) continue;
    const length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2;
    return lead + length > end ? lead : end;
  }
  return end;
}
