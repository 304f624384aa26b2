import { type Count, historyMinutes, type Minute, sumOf } from "./figures.ts";

interface StoredMinute {
  /** Minutes since 1970. */
  readonly minute: number;
  count: Count;
  fastestMs: number;
  /** Only the latest minute has all of them. The others keep their median. */
  roundTripsMs: number[];
}

/** The last hour of one link, by minutes. Pure. */
export class LinkHistory {
  #minutes: StoredMinute[] = [];

  add(wallMs: number, count: Count, roundTripMs: number | undefined): void {
    const stored = this.#storedAt(minuteOf(wallMs));
    stored.count = sumOf([stored.count, count]);
    if (roundTripMs === undefined) return;

    stored.roundTripsMs.push(roundTripMs);
    stored.fastestMs = Math.min(stored.fastestMs, roundTripMs);
  }

  clear(): void {
    this.#minutes = [];
  }

  forgetFastest(): void {
    for (const stored of this.#minutes) stored.fastestMs = Number.POSITIVE_INFINITY;
  }

  fastestMs(): number | undefined {
    const fastestMs = Math.min(...this.#minutes.map((stored) => stored.fastestMs));
    return Number.isFinite(fastestMs) ? fastestMs : undefined;
  }

  /** Oldest first. */
  read(wallMs: number): Minute[] {
    const now = minuteOf(wallMs);
    return this.#withinHour(now).map(({ minute, count, roundTripsMs }) => ({
      ...count,
      minutesAgo: now - minute,
      roundTripMs: medianOf(roundTripsMs),
    }));
  }

  #storedAt(minute: number): StoredMinute {
    const latest = this.#minutes.at(-1);
    if (latest?.minute === minute) return latest;

    const medianMs = medianOf(latest?.roundTripsMs ?? []);
    if (latest !== undefined && medianMs !== undefined) latest.roundTripsMs = [medianMs];

    const stored = { minute, count: { sent: 0, lost: 0 }, fastestMs: Number.POSITIVE_INFINITY, roundTripsMs: [] };
    this.#minutes = [...this.#withinHour(minute).filter((other) => other.minute !== minute), stored];
    return stored;
  }

  /** Minutes lie in the future after the clock was set back. */
  #withinHour(now: number): readonly StoredMinute[] {
    return this.#minutes.filter(({ minute }) => minute <= now && now - minute < historyMinutes);
  }
}

function minuteOf(wallMs: number): number {
  return Math.floor(wallMs / 60_000);
}

/** The lower one of two. Pure. */
export function medianOf(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)];
}
