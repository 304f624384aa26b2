// Remembers what the API has told its clients, and compares it with what is there.

/** How a request ended. The status is that of HTTP, or 0 if no answer came. */
interface Outcome {
  readonly status: number;
  readonly body?: unknown;
}

/** A thing that does not exist, or no longer. */
export const gone = "gone";

/**
 * Notes for each thing the states that it may be in. After an acknowledged change there is one; a request without a
 * response adds the state that it requested.
 */
export class Ledger {
  readonly #possible = new Map<string, ReadonlySet<string>>();
  acknowledged = 0;
  unanswered = 0;
  refused = 0;
  /** Describes the last request without a clear answer. */
  lastUnanswered = "";

  /** The state of a thing; undefined while it is not certain. */
  stateOf(thing: string): string | undefined {
    const [state, ...others] = this.#possible.get(thing) ?? [gone];
    return others.length === 0 ? state : undefined;
  }

  /** The things whose names begin so, without those that are certainly gone. */
  things(prefix: string): readonly string[] {
    return [...this.#possible.keys()].filter((thing) => thing.startsWith(prefix) && this.stateOf(thing) !== gone);
  }

  /**
   * Notes how a request ended that wanted `thing` to be in this state. If it ended half-way, the thing may also be in a
   * state `between`.
   */
  note(thing: string, wanted: string, { status, body }: Outcome, ...between: readonly string[]): void {
    if (status >= 200 && status < 400) {
      this.acknowledged += 1;
      this.#possible.set(thing, new Set([wanted]));
      return;
    }
    // A refusal may come after half of the work, so only a bad request certainly changes nothing.
    if (status === 400) this.refused += 1;
    else {
      this.unanswered += 1;
      this.lastUnanswered = `${thing} should become ${wanted}: status ${status}, ${JSON.stringify(body)}`;
      this.#possible.set(thing, new Set([...(this.#possible.get(thing) ?? [gone]), ...between, wanted]));
    }
  }

  /** Compares with what was found. @returns a line for each thing that is in a state that nobody requested. */
  differences(found: ReadonlyMap<string, string>): readonly string[] {
    const missed = [...this.#possible].flatMap(([thing, possible]) => {
      const state = found.get(thing) ?? gone;
      return possible.has(state) ? [] : [`${thing} is ${state}, but clients were told: ${[...possible].join(" or ")}`];
    });
    const unknown = [...found.keys()].filter((thing) => !this.#possible.has(thing));
    return [...missed, ...unknown.map((thing) => `${thing} is there, but nobody asked for it`)];
  }

  /** From here on, the things are as they were found. */
  settle(found: ReadonlyMap<string, string>): void {
    for (const thing of this.#possible.keys()) this.#possible.set(thing, new Set([found.get(thing) ?? gone]));
  }
}
