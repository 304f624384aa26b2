import { createHash, type Hash } from "node:crypto";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import type { Clock } from "../../base/clock.ts";
import { crashPoint } from "../../base/crash-point.ts";
import { getOwn } from "../../base/records.ts";
import {
  WriteAction,
  WriteContentRequestSchema,
  type WriteContentResponse,
} from "../../wire/gen/github.com/containerd/containerd/api/services/content/v1/content_pb.ts";
import { type Containerd, isAlreadyExists, isNotFound } from "../containerd/mod.ts";
import { digestOf } from "./codec.ts";

/**
 * The size of a message. containerd accepts up to 16 MiB, but with 1 MiB a write costs four times the processor time,
 * because each large buffer on the way takes new pages from the system.
 */
const chunkBytes = 1 << 16;
const closeTimeoutMs = 1000;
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
  readonly #stream: WriteStream;
  readonly #spec: BlobSpec;
  /**
   * Computes the digest of the written bytes if it was not given, because containerd does not report it for existing
   * content.
   */
  readonly #hash: Hash | undefined;
  #position: number;
  /** Whether bytes were written that no later attempt can continue, because their digest is not known yet. */
  #isUseless = false;

  constructor(containerd: Containerd, stream: WriteStream, spec: BlobSpec, offset: number) {
    this.#containerd = containerd;
    this.#stream = stream;
    this.#spec = spec;
    this.#hash = spec.digest === undefined ? createHash("sha256") : undefined;
    this.offset = offset;
    this.#position = offset;
  }

  get position(): number {
    return this.#position;
  }

  /** Starts over at the first byte. */
  restart(): void {
    this.#position = 0;
  }

  /** Resolves when containerd can take more. */
  async write(data: Uint8Array): Promise<void> {
    this.#hash?.update(data);
    this.#isUseless = this.#hash !== undefined;
    for (let at = 0; at < data.length; at += chunkBytes) {
      const piece = data.subarray(at, at + chunkBytes);
      await this.#stream.send({ action: WriteAction.WRITE, offset: BigInt(this.#position), data: piece });
      this.#position += piece.length;
    }
  }

  /** @throws {DigestMismatch} */
  async commit(): Promise<Stored> {
    const { sizeBytes, labels = {} } = this.#spec;
    const digest = this.#spec.digest ?? `sha256:${this.#hash?.digest("hex")}`;
    await this.#stream.send({
      action: WriteAction.COMMIT,
      offset: BigInt(this.#position),
      total: BigInt(sizeBytes ?? this.#position),
      expected: digest,
      labels: { ...labels },
    });
    try {
      await this.#stream.committed;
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
    await this.#stream.close();
    if (!this.#isUseless) return;
    // Deletes the content now. Otherwise containerd would delete it later, with the lease.
    await abortBlob(this.#containerd, this.#spec.ref).catch(() => {});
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
  const stream = await beginWrite(containerd, { ref: spec.ref, ...first }, clock, signal);
  return stream && new BlobWriter(containerd, stream, spec, Number((await stream.opened).offset));
}

/** Sends the first message of a write, and waits for the response. @returns undefined if the content already exists. */
async function beginWrite(
  containerd: Containerd,
  first: WriteInit & { readonly ref: string },
  clock: Clock,
  signal: AbortSignal,
): Promise<WriteStream | undefined> {
  for (let attempt = 0; ; attempt++) {
    const stream = new WriteStream(containerd, first.ref, clock, signal);
    try {
      await stream.send(first);
      await stream.opened;
      return stream;
    } catch (error) {
      await stream.close();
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
  const stream = await beginWrite(containerd, { ref: `weft-${digest}`, ...whole }, clock, signal);
  if (stream === undefined) await ensureLabels(containerd, digest, labels, signal);
  else {
    crashPoint("content.write");
    await stream.close();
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
  for await (const { data } of containerd.content.read({ digest, offset: 0n, size: 0n })) {
    length += data.length;
    if (length > maxBytes) throw new RangeError(`content ${digest} is longer than ${maxBytes} bytes`);
    chunks.push(data);
  }
  return Buffer.concat(chunks, length);
}

/** The size of stored content; undefined if it does not exist. */
export async function findBlob(
  containerd: Containerd,
  digest: string,
  signal: AbortSignal,
): Promise<number | undefined> {
  try {
    return Number((await containerd.content.info({ digest }, { signal })).info?.size ?? 0n);
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}

/** Deletes an unfinished write. */
export async function abortBlob(containerd: Containerd, ref: string): Promise<void> {
  try {
    await containerd.content.abort({ ref });
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}

/** Joins small chunks into larger messages. */
export async function* coalesce(source: AsyncIterable<Uint8Array>, minBytes: number): AsyncGenerator<Uint8Array> {
  let held: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of source) {
    held.push(chunk);
    length += chunk.length;
    if (length < minBytes) continue;
    yield held.length === 1 ? chunk : Buffer.concat(held, length);
    held = [];
    length = 0;
  }
  if (length > 0) yield Buffer.concat(held, length);
}

type WriteInit = MessageInitShape<typeof WriteContentRequestSchema>;

/** One `Content.Write` call. Requests are sent one at a time, and answers are read as they arrive. */
class WriteStream {
  readonly opened: Promise<WriteContentResponse>;
  readonly committed: Promise<WriteContentResponse>;
  readonly #ref: string;
  readonly #clock: Clock;
  readonly #abort = new AbortController();
  readonly #responses: Promise<void>;
  #pending: { message: WriteInit; taken: () => void } | undefined;
  #wake: (() => void) | undefined;
  #ended = false;
  #failure: { readonly error: unknown } | undefined;
  #onFailure: ((error: unknown) => void) | undefined;

  constructor(containerd: Containerd, ref: string, clock: Clock, signal: AbortSignal) {
    this.#ref = ref;
    this.#clock = clock;
    const opened = Promise.withResolvers<WriteContentResponse>();
    const committed = Promise.withResolvers<WriteContentResponse>();
    this.opened = opened.promise;
    this.committed = committed.promise;
    // Whoever waits for these promises sees the failure. If nobody does, it must not count as unhandled.
    this.opened.catch(() => {});
    this.committed.catch(() => {});
    const options = { signal: AbortSignal.any([signal, this.#abort.signal]) };
    this.#responses = this.#read(containerd.content.write(this.#requests(), options), opened, committed);
  }

  /** Resolves when the transport has taken the message. */
  async send(message: WriteInit): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure.error;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#onFailure = reject;
    this.#pending = { message, taken: resolve };
    this.#wake?.();
    await promise;
  }

  async close(): Promise<void> {
    this.#ended = true;
    this.#wake?.();
    // Ending the call properly releases containerd's lock at once. If the call hangs, it is cancelled.
    using _cut = this.#clock.after(closeTimeoutMs, () => this.#abort.abort(new Error("closed")));
    await this.#responses;
  }

  async *#requests(): AsyncGenerator<WriteInit> {
    for (;;) {
      const { pending } = this.#take();
      if (pending !== undefined) {
        yield create(WriteContentRequestSchema, { ref: this.#ref, ...pending.message });
        pending.taken();
        continue;
      }
      if (this.#ended) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#wake = resolve;
      await promise;
    }
  }

  #take(): { pending: { message: WriteInit; taken: () => void } | undefined } {
    const pending = this.#pending;
    this.#pending = undefined;
    return { pending };
  }

  async #read(
    responses: AsyncIterable<WriteContentResponse>,
    opened: PromiseWithResolvers<WriteContentResponse>,
    committed: PromiseWithResolvers<WriteContentResponse>,
  ): Promise<void> {
    let error: unknown = new ConnectError("containerd ended the write", Code.Aborted);
    try {
      for await (const response of responses) {
        opened.resolve(response);
        if (response.action === WriteAction.COMMIT) committed.resolve(response);
      }
    } catch (caught) {
      error = caught;
    }
    this.#failure = { error };
    this.#ended = true;
    this.#wake?.();
    opened.reject(error);
    committed.reject(error);
    this.#onFailure?.(error);
  }
}

/** Yields content from its start. Fails with containerd's error if it does not exist. */
export async function* streamBlob(
  containerd: Containerd,
  digest: string,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  for await (const { data } of containerd.content.read({ digest, offset: 0n, size: 0n }, { signal })) yield data;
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
