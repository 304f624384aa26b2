import { crc32 } from "node:zlib";
import type { Instant } from "../../../lib/base/clock.ts";

/** One failed query. */
interface Occurrence {
  readonly at: Instant;
  readonly status: string;
  readonly task: string;
}

interface CountedName {
  readonly name: string;
  /** It is too low if the name has come during a flood of others. */
  count: number;
  readonly firstAt: Instant;
  last: Occurrence;
}

/** A name is forgotten this long after it was counted last. */
const retentionMs = 15 * 60_000;
const maxNames = 32;
const candidateSlots = 4096;

/**
 * Counts names in a fixed amount of memory. In a full table, a new name replaces the rarest one only when it has come
 * as often. Until then it is counted by its hash, so a frequent name also gets in while random ones flood the table.
 * This is the admission policy of TinyLFU.
 */
export class FrequentNames {
  readonly #names = new Map<string, CountedName>();
  /** Allocated when the table is first full. */
  #candidates: Candidates | undefined;

  add(name: string, last: Occurrence): void {
    const known = this.#names.get(name);
    if (known !== undefined && !isExpired(known, last.at)) {
      known.count += 1;
      known.last = last;
      return;
    }

    this.#names.delete(name);
    const count = this.#names.size < maxNames ? 1 : this.#admit(name, last.at);
    if (count !== undefined) this.#names.set(name, { name, count, firstAt: last.at, last });
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  delete(name: string): void {
    this.#names.delete(name);
  }

  list(now: Instant): readonly Readonly<CountedName>[] {
    return [...this.#names.values()].filter((one) => !isExpired(one, now));
  }

  /** Frees an entry for the name and returns its count so far, unless all others are more frequent. */
  #admit(name: string, now: Instant): number | undefined {
    this.#candidates ??= new Candidates();
    const count = this.#candidates.add(name);

    let rarest = "";
    let lowest = Number.POSITIVE_INFINITY;
    for (const one of this.#names.values()) {
      const weight = isExpired(one, now) ? 0 : one.count;
      if (weight >= lowest) continue;
      rarest = one.name;
      lowest = weight;
    }
    if (count < lowest) return undefined;

    this.#names.delete(rarest);
    return count;
  }
}

function isExpired({ last }: CountedName, now: Instant): boolean {
  return now - last.at > retentionMs;
}

/** Counts names by their hashes. A name takes its slot from any other, whose count is then lost. */
class Candidates {
  readonly #hashes = new Uint32Array(candidateSlots);
  readonly #counts = new Uint32Array(candidateSlots);

  /** Returns the new count. */
  add(name: string): number {
    const hash = crc32(name);
    const slot = hash % candidateSlots;
    const before = this.#hashes[slot] === hash ? (this.#counts[slot] ?? 0) : 0;

    this.#hashes[slot] = hash;
    this.#counts[slot] = before + 1;
    return before + 1;
  }
}
