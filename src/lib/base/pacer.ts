import { setImmediate as nextTurn } from "node:timers/promises";

/**
 * Lets long work on the main thread take turns with everything else. An `await` of something that is ready gives no
 * turn. It counts work, not time, so that simulations repeat exactly.
 */
export class Pacer {
  readonly #workPerTurn: number;
  #work = 0;

  /** @param workPerTurn in the caller's unit. It should take about ten milliseconds. */
  constructor(workPerTurn: number) {
    this.#workPerTurn = workPerTurn;
  }

  /** Counts work that was done, and waits for the event loop's next turn if that was enough for one. */
  async spent(work = 1): Promise<void> {
    this.#work += work;
    if (this.#work < this.#workPerTurn) return;
    this.#work = 0;
    await nextTurn();
  }

  /** Converts the items in order. Each is one unit of work. */
  async map<T, Result>(items: Iterable<T>, convert: (item: T) => Result): Promise<Result[]> {
    const results: Result[] = [];
    for (const item of items) {
      results.push(convert(item));
      await this.spent();
    }
    return results;
  }
}

/** Lets work that arrives together begin one by one, each in its own turn of the event loop. */
export class Turns {
  #last: Promise<void> = Promise.resolve();

  /** Resolves in the turn after that of the caller before. */
  next(): Promise<void> {
    this.#last = this.#last.then(() => nextTurn());
    return this.#last;
  }
}

/** Calls `body` for each item, and gives the event loop a turn after `itemsPerTurn`. Fewer are done before it returns. */
export async function forEachInTurns<T>(
  items: Iterable<T>,
  itemsPerTurn: number,
  body: (item: T) => void,
): Promise<void> {
  let count = 0;
  for (const item of items) {
    if (count > 0 && count % itemsPerTurn === 0) await nextTurn();
    body(item);
    count += 1;
  }
}
