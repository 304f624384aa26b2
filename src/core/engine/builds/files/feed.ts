import { Writable } from "node:stream";
import { countSpentBytes } from "../../../../lib/base/spent-buffers.ts";
import type { Source } from "../../files/unpack.ts";

const ringBytes = 4 << 20;
/** Positions count to twice the ring's size, so that a full ring differs from an empty one. */
const positions = 2 * ringBytes - 1;
const ended = 1 << 30;
const failed = 1 << 29;

/** Memory that two threads share: the positions of the writer and the reader, and a ring of bytes. */
export interface FeedMemory {
  readonly state: Int32Array;
  readonly ring: Uint8Array;
}

/** The rings that nobody uses, until they are collected. A few new ones make V8 look through the whole heap. */
const spareRings: WeakRef<Uint8Array>[] = [];

function takeRing(): Uint8Array {
  for (let spare = spareRings.pop(); spare !== undefined; spare = spareRings.pop()) {
    const ring = spare.deref();
    if (ring !== undefined) return ring;
  }
  return new Uint8Array(new SharedArrayBuffer(ringBytes));
}

/**
 * Carries a stream to another thread, which reads it without waiting for events. The main thread only copies the bytes.
 * Sending each chunk as a message would take several times as long.
 */
export class Feed extends Writable {
  readonly memory: FeedMemory = {
    state: new Int32Array(new SharedArrayBuffer(8)),
    ring: takeRing(),
  };
  #written = 0;

  /** Ends the stream and leaves its memory to the next one. It must be called once, when the reader has ended. */
  release(): void {
    this.destroy();
    spareRings.push(new WeakRef(this.memory.ring));
  }

  override _write(chunk: Uint8Array, _: BufferEncoding, done: (error?: Error | null) => void): void {
    const { state, ring } = this.memory;
    countSpentBytes(chunk.length);
    for (let at = 0; at < chunk.length;) {
      const read = Atomics.load(state, 1);
      const freeBytes = ringBytes - ((this.#written - read) & positions);
      if (freeBytes === 0) {
        const { async, value } = Atomics.waitAsync(state, 1, read);
        const rest = () => (this.destroyed ? done() : this._write(chunk.subarray(at), _, done));
        if (async) void value.then(rest);
        else rest();
        return;
      }
      const place = this.#written % ringBytes;
      const part = chunk.subarray(at, at + Math.min(freeBytes, ringBytes - place));
      copy(part, ring, place);
      at += part.length;
      this.#written = (this.#written + part.length) & positions;
      this.#report(this.#written);
    }
    done();
  }

  override _final(done: () => void): void {
    this.#report(this.#written | ended);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.writableFinished) this.#report(this.#written | failed);
    // A write may still wait for the reader.
    Atomics.notify(this.memory.state, 1);
    done(error);
  }

  #report(written: number): void {
    Atomics.store(this.memory.state, 0, written);
    Atomics.notify(this.memory.state, 0);
  }
}

/** Reads the stream in the other thread. Blocks until there is something. */
export function readFeed({ state, ring }: FeedMemory): Source {
  let read = 0;
  return (buffer) => {
    for (;;) {
      const reported = Atomics.load(state, 0);
      const ready = (reported - read) & positions;
      if ((reported & failed) !== 0) throw new Error("the client stopped before sending all build files");
      if (ready === 0 && (reported & ended) !== 0) return 0;
      if (ready === 0) {
        Atomics.wait(state, 0, reported);
        continue;
      }
      const place = read % ringBytes;
      const length = Math.min(ready, buffer.length, ringBytes - place);
      copy(ring.subarray(place, place + length), buffer, 0);
      read = (read + length) & positions;
      Atomics.store(state, 1, read);
      Atomics.notify(state, 1);
      return length;
    }
  };
}

/** `set` and `copy` move shared memory byte by byte unless both sides are aligned alike, which takes eight times as long. */
function copy(bytes: Uint8Array, to: Uint8Array, at: number): void {
  Buffer.from(to.buffer, to.byteOffset + at, bytes.length).fill(bytes);
}
