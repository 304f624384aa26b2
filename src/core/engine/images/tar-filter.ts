import { DecodeError, EngineError } from "../../../lib/base/errors.ts";
import {
  blockBytes,
  decodeBlock,
  maximumRecordBytes,
  paddingOf,
  recordsIn,
  type TarEntry,
  tarEnd,
  withRecords,
} from "../files/tar.ts";

/** `path` has no slash at either end. */
export type FilteredEntry = Pick<TarEntry, "kind" | "sizeBytes"> & { readonly path: string };
type Drop = (entry: FilteredEntry) => boolean;

/**
 * Copies a tar without the entries for which `drop` returns true. The bytes of all others stay the same, so extended
 * attributes and sparse files survive. `kept` counts the copied entries.
 */
export class TarFilter {
  readonly #drop: Drop;
  kept = 0;

  constructor(drop: Drop) {
    this.#drop = drop;
  }

  async *filter(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const reader = new BlockReader(source);
    try {
      for (let next = await readHeaders(reader); next !== undefined; next = await readHeaders(reader)) {
        const { blocks, entry, sizeBytes } = next;
        const path = entry?.name.replace(/^\.?\/+/, "").replace(/\/$/, "") ?? "";
        const isDropped = entry !== undefined && this.#drop({ path, kind: entry.kind, sizeBytes });
        if (!isDropped) {
          this.kept += 1;
          yield* blocks;
        }
        for await (const chunk of reader.pass(sizeBytes + paddingOf(sizeBytes))) if (!isDropped) yield chunk;
      }
    } catch (error) {
      throw error instanceof DecodeError ? damaged(error.message) : error;
    }
    yield tarEnd;
  }
}

/** An entry's header with the records before it. */
interface Headers {
  readonly blocks: readonly Uint8Array[];
  /** Undefined for a kind of entry that the codec does not know. */
  readonly entry: TarEntry | undefined;
  readonly sizeBytes: number;
}

/** Undefined at the end of the archive. */
async function readHeaders(reader: BlockReader): Promise<Headers | undefined> {
  const blocks: Uint8Array[] = [];
  const records = new Map<string, Uint8Array>();
  for (;;) {
    const { offset } = reader;
    const header = await reader.take(blockBytes);
    if (header === undefined) return undefined;
    const block = decodeBlock(header, offset);
    if (block.kind === "end") return undefined;
    blocks.push(header);
    if (block.kind === "unknown") return { blocks, entry: undefined, sizeBytes: block.sizeBytes };
    if (block.kind === "entry") {
      const entry = withRecords(block.entry, records, offset);
      return { blocks, entry, sizeBytes: entry.sizeBytes };
    }
    if (block.sizeBytes > maximumRecordBytes) throw damaged("an extension header is too long");
    const body = await reader.need(block.sizeBytes + paddingOf(block.sizeBytes));
    blocks.push(body);
    for (const [key, value] of recordsIn(block.flag, body.subarray(0, block.sizeBytes), offset))
      records.set(key, value);
  }
}

class BlockReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #buffered: Uint8Array = new Uint8Array(0);
  /** The number of bytes that were read. */
  offset = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#chunks = source[Symbol.asyncIterator]();
  }

  /** Reads exactly this many bytes; undefined at the end. */
  async take(count: number): Promise<Uint8Array | undefined> {
    while (this.#buffered.length < count) {
      const next = await this.#chunks.next();
      if (next.done === true) {
        if (this.#buffered.length > 0) throw damaged("it is truncated");
        return undefined;
      }
      this.#buffered = this.#buffered.length === 0 ? next.value : Buffer.concat([this.#buffered, next.value]);
    }
    const taken = this.#buffered.subarray(0, count);
    this.#buffered = this.#buffered.subarray(count);
    this.offset += count;
    return taken;
  }

  async need(count: number): Promise<Uint8Array> {
    const taken = count === 0 ? new Uint8Array(0) : await this.take(count);
    if (taken === undefined) throw damaged("it is truncated");
    return taken;
  }

  /** Yields this many bytes, in pieces of any size. */
  async *pass(count: number): AsyncGenerator<Uint8Array> {
    for (let left = count; left > 0;) {
      if (this.#buffered.length === 0) {
        const next = await this.#chunks.next();
        if (next.done === true) throw damaged("it is truncated");
        this.#buffered = next.value;
      }
      const piece = this.#buffered.subarray(0, left);
      this.#buffered = this.#buffered.subarray(piece.length);
      left -= piece.length;
      this.offset += piece.length;
      yield piece;
    }
  }
}

function damaged(reason: string): EngineError {
  return new EngineError("internal", `cannot read the container's changes: the tar is damaged, ${reason}`);
}
