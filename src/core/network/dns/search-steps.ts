// No response code ends the search of glibc, Go or c-ares: after an answer without records for `db`, they ask for
// `db.home.example`, which a wildcard would answer. A program may also mean that very name, so only the order of queries
// tells the two apart. Pure.
import type { Instant } from "../../../lib/base/clock.ts";
import type { Query, Rcode } from "../../../lib/wire/dns/mod.ts";

/** A client's next query follows at once, unless the machine is overloaded. */
const searchTimeoutMs = 2000;
/** A container that has more searches under way, for different names or for one, loses its oldest. */
const maxSearches = 1024;

/**
 * How long the answer to a step waits. The query may have been another program's, and the real step is then still to
 * come. Until the answer is sent, all equal queries are therefore denied.
 */
export const stepHoldMs = 10;

/** The searches that have begun with equal queries for one name. */
interface Searches {
  /** The times at which those under way have begun. The oldest is first. */
  readonly begunAt: Instant[];
  /** The number of earlier ones. Their steps are no longer expected, because many clients never take them. */
  ended: number;
  code: Rcode;
  /** By search domain: the steps that have come, and those among them whose answer waits. */
  readonly steps: Map<string, { taken: number; held: number }>;
}

export interface Denial {
  /** The code that the name itself has got. */
  readonly code: Rcode;
  /** If set, the answer waits for `stepHoldMs`, and this is disposed before it is sent. */
  readonly hold?: Disposable;
}

/** The searches of one container for names of its networks that have got no record. */
export class SearchSteps {
  /** The oldest is first. */
  readonly #searches = new Map<string, Searches>();

  /** Expects one more query like this one for the name in each search domain. */
  begin(query: Query, { name, code }: { readonly name: string; readonly code: Rcode }, now: Instant): void {
    const key = keyOf(query, name);
    const searches = this.#current(key, now);
    if (searches !== undefined) {
      searches.begunAt.push(now);
      searches.code = code;
      return;
    }

    this.#searches.set(key, { begunAt: [now], ended: 0, code, steps: new Map() });
    const [oldest] = this.#searches.keys();
    if (oldest !== undefined && this.#searches.size > maxSearches) this.#searches.delete(oldest);
  }

  /** Undefined if the query is no step of a search, and may be forwarded. */
  deny(query: Query, domains: readonly string[], now: Instant): Denial | undefined {
    if (this.#searches.size === 0) return undefined;

    const suffixes = domains.map(suffixOf);
    for (const suffix of suffixes) {
      if (!query.name?.endsWith(suffix)) continue;

      const searches = this.#current(keyOf(query, query.name.slice(0, -suffix.length)), now);
      if (searches === undefined) continue;

      // A client asks as often as the list has the domain.
      const perSearch = suffixes.filter((other) => other === suffix).length;
      const step = searches.steps.getOrInsert(suffix, { taken: 0, held: 0 });
      step.taken = Math.max(step.taken, searches.ended * perSearch);
      if (step.taken < (searches.ended + searches.begunAt.length) * perSearch) {
        step.taken += 1;
        step.held += 1;
        return { code: searches.code, hold: { [Symbol.dispose]: () => void step.held-- } };
      }
      if (step.held > 0) return { code: searches.code };
    }
    return undefined;
  }

  #current(key: string, now: Instant): Searches | undefined {
    const searches = this.#searches.get(key);
    if (searches === undefined) return undefined;

    const { begunAt } = searches;
    while (now - (begunAt[0] ?? now) > searchTimeoutMs || begunAt.length > maxSearches) {
      begunAt.shift();
      searches.ended += 1;
    }
    if (begunAt.length > 0) return searches;

    this.#searches.delete(key);
    return undefined;
  }
}

/** A search changes only the name. A query with another type, other flags or another EDNS size is another program's. */
function keyOf({ type, bytes, ednsSize }: Query, name: string): string {
  return `${name} ${type} ${bytes[2]} ${bytes[3]} ${ednsSize}`;
}

/** The text that a client appends to a name for this search domain, in the form of a query's name. */
export function suffixOf(domain: string): string {
  return `.${domain.toLowerCase().replace(/\.$/, "")}`;
}
