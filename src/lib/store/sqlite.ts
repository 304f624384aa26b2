import { type EventEmitter, once } from "node:events";
import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { EngineError, messageOf } from "../base/errors.ts";
import { programPath } from "../base/installation.ts";
import type { Log } from "../base/log.ts";
import { conflictOn, EntriesInMemory } from "./entries.ts";
import type { Change, Entry, Store } from "./store.ts";
import { WriteTimes } from "./write-times.ts";

/** A request to the worker: one transaction for all commits that waited during the last sync. */
export interface WriteBatch {
  readonly batch: number;
  readonly revision: number;
  readonly changes: readonly {
    readonly key: string;
    readonly value: Uint8Array | undefined;
    readonly revision: number;
  }[];
}

export interface ScrubRequest {
  readonly scrub: number;
}

/** Asks the worker to open another database, whose requests come by `port`. */
export interface OpenRequest {
  readonly path: string;
  readonly port: MessagePort;
}

export interface DiskStore extends Store, AsyncDisposable {
  /** The longest write of the last minute, including one in progress. */
  slowestWriteMs(): number;
  /** Opens another store in the same thread, which saves the memory of one. It must be closed before this one. */
  openBeside(path: string): Promise<DiskStore>;
}

export type WorkerReply =
  | { readonly kind: "ready"; readonly entries: readonly Entry[]; readonly revision: number }
  | { readonly kind: "failed-to-open"; readonly message: string }
  | { readonly kind: "written"; readonly batch: number; readonly tookMs: number }
  | { readonly kind: "failed"; readonly batch: number; readonly message: string }
  | { readonly kind: "scrubbed"; readonly scrub: number; readonly message?: string };

interface Pending {
  readonly changes: readonly Change[];
  readonly revision: number;
  readonly resolve: (revision: number) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Opens a store in SQLite, in a worker thread (WAL, synchronous=FULL). All entries are also in memory, because a host
 * has few of them. So reads never wait for the disk, and they only show what is on it. Commits that come during a sync
 * share the next one.
 *
 * @throws {EngineError} `unavailable` with the file's name if it cannot be opened.
 */
export async function openSqliteStore(
  options: {
    readonly path: string;
    readonly log: Log;
    /** The path of a module that shares the worker thread. */
    readonly alsoRuns?: string;
  },
  signal: AbortSignal,
): Promise<DiskStore> {
  signal.throwIfAborted();
  const worker = new Worker(programPath("store-worker"), {
    workerData: { path: options.path, alsoRuns: options.alsoRuns },
  });
  return await untilOpen(worker, options);
}

async function untilOpen(
  worker: Worker | MessagePort,
  { path, log }: { readonly path: string; readonly log: Log },
): Promise<DiskStore> {
  const [first] = (await once(worker as EventEmitter, "message")) as [WorkerReply];
  if (first.kind !== "ready") {
    if (worker instanceof Worker) await worker.terminate();
    else worker.close();
    const reason = first.kind === "failed-to-open" ? first.message : first.kind;
    throw new EngineError("unavailable", `cannot open the store ${path}: ${reason}`);
  }
  return new SqliteStore(worker, first.entries, first.revision, log);
}

/** An entry is shown when it is on disk. */
class SqliteStore extends EntriesInMemory implements DiskStore {
  /** The thread, or a channel to that of another store. */
  readonly #worker: Pick<Worker, "postMessage">;
  /** Resolves when the thread or the channel has ended. */
  readonly #ended: Promise<void>;
  readonly #log: Log;
  /** For keys with queued writes: the revision that the key will have after them; 0 for deleted keys. */
  readonly #ahead = new Map<string, number>();
  readonly #times = new WriteTimes();
  #queue: Pending[] = [];
  #writing: readonly Pending[] = [];
  #revision: number;
  #batch = 0;
  readonly #scrubs = new Map<number, PromiseWithResolvers<void>>();
  #scrub = 0;
  #closed = false;
  #idle: (() => void) | undefined;

  constructor(worker: Worker | MessagePort, entries: readonly Entry[], revision: number, log: Log) {
    super(entries);
    this.#worker = worker;
    this.#log = log;
    this.#revision = revision;
    worker.on("message", (reply: WorkerReply) => this.#onReply(reply));
    worker.on("error", (error) => this.#fail(messageOf(error)));
    this.#ended = new Promise((resolve) => worker.once(worker instanceof Worker ? "exit" : "close", () => resolve()));
    void this.#ended.then(() => {
      if (!this.#closed) this.#fail("the store's worker exited");
    });
  }

  commit(changes: readonly Change[]): Promise<number> {
    if (this.#closed) return Promise.reject(new EngineError("unavailable", "cannot write: the store is closed"));
    for (const change of changes) {
      const found = this.#ahead.get(change.key) ?? this.revisionOf(change.key);
      if (change.ifRevision !== undefined && change.ifRevision !== found) {
        return Promise.reject(conflictOn(change.key, change.ifRevision, found));
      }
    }
    this.#revision += 1;
    const revision = this.#revision;
    for (const change of changes) this.#ahead.set(change.key, change.kind === "put" ? revision : 0);
    return new Promise((resolve, reject) => {
      this.#queue.push({ changes, revision, resolve, reject });
      if (this.#writing.length === 0) this.#write();
    });
  }

  scrub(): Promise<void> {
    if (this.#closed) return Promise.reject(new EngineError("unavailable", "cannot scrub: the store is closed"));
    this.#scrub += 1;
    const done = Promise.withResolvers<void>();
    this.#scrubs.set(this.#scrub, done);
    this.#worker.postMessage({ scrub: this.#scrub } satisfies ScrubRequest);
    return done.promise;
  }

  openBeside(path: string): Promise<DiskStore> {
    const { port1, port2 } = new MessageChannel();
    this.#worker.postMessage({ path, port: port2 } satisfies OpenRequest, [port2]);
    return untilOpen(port1, { path, log: this.#log });
  }

  slowestWriteMs(): number {
    return this.#times.slowestMs(performance.now());
  }

  /** Waits for queued writes, then closes the file. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    if (this.#writing.length > 0) await new Promise<void>((resolve) => (this.#idle = resolve));
    this.#worker.postMessage("close");
    await this.#ended;
  }

  #write(): void {
    this.#writing = this.#queue;
    this.#queue = [];
    this.#batch += 1;
    this.#times.begun(performance.now());
    const changes = this.#writing.flatMap((pending) =>
      pending.changes.map((change) => ({
        key: change.key,
        value: change.kind === "put" ? change.value : undefined,
        revision: pending.revision,
      })),
    );
    const last = this.#writing.at(-1)?.revision ?? this.#revision;
    this.#worker.postMessage({ batch: this.#batch, revision: last, changes } satisfies WriteBatch);
  }

  #onReply(reply: WorkerReply): void {
    if (reply.kind === "scrubbed") this.#onScrubbed(reply.scrub, reply.message);
    if (reply.kind === "failed") this.#fail(reply.message);
    if (reply.kind !== "written" || reply.batch !== this.#batch) return;
    this.#times.ended(performance.now(), reply.tookMs);
    const done = this.#writing;
    this.#writing = [];
    if (this.#queue.length > 0) this.#write();
    else {
      this.#ahead.clear();
      this.#idle?.();
    }
    for (const pending of done) {
      const events = pending.changes.map((change) => this.show(change, pending.revision));
      pending.resolve(pending.revision);
      this.notify(events);
    }
  }

  #onScrubbed(scrub: number, failure: string | undefined): void {
    const done = this.#scrubs.get(scrub);
    this.#scrubs.delete(scrub);
    if (failure === undefined) done?.resolve();
    else done?.reject(new EngineError("unavailable", `cannot scrub the store: ${failure}`));
  }

  /**
   * Rejects all commits that wait. Nothing of the failed batch was written, and the commits behind it were checked
   * against it.
   */
  #fail(message: string): void {
    this.#log.error("the store could not write", { error: message });
    this.#times.ended(performance.now(), 0);
    const lost = [...this.#writing, ...this.#queue];
    this.#writing = [];
    this.#queue = [];
    this.#ahead.clear();
    for (const scrub of this.#scrubs.keys()) this.#onScrubbed(scrub, message);
    for (const pending of lost) {
      pending.reject(new EngineError("unavailable", `cannot write to the store: ${message}`));
    }
    this.#idle?.();
  }
}
