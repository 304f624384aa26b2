import { createHash } from "node:crypto";
import { closeSync, constants, existsSync, fstatSync, openSync, readFileSync, readSync, writeSync } from "node:fs";
import * as z from "zod";
import { isUnreadable, pathExists } from "../../../lib/base/missing.ts";
import { parseStored, schemaOf } from "../../../lib/base/stored-json.ts";
import type { Message } from "./drivers/sink.ts";
import type { LogStream } from "./entry.ts";
import { parseEntry } from "./entry.ts";
import { rotatedPath } from "./limits.ts";
import type { NumberedFiles } from "./numbered.ts";

/** The most that is read for one batch. The longest entry has less than half of it. */
const batchBytes = 256 << 10;
/** The file with the place is never shorter than this, so that one small write replaces its content. */
const positionBytes = 256;

/** The place in a log after an entry. */
interface Place {
  readonly offset: number;
  /** The entry's time. Files change their names, so after a restart this reports which file is meant. */
  readonly time: string;
  /** For each stream in which a long line has begun: its time, and the number of its parts so far. */
  readonly parts: { readonly [stream in LogStream]?: readonly [time: string, count: number] | undefined };
}

const longLine = z.tuple([z.string(), z.number()]).optional();
const placeSchema = schemaOf<Place>({
  offset: z.int(),
  time: z.string(),
  parts: z.object({ stdout: longLine, stderr: longLine }),
});

export interface Batch {
  readonly messages: readonly Message[];
  /** The place after each message. */
  readonly places: readonly Place[];
  /** Whether more output is in the log already. */
  readonly isFull: boolean;
}

export interface BacklogFiles extends NumberedFiles {
  readonly maximumFiles: number;
  /** Called for a rotated file of which everything was sent. Until then it must not be compressed. */
  onSent(number: number): void;
  /** Called when rotation has removed files that were not sent. */
  onLoss(): void;
}

/** The file in which a log's backlog notes how much was sent. */
export function sentPath(logPath: string): string {
  return `${logPath}.sent`;
}

/** The part of a log that its driver has not sent yet. Nothing in here waits, so no rotation comes in between. */
export class Backlog implements Disposable {
  readonly #files: BacklogFiles;
  #number: number;
  #position: Place;
  #fd: number | undefined;
  /** If the file of the stored place is gone: entries before this millisecond were sent. */
  #sentUntil = "";

  constructor(files: BacklogFiles) {
    this.#files = files;
    const stored = readPosition(sentPath(files.path));
    const ages = Array.from({ length: files.maximumFiles }, (_, index) => files.maximumFiles - 1 - index);
    const plain = ages.filter((age) => existsSync(rotatedPath(files.path, age)));
    const age = stored && plain.find((one) => hasPosition(rotatedPath(files.path, one), stored));
    this.#number = files.rotations() - (age ?? plain[0] ?? 0);
    this.#position = stored && age !== undefined ? stored : { offset: 0, time: "", parts: {} };
    if (age === undefined) this.#sentUntil = stored?.time.slice(0, 23) ?? "";
  }

  /** Whether the next rotation would remove output that was not sent. */
  get isAtLimit(): boolean {
    return this.#files.rotations() - this.#number >= Math.max(1, this.#files.maximumFiles - 1);
  }

  /** The next messages; undefined if all are sent. They come again until `advance` is called. */
  read(): Batch | undefined {
    for (;;) {
      const age = this.#files.rotations() - this.#number;
      const path = rotatedPath(this.#files.path, age);
      if (this.#fd === undefined && pathExists(path)) this.#fd = openSync(path, "r");
      const { offset } = this.#position;
      const left = this.#fd === undefined ? 0 : fstatSync(this.#fd).size - offset;
      const bytes = this.#fd === undefined ? Buffer.alloc(0) : readAt(this.#fd, offset, Math.min(left, batchBytes));
      const whole = bytes.subarray(0, bytes.lastIndexOf(10) + 1);
      // A crash of the machine can leave a long run of zeros, which is passed over.
      if (whole.length > 0 || left > batchBytes) {
        const batch = { ...this.#parse(whole), isFull: left > batchBytes || age > 0 };
        if (batch.messages.length === 0)
          this.#position = { ...this.#position, offset: offset + (whole.length || batchBytes) };
        return batch;
      }
      if (age === 0) return undefined;
      if (this.#fd !== undefined) this.#files.onSent(this.#number);
      else if (age >= this.#files.maximumFiles) this.#files.onLoss();
      this[Symbol.dispose]();
      this.#number = Math.max(this.#number + 1, this.#files.rotations() - this.#files.maximumFiles + 1);
      this.#position = { ...this.#position, offset: 0 };
    }
  }

  /** Notes that everything before this place was sent. */
  advance(position: Place): void {
    this.#position = position;
    this.#sentUntil = "";
    const fd = openSync(sentPath(this.#files.path), constants.O_WRONLY | constants.O_CREAT, 0o600);
    try {
      writeSync(fd, JSON.stringify(position).padEnd(positionBytes), 0);
    } finally {
      closeSync(fd);
    }
  }

  /** Closes the file, so that rotation frees its space. `read` opens it again if it is still there. */
  [Symbol.dispose](): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
  }

  #parse(lines: Buffer): Omit<Batch, "isFull"> {
    const [messages, places]: [Message[], Place[]] = [[], []];
    let { parts } = this.#position;
    for (let start = 0; start < lines.length;) {
      const end = lines.indexOf(10, start) + 1;
      const entry = parseEntry(lines.toString("utf8", start, end));
      start = end;
      if (entry === undefined || entry.time < this.#sentUntil) continue;
      const { log, stream, time } = entry;
      const isLast = log.endsWith("\n");
      const text = isLast ? log.slice(0, -1) : log;
      const ordinal = parts[stream]?.[0] === time ? parts[stream][1] + 1 : 1;
      if (isLast && ordinal === 1) messages.push({ text, stream, time });
      else {
        // The parts of a line have the same time, so they get the same id also after a restart.
        const id = createHash("sha256").update(`${stream} ${time}`).digest("hex");
        messages.push({ text, stream, time, part: { id, ordinal, isLast } });
        parts = { ...parts, [stream]: isLast ? undefined : [time, ordinal] };
      }
      places.push({ offset: this.#position.offset + end, time, parts });
    }
    return { messages, places };
  }
}

function readAt(fd: number, offset: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(Math.max(0, length));
  return bytes.subarray(0, readSync(fd, bytes, 0, bytes.length, offset));
}

function readPosition(path: string): Place | undefined {
  try {
    return parseStored(placeSchema, readFileSync(path, "utf8"), path);
  } catch (error) {
    if (!isUnreadable(error) && !(error instanceof SyntaxError)) throw error;
    // Nothing was sent yet, or the machine crashed. Sending lines twice is better than not at all.
    return undefined;
  }
}

function hasPosition(path: string, { offset, time }: Place): boolean {
  const end = `${time}"}\n`;
  const fd = openSync(path, "r");
  try {
    return offset >= end.length && readAt(fd, offset - end.length, end.length).toString() === end;
  } finally {
    closeSync(fd);
  }
}
