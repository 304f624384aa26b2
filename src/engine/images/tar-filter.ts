import { EngineError } from "../../base/errors.ts";

const blockBytes = 512;
const maxNameBytes = 1 << 20;

type Drop = (entry: { readonly path: string; readonly type: string; readonly sizeBytes: number }) => boolean;

/**
 * Copies a tar without the entries for which `drop` returns true. The bytes of all others stay the same, so extended
 * attributes and sparse files survive. `kept` counts the copied entries.
 *
 * Header block (POSIX ustar): 0 name[100], 124 size[12] octal, 156 typeflag, 157 linkname[100], 257 magic[6], 345
 * prefix[155]. Long names precede it in a PAX header (`x`, records `LENGTH key=value\n`) or a GNU header (`L`).
 * Go puts sizes of 8 GiB and more into the PAX header too, and writes 0 into the block.
 */
export class TarFilter {
  readonly #drop: Drop;
  kept = 0;

  constructor(drop: Drop) {
    this.#drop = drop;
  }

  async *filter(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const reader = new BlockReader(source);
    /** The extension headers that belong to the next entry. */
    let pending: Uint8Array[] = [];
    let longName: string | undefined;
    let longSize: number | undefined;
    for (;;) {
      const header = await reader.take(blockBytes);
      if (header === undefined || header.every((byte) => byte === 0)) break;
      const type = String.fromCharCode(header[156] ?? 0);
      const isExtension = type === "x" || type === "L" || type === "K";
      const sizeBytes = (isExtension ? undefined : longSize) ?? sizeOf(header);
      const padded = Math.ceil(sizeBytes / blockBytes) * blockBytes;
      if (isExtension) {
        if (padded > maxNameBytes) throw damaged("an extension header is too long");
        const body = await reader.need(padded);
        pending.push(header, body);
        if (type === "L") longName = text(body.subarray(0, sizeBytes));
        if (type === "x") {
          longName = paxRecord(body.subarray(0, sizeBytes), "path") ?? longName;
          longSize = paxSize(body.subarray(0, sizeBytes)) ?? longSize;
        }
        continue;
      }
      const path = (longName ?? nameOf(header)).replace(/^\.?\/+/, "").replace(/\/$/, "");
      const isDropped = this.#drop({ path, type: type === "\0" ? "0" : type, sizeBytes });
      if (!isDropped) {
        this.kept += 1;
        yield* pending;
        yield header;
      }
      for await (const chunk of reader.pass(padded)) if (!isDropped) yield chunk;
      pending = [];
      longName = undefined;
      longSize = undefined;
    }
    // Two empty blocks end a tar.
    yield new Uint8Array(2 * blockBytes);
  }
}

class BlockReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #held: Uint8Array = new Uint8Array(0);

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#chunks = source[Symbol.asyncIterator]();
  }

  /** Reads exactly this many bytes; undefined at the end. */
  async take(count: number): Promise<Uint8Array | undefined> {
    while (this.#held.length < count) {
      const next = await this.#chunks.next();
      if (next.done === true) {
        if (this.#held.length > 0) throw damaged("it is cut off");
        return undefined;
      }
      this.#held = this.#held.length === 0 ? next.value : Buffer.concat([this.#held, next.value]);
    }
    const taken = this.#held.subarray(0, count);
    this.#held = this.#held.subarray(count);
    return taken;
  }

  async need(count: number): Promise<Uint8Array> {
    const taken = count === 0 ? new Uint8Array(0) : await this.take(count);
    if (taken === undefined) throw damaged("it is cut off");
    return taken;
  }

  /** Yields this many bytes, in pieces of any size. */
  async *pass(count: number): AsyncGenerator<Uint8Array> {
    for (let left = count; left > 0; ) {
      if (this.#held.length === 0) {
        const next = await this.#chunks.next();
        if (next.done === true) throw damaged("it is cut off");
        this.#held = next.value;
      }
      const piece = this.#held.subarray(0, left);
      this.#held = this.#held.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
  }
}

/** Decodes an entry's size, which is in octal. Above 8 GiB GNU tar uses base 256, marked by the top bit. */
function sizeOf(header: Uint8Array): number {
  const field = header.subarray(124, 136);
  if (((field[0] ?? 0) & 0x80) !== 0) {
    let size = 0;
    for (const byte of field.subarray(4)) size = size * 256 + byte;
    return size;
  }
  const octal = text(field).trim();
  if (!/^[0-7]*$/.test(octal)) throw damaged("a size is no number");
  return octal === "" ? 0 : Number.parseInt(octal, 8);
}

function nameOf(header: Uint8Array): string {
  const isUstar = text(header.subarray(257, 262)) === "ustar";
  const prefix = isUstar ? text(header.subarray(345, 500)) : "";
  const name = text(header.subarray(0, 100));
  return prefix === "" ? name : `${prefix}/${name}`;
}

function paxSize(body: Uint8Array): number | undefined {
  const decimal = paxRecord(body, "size");
  if (decimal === undefined) return undefined;
  if (!/^\d{1,15}$/.test(decimal)) throw damaged("a size is no number");
  return Number(decimal);
}

function paxRecord(body: Uint8Array, key: string): string | undefined {
  for (let at = 0; at < body.length; ) {
    const space = body.indexOf(0x20, at);
    const length = space === -1 ? 0 : Number(text(body.subarray(at, space)));
    if (!Number.isInteger(length) || length <= 0 || at + length > body.length) return undefined;
    const record = Buffer.from(body.subarray(space + 1, at + length - 1)).toString("utf8");
    if (record.startsWith(`${key}=`)) return record.slice(key.length + 1);
    at += length;
  }
  return undefined;
}

function text(field: Uint8Array): string {
  const end = field.indexOf(0);
  return Buffer.from(end === -1 ? field : field.subarray(0, end)).toString("utf8");
}

function damaged(reason: string): EngineError {
  return new EngineError("internal", `cannot read the container's changes: the tar is damaged, ${reason}`);
}
