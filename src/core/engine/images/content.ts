import { addAbortListener } from "node:events";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { Code, ConnectError } from "@connectrpc/connect";
import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { ifUnreadable } from "../../../lib/base/missing.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { countSpentBytes } from "../../../lib/base/spent-buffers.ts";
import { WriteAction } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/content/v1/content_pb.ts";
import { type Containerd, type ContentWrite, ifAbsent, isAlreadyExists, type WriteRequest } from "../containerd/mod.ts";
import { digestOf } from "./codec.ts";

/** How much is read from a file, or sent to containerd, at a time. */
const chunkBytes = 512 << 10;
/** Many small chunks are sent before they have that size. */
const maxBufferedChunks = 256;
const lockedRetryMs = 50;
const lockedRetries = 100;

export interface BlobSpec {
  /** The name of the write. An interrupted write continues under the same name. */
  readonly ref: string;
  /** Undefined if the digest is only known at the end. Such a write cannot be continued. */
  readonly digest?: string;
  readonly sizeBytes?: number;
  readonly labels?: Readonly<Record<string, string>>;
}

/** A blob as it was stored. */
export interface Stored {
  readonly digest: string;
  readonly sizeBytes: number;
}

/** The content does not match its digest. The content written so far is deleted. */
export class DigestMismatch extends Error {
  constructor(digest: string, options?: { readonly cause?: unknown }) {
    // compat: dockerd's words
    super(`filesystem layer verification failed for digest ${digest}`, options);
    this.name = "DigestMismatch";
  }
}

/**
 * A write into containerd's content store. Disposing detaches; what was written stays for a later attempt, unless it
 * was committed or cannot be continued.
 */
export class BlobWriter implements AsyncDisposable {
  /** The number of bytes that an earlier attempt has written. */
  readonly offset: number;
  readonly #containerd: Containerd;
  readonly #stream: ContentWrite;
  readonly #spec: BlobSpec;
  readonly #clock: Clock;
  /** The chunks that were written but are not sent yet. */
  readonly #buffered: Uint8Array[] = [];
  #bufferedBytes = 0;
  #position: number;
  /** Whether bytes were written that no later attempt can continue, because their digest is not known yet. */
  #isUseless = false;

  constructor(containerd: Containerd, begun: BegunWrite, spec: BlobSpec, clock: Clock) {
    this.#containerd = containerd;
    this.#stream = begun.stream;
    this.#spec = spec;
    this.#clock = clock;
    this.offset = spec.digest === undefined ? 0 : begun.offset;
    this.#position = this.offset;
  }

  get position(): number {
    return this.#position;
  }

  /** Starts over at the first byte. */
  restart(): void {
    this.#takeBuffered();
    this.#position = 0;
  }

  /** Resolves when containerd can take more. The data is kept, and must not change afterwards. */
  async write(data: Uint8Array): Promise<void> {
    this.#isUseless = this.#spec.digest === undefined;
    countSpentBytes(data.length);
    for (let at = 0; at < data.length; at += chunkBytes) {
      const piece = data.subarray(at, at + chunkBytes);
      this.#buffered.push(piece);
      this.#bufferedBytes += piece.length;
      this.#position += piece.length;
      if (this.#bufferedBytes >= chunkBytes || this.#buffered.length >= maxBufferedChunks) await this.#sendBuffered();
    }
  }

  /** @throws {DigestMismatch} */
  async commit(): Promise<Stored> {
    const { ref, sizeBytes, labels = {} } = this.#spec;
    if (this.#bufferedBytes > 0) await this.#sendBuffered();
    // It is asked for first, because the commit does not report the digest of content that exists already.
    const digest = this.#spec.digest ?? (await this.#stream.call({ ref, action: WriteAction.STAT })).digest;
    try {
      await this.#stream.call({
        ref,
        action: WriteAction.COMMIT,
        offset: BigInt(this.#position),
        total: BigInt(sizeBytes ?? this.#position),
        expected: digest,
        labels: { ...labels },
      });
      crashPoint("content.write");
    } catch (error) {
      if (/unexpected commit digest/.test(String(error))) throw new DigestMismatch(digest, { cause: error });
      // containerd has added the existing content to our lease anyway.
      if (!isAlreadyExists(error)) throw error;
    }
    this.#isUseless = false;
    return { digest, sizeBytes: this.#position };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stream.close(this.#clock);
    if (!this.#isUseless) return;
    // Deletes the content now. Otherwise containerd would delete it later, with the lease.
    await abortBlob(this.#containerd, this.#spec.ref).catch(() => {});
  }

  #sendBuffered(): Promise<void> {
    const offset = BigInt(this.#position - this.#bufferedBytes);
    return this.#stream.send({ ref: this.#spec.ref, action: WriteAction.WRITE, offset }, this.#takeBuffered());
  }

  #takeBuffered(): readonly Uint8Array[] {
    this.#bufferedBytes = 0;
    return this.#buffered.splice(0);
  }
}

/**
 * Opens a write.
 * @returns undefined if the content already exists; the lease then keeps it.
 */
export async function openBlob(
  containerd: Containerd,
  spec: BlobSpec,
  clock: Clock,
  signal: AbortSignal,
): Promise<BlobWriter | undefined> {
  const first = { action: WriteAction.STAT, expected: spec.digest ?? "", total: BigInt(spec.sizeBytes ?? 0) };
  const begun = await beginWrite(containerd, { ref: spec.ref, ...first }, clock, signal);
  return begun && new BlobWriter(containerd, begun, spec, clock);
}

/**
 * Has containerd record a blob whose file was put into its store. It treats that as a blob that another namespace has
 * stored. `read` yields the content from an offset.
 */
export async function recordBlobFile(
  containerd: Containerd,
  { read, ...spec }: Stored & { readonly ref: string; readonly read: (start: number) => AsyncIterable<Uint8Array> },
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  await using writer = await openBlob(containerd, spec, clock, signal);
  if (writer === undefined) return;
  // Garbage collection may have removed the file before containerd had a record of it.
  if (writer.offset < spec.sizeBytes) {
    for await (const chunk of read(writer.offset)) await writer.write(chunk);
  }
  await writer.commit();
}

interface BegunWrite {
  readonly stream: ContentWrite;
  /** The number of bytes that containerd has. */
  readonly offset: number;
}

/** Sends the first message of a write, and waits for the response. @returns undefined if the content already exists. */
async function beginWrite(
  containerd: Containerd,
  { data, ...first }: WriteRequest & { readonly data?: Uint8Array },
  clock: Clock,
  signal: AbortSignal,
): Promise<BegunWrite | undefined> {
  for (let attempt = 0; ; attempt++) {
    const stream = await containerd.openWrite(signal);
    try {
      const { offset } = await stream.call(first, data === undefined ? [] : [data]);
      return { stream, offset: Number(offset) };
    } catch (error) {
      await stream.close(clock);
      if (isAlreadyExists(error)) return undefined;
      // The write of a client that was cut off stays locked until containerd notices, so this is tried again.
      const locked = error instanceof ConnectError && error.code === Code.Unavailable && /locked/.test(error.message);
      if (!locked || attempt === lockedRetries) throw error;
      await clock.sleep(lockedRetryMs, signal);
    }
  }
}

/** Stores small content. Idempotent. The labels are also added to content that exists already. */
export async function ensureBlob(
  containerd: Containerd,
  blob: { readonly bytes: Uint8Array; readonly labels: Readonly<Record<string, string>> },
  clock: Clock,
  signal: AbortSignal,
): Promise<Stored> {
  const digest = digestOf(blob.bytes);
  const { bytes: data, labels } = blob;
  // One message is enough. Because its offset is 0, containerd drops what an earlier attempt has written.
  const whole = { action: WriteAction.COMMIT, expected: digest, total: BigInt(data.length), data, labels };
  const begun = await beginWrite(containerd, { ref: `weft-${digest}`, ...whole }, clock, signal);
  if (begun === undefined) await ensureLabels(containerd, digest, labels, signal);
  else {
    crashPoint("content.write");
    await begun.stream.close(clock);
  }
  return { digest, sizeBytes: blob.bytes.length };
}

/** Adds labels to stored content and keeps its other labels. */
export async function ensureLabels(
  containerd: Containerd,
  digest: string,
  labels: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<void> {
  const { info } = await containerd.content.info({ digest }, { signal });
  const changed = Object.entries(labels).filter(([key, value]) => getOwn(info?.labels, key) !== value);
  const paths = changed.map(([key]) => `labels.${key}`);
  if (paths.length === 0) return;
  await containerd.content.update({ info: { digest, labels: { ...labels } }, updateMask: { paths } }, { signal });
}

/**
 * Reads content completely.
 * @throws containerd's error if the content does not exist.
 */
export async function readBlob(containerd: Containerd, digest: string, maxBytes: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const data of readThroughContainerd(containerd, digest, undefined)) {
    length += data.length;
    if (length > maxBytes) throw new RangeError(`content ${digest} is longer than ${maxBytes} bytes`);
    chunks.push(data);
  }
  return Buffer.concat(chunks, length);
}

/** Cancels the call if the reader stops early. The library would leave it open, and an upgrade of containerd would wait. */
async function* readThroughContainerd(
  containerd: Containerd,
  digest: string,
  cancelled: AbortSignal | undefined,
): AsyncGenerator<Uint8Array> {
  const ended = new AbortController();
  const signal = cancelled === undefined ? ended.signal : AbortSignal.any([cancelled, ended.signal]);
  try {
    for await (const { data } of containerd.content.read({ digest, offset: 0n, size: 0n }, { signal })) yield data;
  } finally {
    ended.abort();
  }
}

/** The size of stored content; undefined if it does not exist. */
export async function findBlob(
  containerd: Containerd,
  digest: string,
  signal: AbortSignal,
): Promise<number | undefined> {
  const found = await containerd.content.info({ digest }, { signal }).catch(ifAbsent(undefined));
  return found && Number(found.info?.size ?? 0n);
}

/** Deletes an unfinished write. */
export async function abortBlob(containerd: Containerd, ref: string): Promise<void> {
  await containerd.content.abort({ ref }).catch(ifAbsent(undefined));
}

/** The file of a blob below the directory of containerd's content store. */
export function blobFileIn(contentRoot: string, digest: string): string {
  return join(contentRoot, "blobs", ...digest.split(":"));
}

/**
 * Yields content from its start. It is read from containerd's file, which takes a fraction of the time of its API, unless
 * that containerd has its files elsewhere. Fails with containerd's error if the content does not exist.
 */
export function streamBlob(containerd: Containerd, digest: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const nextBuffer = (leftBytes: number) => {
    countSpentBytes(chunkBytes);
    return Buffer.allocUnsafe(Math.min(chunkBytes, leftBytes));
  };
  return streamBlobThrough(containerd, { digest, nextBuffer }, signal);
}

/** Like `streamBlob`, with the caller's memory for each chunk of the file. */
export async function* streamBlobThrough(
  containerd: Containerd,
  { digest, nextBuffer }: { readonly digest: string; readonly nextBuffer: (leftBytes: number) => Buffer },
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  // containerd refuses a digest that is not one, so the path cannot lead elsewhere.
  const { info } = await containerd.content.info({ digest }, { signal });
  const root = await containerd.rootOf("io.containerd.content.v1", "content");
  await using file =
    root === undefined ? undefined : await open(blobFileIn(root, digest)).catch(ifUnreadable(undefined));
  // A server whose client has gone may never end this generator.
  using _closing = addAbortListener(signal, () => file?.close().catch(() => {}));
  const sizeBytes = Number(info?.size);
  if (file === undefined || (await file.stat()).size !== sizeBytes) {
    yield* readThroughContainerd(containerd, digest, signal);
    return;
  }
  for (let at = 0; at < sizeBytes;) {
    signal.throwIfAborted();
    const { buffer, bytesRead } = await file.read(nextBuffer(sizeBytes - at));
    if (bytesRead === 0) throw new Error(`the content of ${digest} ends after ${at} of ${sizeBytes} bytes`);
    at += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

/** containerd's label that lists the repositories of a registry that have this content. */
function sourceLabel(domain: string): string {
  return `containerd.io/distribution.source.${domain}`;
}

const maxSources = 8;

/** The repositories of the registry that are known to have this content. */
export async function sourcesOf(
  containerd: Containerd,
  digest: string,
  domain: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { info } = await containerd.content.info({ digest }, { signal });
  return (getOwn(info?.labels, sourceLabel(domain)) ?? "").split(",").filter((name) => name !== "");
}

/** Remembers that a repository has this content, so that a later push can ask the registry to copy it. */
export async function recordSource(
  containerd: Containerd,
  digest: string,
  repository: { readonly domain: string; readonly path: string },
  signal: AbortSignal,
): Promise<void> {
  const known = await sourcesOf(containerd, digest, repository.domain, signal);
  if (known.includes(repository.path)) return;
  const sources = [repository.path, ...known].slice(0, maxSources).join(",");
  await ensureLabels(containerd, digest, { [sourceLabel(repository.domain)]: sources }, signal);
}
