/** A moment as protobuf and containerd write it, since 1970. */
export interface NanoTime {
  readonly seconds: bigint;
  readonly nanos: number;
}

const second = 1_000_000_000n;

/** The moment that is `ns` nanoseconds after 1970, or before it if this is negative. */
export function nanoTimeOf(ns: bigint): NanoTime {
  const nanos = ((ns % second) + second) % second;
  return { seconds: (ns - nanos) / second, nanos: Number(nanos) };
}

/** Parses a time in RFC 3339 with its nanoseconds, which `Date` does not have. @throws {RangeError} if it is none. */
export function parseNanoTime(text: string): NanoTime {
  return nanoTimeOf(Temporal.Instant.from(text).epochNanoseconds);
}

/** Go's zero time, which Docker's JSON uses for "never". */
export const zeroTime = "0001-01-01T00:00:00Z";

/** The time in RFC 3339 in UTC, always with nine digits for the nanoseconds, so that texts sort like times. */
export function formatNanoTime({ seconds, nanos }: NanoTime): string {
  const whole = new Date(Number(seconds) * 1000).toISOString().slice(0, 19);
  return `${whole}.${String(nanos).padStart(9, "0")}Z`;
}

/** The time in RFC 3339 in UTC with as few digits as possible, as Go prints it. */
export function formatGoTime(time: NanoTime): string {
  return formatNanoTime(time).replace(/\.?0*Z$/, "Z");
}
