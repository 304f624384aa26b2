import { closeSync } from "node:fs";
import { raiseDescriptor } from "../ffi/descriptors.ts";
import { addInotifyWatch, openInotify, readAvailable, removeInotifyWatch } from "../ffi/libc.ts";
import { watchReadable } from "../ffi/poll.ts";

/** `overrun` means that events were lost, so the file must be looked at again. */
export type FileChange = "written" | "closed" | "overrun";

const IN_MODIFY = 0x2;
const IN_CLOSE_WRITE = 0x8;
const IN_Q_OVERFLOW = 0x4000;
const IN_IGNORED = 0x8000;
const headerBytes = 16;
const bufferBytes = 64 << 10;

/** Reports writes to files, and when a writer closes one. Uses one inotify instance for all files. */
export class FileWatch implements Disposable {
  readonly #fd: number;
  readonly #poll: Disposable;
  readonly #listeners = new Map<number, (change: FileChange) => void>();
  readonly #buffer = new Uint8Array(bufferBytes);
  #closed = false;

  /** @throws {KernelError} EMFILE when the user's limit of inotify instances is reached. */
  static open(): FileWatch {
    return new FileWatch(raiseDescriptor(openInotify("watch files")));
  }

  private constructor(fd: number) {
    this.#fd = fd;
    this.#poll = watchReadable(fd, () => this.#read());
  }

  /** Begins to watch a file, which can have one listener. The returned handle ends it. */
  watch(path: string, listener: (change: FileChange) => void): Disposable {
    const watch = addInotifyWatch(`watch ${path}`, this.#fd, path, IN_MODIFY | IN_CLOSE_WRITE);
    this.#listeners.set(watch, listener);
    return {
      [Symbol.dispose]: () => {
        if (this.#closed || this.#listeners.get(watch) !== listener) return;
        this.#listeners.delete(watch);
        removeInotifyWatch(this.#fd, watch);
      },
    };
  }

  [Symbol.dispose](): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#listeners.clear();
    this.#poll[Symbol.dispose]();
    closeSync(this.#fd);
  }

  /** Reads once for each readiness, so that a busy file does not block everything else. The poll calls again. */
  #read(): void {
    if (this.#closed) return;
    const length = readAvailable("read file events", this.#fd, this.#buffer);
    if (length !== undefined) this.#dispatch(new DataView(this.#buffer.buffer, 0, length));
  }

  // inotify(7): wd i32, mask u32, cookie u32, len u32, name of `len` bytes (none for a file watched itself).
  #dispatch(events: DataView): void {
    // All of these writes have happened already, so one report for each file is enough.
    const written = new Set<number>();
    for (let at = 0; at + headerBytes <= events.byteLength;) {
      const watch = events.getInt32(at, true);
      const mask = events.getUint32(at + 4, true);
      at += headerBytes + events.getUint32(at + 12, true);
      if (mask & IN_Q_OVERFLOW) for (const listener of [...this.#listeners.values()]) listener("overrun");
      const listener = this.#listeners.get(watch);
      // The kernel does not reuse watch numbers while the instance exists.
      if (mask & IN_IGNORED) this.#listeners.delete(watch);
      else if (mask & IN_CLOSE_WRITE) listener?.("closed");
      else if (mask & IN_MODIFY && !written.has(watch)) {
        written.add(watch);
        listener?.("written");
      }
    }
  }
}
