import { withSignal } from "./async.ts";

/** Tells a loop to look again. Any number of `ring`s before the next `wait` count as one. */
export class Wakeup {
  #rung = Promise.withResolvers<void>();

  ring(): void {
    this.#rung.resolve();
  }

  /** Resolves when `ring` was called since the last wait. Rejects with the signal's reason. */
  async wait(signal: AbortSignal): Promise<void> {
    await withSignal(this.#rung.promise, signal);
    // If both have happened, the signal wins.
    signal.throwIfAborted();
    this.#rung = Promise.withResolvers<void>();
  }
}
