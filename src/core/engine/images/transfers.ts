import { withSignal } from "../../../lib/base/async.ts";

interface Running<T, P> {
  readonly result: Promise<T>;
  readonly stop: AbortController;
  readonly watchers: Set<(progress: P) => void>;
  last: P | undefined;
}

/**
 * Runs the same work only once: later callers join the running work and see its progress. The work is cancelled when
 * the last caller leaves.
 */
export class SharedWork<T, P> {
  readonly #running = new Map<string, Running<T, P>>();

  async run(
    key: string,
    start: (progress: (p: P) => void, signal: AbortSignal) => Promise<T>,
    watch: (progress: P) => void,
    signal: AbortSignal,
  ): Promise<T> {
    signal.throwIfAborted();
    const running = this.#running.get(key) ?? this.#start(key, start);
    running.watchers.add(watch);
    if (running.last !== undefined) watch(running.last);
    try {
      return await withSignal(running.result, signal);
    } finally {
      running.watchers.delete(watch);
      if (running.watchers.size === 0) {
        // The work is removed first, so that later callers start it again instead of joining cancelled work.
        if (this.#running.get(key) === running) this.#running.delete(key);
        running.stop.abort(signal.reason ?? new Error("all callers have cancelled"));
      }
    }
  }

  #start(key: string, start: (progress: (p: P) => void, signal: AbortSignal) => Promise<T>): Running<T, P> {
    const stop = new AbortController();
    const watchers = new Set<(progress: P) => void>();
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const running: Running<T, P> = { result: promise, stop, watchers, last: undefined };
    // The work may fail when all callers have left.
    promise.catch(() => {});
    this.#running.set(key, running);
    const emit = (progress: P) => {
      running.last = progress;
      for (const watch of watchers) watch(progress);
    };
    start(emit, stop.signal)
      .finally(() => {
        if (this.#running.get(key) === running) this.#running.delete(key);
      })
      .then(resolve, reject);
    return running;
  }
}

/** Runs at most `limit()` pieces of work at a time, in order. The limit may change. */
export class Semaphore {
  readonly #waiting: (() => void)[] = [];
  readonly #limit: () => number;
  #taken = 0;

  constructor(limit: () => number) {
    this.#limit = limit;
  }

  get full(): boolean {
    return this.#taken >= this.#limit();
  }

  async run<T>(act: () => Promise<T>, signal: AbortSignal): Promise<T> {
    await this.#acquire(signal);
    try {
      return await act();
    } finally {
      this.#taken -= 1;
      this.#admit();
    }
  }

  #admit(): void {
    for (let next = this.full ? undefined : this.#waiting.shift(); next !== undefined;) {
      this.#taken += 1;
      next();
      next = this.full ? undefined : this.#waiting.shift();
    }
  }

  async #acquire(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (!this.full) {
      this.#taken += 1;
      return;
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const onAbort = () => {
      const at = this.#waiting.indexOf(resolve);
      // The caller is no longer in the queue: its turn was already passed on, and `run` releases it.
      if (at === -1) return;
      this.#waiting.splice(at, 1);
      reject(signal.reason);
    };
    this.#waiting.push(resolve);
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      await promise;
    } finally {
      signal.removeEventListener("abort", onAbort);
    }
  }
}
