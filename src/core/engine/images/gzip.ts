import { availableParallelism } from "node:os";
import { promisify } from "node:util";
import { constants, crc32, deflateRaw } from "node:zlib";
import { Semaphore } from "./transfers.ts";

/** Level 6 takes twice the time for 3 % less, and the levels below save little time. */
const level = 4;
const blockBytes = 512 << 10;
/** How far back deflate refers (RFC 1951 s2). */
const windowBytes = 32 << 10;
/** Half of Node's pool is left to other work. */
const maxThreads = Math.min(availableParallelism(), 8);
const maxPending = 2 * maxThreads;
const threads = new Semaphore(() => maxThreads);

/** RFC 1952 s2.3: the magic number, deflate, no flags, no time, no extra flags, an unknown system. */
const header = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff);
/** RFC 1951 s3.2.3: an empty block that is marked as the last. */
const lastBlock = Uint8Array.of(3, 0);

/**
 * Compresses on all cores, as pigz does: each block knows the end of the one before and ends at a whole byte, so that they
 * make one ordinary gzip stream. The result depends only on the bytes, not on their chunks or the number of cores.
 */
export async function* gzip(source: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  yield header;
  const pending: Promise<Uint8Array>[] = [];
  let [checksum, sizeBytes] = [0, 0];
  let dictionary: Uint8Array | undefined;
  // Besides the pending blocks, one is being filled, and one is the dictionary of the oldest.
  for await (const block of blocksOf(source, maxPending + 2)) {
    const packed = compress(block, dictionary, signal);
    // It is awaited in its turn, unless the reader stops before.
    packed.catch(() => {});
    pending.push(packed);
    dictionary = block.subarray(-windowBytes);
    checksum = crc32(block, checksum);
    sizeBytes += block.length;
    for (const oldest of pending.splice(0, pending.length - maxPending)) yield await oldest;
  }
  for (const packed of pending) yield await packed;
  const trailer = Buffer.alloc(8);
  trailer.writeUInt32LE(checksum);
  trailer.writeUInt32LE(sizeBytes % 2 ** 32, 4);
  yield Buffer.concat([lastBlock, trailer]);
}

async function compress(
  block: Uint8Array,
  dictionary: Uint8Array | undefined,
  signal: AbortSignal,
): Promise<Uint8Array> {
  // With space for all of the output, and a flush with the first write, the result is a view of zlib's one buffer.
  const chunkSize = blockBytes + 1024;
  const flush = constants.Z_SYNC_FLUSH;
  const options = { level, flush, finishFlush: flush, chunkSize, ...(dictionary && { dictionary }) };
  const output = await threads.run(() => promisify(deflateRaw)(block, options), signal);
  const packed = Buffer.from(output);
  // zlib's object would keep its buffer until V8 looks through the whole heap, which it would then do every few blocks.
  if (output.buffer.byteLength === chunkSize) output.buffer.transfer(0);
  return packed;
}

/** Cuts the bytes into blocks of the same size, apart from the last. A block's memory is used again after `count` blocks. */
async function* blocksOf(source: AsyncIterable<Uint8Array>, count: number): AsyncGenerator<Uint8Array> {
  const buffers: Buffer[] = [];
  let block: Buffer = Buffer.allocUnsafe(blockBytes);
  let length = 0;
  for await (const chunk of source) {
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + blockBytes - length);
      block.set(part, length);
      at += part.length;
      length += part.length;
      if (length < blockBytes) break;
      yield block;
      buffers.push(block);
      block = (buffers.length === count ? buffers.shift() : undefined) ?? Buffer.allocUnsafe(blockBytes);
      length = 0;
    }
  }
  if (length > 0) yield block.subarray(0, length);
}
