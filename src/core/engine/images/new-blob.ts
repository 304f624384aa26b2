// Stores blobs whose digest is known only at their end. They are written beside containerd's files and then linked among
// them, because its API copies each byte three more times, and its older builds hash slowly.
import { createHash } from "node:crypto";
import { constants, type FileHandle, mkdir, open } from "node:fs/promises";
import { dirname } from "node:path";
import { withSignal } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { pathExists } from "../../../lib/base/missing.ts";
import { countSpentBytes } from "../../../lib/base/spent-buffers.ts";
import { nameOpenFile, unnamedFileFlags } from "../../kernel/files/mod.ts";
import type { Containerd } from "../containerd/mod.ts";
import { blobFileIn, openBlob, recordBlobFile, type Stored } from "./content.ts";

/** Nothing of it stays unless it is committed. */
export interface NewBlob extends AsyncDisposable {
  /** Resolves when it can take more. The data is kept, and must not change afterwards. */
  write(data: Uint8Array): Promise<void>;
  /** Resolves when the blob is on disk, and kept by the client's lease. */
  commit(): Promise<Stored>;
}

export interface BlobTarget {
  readonly containerd: Containerd;
  /** A name that no other write has at this time. */
  readonly ref: string;
  readonly clock: Clock;
}

const batchBytes = 512 << 10;
const maxBatchChunks = 256;
/** The disk begins to write after this much, so that the commit has little left to wait for. */
const earlySyncBytes = 32 << 20;
/** The directory is another machine's or read-only, or its file system has no files without names. */
const cannotCreate = new Set(["ENOENT", "EACCES", "EPERM", "EROFS", "ENOTSUP", "EISDIR"]);

export async function openNewBlob(target: BlobTarget, signal: AbortSignal): Promise<NewBlob> {
  const file = await openBlobFile(target, signal);
  if (file !== undefined) return new BlobFileWriter(file, signal);

  const writer = await openBlob(target.containerd, { ref: target.ref }, target.clock, signal);
  if (writer === undefined) throw new EngineError("conflict", "a write with this name already exists");
  return writer;
}

/** A file that has no name until it is committed, so that a kill or a power cut leaves nothing of it. */
export interface BlobFile extends AsyncDisposable {
  readonly handle: FileHandle;
  /** containerd does not read the file, so `written` must have been computed from the bytes that it has got. */
  commit(written: Stored): Promise<Stored>;
}

/** @returns undefined if only containerd's API can store blobs. */
export async function openBlobFile(target: BlobTarget, signal: AbortSignal): Promise<BlobFile | undefined> {
  const { containerd, ref, clock } = target;
  const root = await withSignal(containerd.rootOf("io.containerd.content.v1", "content"), signal);
  const handle = root === undefined ? undefined : await openUnnamed(root);
  if (root === undefined || handle === undefined) return undefined;

  return {
    handle,
    async commit(written) {
      const path = blobFileIn(root, written.digest);
      if (!pathExists(path)) await giveName(handle, path, signal);
      const read = (start: number) => handle.createReadStream({ start, autoClose: false });
      await recordBlobFile(containerd, { ...written, ref, read }, clock, signal);
      return written;
    },
    [Symbol.asyncDispose]: () => handle.close(),
  };
}

async function openUnnamed(directory: string): Promise<FileHandle | undefined> {
  try {
    return await open(directory, unnamedFileFlags | constants.O_RDWR, 0o444);
  } catch (error) {
    if (cannotCreate.has((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

/** containerd trusts each file that has a digest's name, so the content must be on disk before the name is. */
async function giveName(file: FileHandle, path: string, signal: AbortSignal): Promise<void> {
  await file.sync();
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  await using directory = await open(dirname(path));
  signal.throwIfAborted();
  nameOpenFile(file.fd, path);
  // The file's count of names has changed too.
  await Promise.all([file.sync(), directory.sync()]);
}

/** Hashes and collects the next batch while a thread writes the last one. */
class BlobFileWriter implements NewBlob {
  readonly #file: BlobFile;
  readonly #signal: AbortSignal;
  readonly #hash = createHash("sha256");
  readonly #batch: Uint8Array[] = [];
  #sizeBytes = 0;
  #sentBytes = 0;
  #syncedBytes = 0;
  /** The errors of these two are thrown by the next batch or the commit. The kernel reports a failed sync only once. */
  #writing = Promise.resolve();
  #syncing = Promise.resolve();

  constructor(file: BlobFile, signal: AbortSignal) {
    this.#file = file;
    this.#signal = signal;
  }

  async write(data: Uint8Array): Promise<void> {
    countSpentBytes(data.length);
    this.#hash.update(data);
    this.#batch.push(data);
    this.#sizeBytes += data.length;
    const isFull = this.#sizeBytes - this.#sentBytes >= batchBytes || this.#batch.length >= maxBatchChunks;
    if (isFull) await this.#sendBatch();
  }

  async commit(): Promise<Stored> {
    await this.#sendBatch();
    await Promise.all([this.#writing, this.#syncing]);
    return await this.#file.commit({ digest: `sha256:${this.#hash.digest("hex")}`, sizeBytes: this.#sizeBytes });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled([this.#writing, this.#syncing]);
    await this.#file[Symbol.asyncDispose]();
  }

  async #sendBatch(): Promise<void> {
    const { handle } = this.#file;
    await this.#writing;
    this.#signal.throwIfAborted();

    if (this.#sentBytes - this.#syncedBytes >= earlySyncBytes) {
      this.#syncedBytes = this.#sentBytes;
      this.#syncing = this.#syncing.then(() => handle.datasync());
      this.#syncing.catch(() => {});
    }

    this.#writing = writeWhole(handle, this.#batch.splice(0), this.#sizeBytes - this.#sentBytes);
    this.#writing.catch(() => {});
    this.#sentBytes = this.#sizeBytes;
  }
}

async function writeWhole(file: FileHandle, chunks: readonly Uint8Array[], sizeBytes: number): Promise<void> {
  const { bytesWritten } = await file.writev(chunks);
  // A full disk cuts a write short, and only the next one fails.
  if (bytesWritten < sizeBytes) await file.writeFile(Buffer.concat(chunks).subarray(bytesWritten));
}
