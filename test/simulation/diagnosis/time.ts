// Virtual time for thousands of packets, and processes that do not always get a CPU.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../src/lib/base/clock.ts";

const startMs = Date.UTC(2027, 0, 4, 14);

export class Time {
  #now = 0;
  /** The calls that are due at each millisecond. */
  readonly #due = new Map<number, Set<() => void>>();

  get now(): number {
    return this.#now;
  }

  after(delayMs: number, run: () => void): Disposable {
    const at = this.#now + Math.max(1, Math.round(delayMs));
    const calls = this.#due.get(at) ?? new Set();
    const call = () => run();
    this.#due.set(at, calls.add(call));
    return { [Symbol.dispose]: () => calls.delete(call) };
  }

  /** Lets time pass for timers alone. No promise settles meanwhile. */
  skip(ms: number): void {
    for (let left = ms; left > 0; left--) this.#tick();
  }

  /** Lets time pass until `work` has settled. */
  async until<T>(work: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    work.then(settle, settle);

    const deadline = this.#now + 120_000;
    await nextTurn();
    while (!isSettled) {
      if (this.#now > deadline) throw new Error("the work does not end");
      if (this.#tick()) await nextTurn();
    }
    return await work;
  }

  #tick(): boolean {
    this.#now += 1;
    const calls = this.#due.get(this.#now);
    if (calls === undefined) return false;
    this.#due.delete(this.#now);
    for (const call of calls) call();
    return true;
  }
}

/** One weftd. While it is stalled, its timers and the packets for its sockets wait. */
export class Process {
  readonly clock: Clock;
  readonly stalls: { readonly from: number; readonly until: number }[] = [];
  readonly #time: Time;
  #stalledUntil = 0;

  constructor(time: Time) {
    this.#time = time;
    const after = (delayMs: number, run: () => void) => this.#after(delayMs, run, 0);
    this.clock = {
      now: () => time.now,
      wall: () => new Date(startMs + time.now),
      after,
      sleep: (delayMs, signal) =>
        new Promise((resolve, reject) => {
          signal.throwIfAborted();
          const abort = () => reject(signal.reason);
          signal.addEventListener("abort", abort, { once: true });
          after(delayMs, () => {
            signal.removeEventListener("abort", abort);
            resolve();
          });
        }),
      timeout: (delayMs) => {
        const late = new AbortController();
        after(delayMs, () => late.abort(new Error("timeout")));
        return late.signal;
      },
    };
  }

  stall(ms: number): void {
    this.#stalledUntil = Math.max(this.#stalledUntil, this.#time.now + ms);
    this.stalls.push({ from: this.#time.now, until: this.#stalledUntil });
  }

  /** After a stall, Node runs the timers that are due before it reads its sockets. */
  receiveAfter(delayMs: number, run: () => void): void {
    this.#after(delayMs, run, 1);
  }

  #after(delayMs: number, run: () => void, lagMs: number): Disposable {
    const attempt = () => {
      const waitMs = this.#stalledUntil - this.#time.now;
      if (waitMs > 0) timer = this.#time.after(waitMs + lagMs, attempt);
      else run();
    };
    let timer = this.#time.after(delayMs, attempt);
    return { [Symbol.dispose]: () => timer[Symbol.dispose]() };
  }
}
