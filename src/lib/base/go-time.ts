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

/**
 * Parses a time in RFC 3339 with its nanoseconds, which `Date` does not have. `Temporal` has them, but a Node that is
 * built with the system's ICU may lack it.
 * @throws {RangeError} if the text is no time.
 */
export function parseNanoTime(text: string): NanoTime {
  const [, whole = "", fraction = "", zone = ""] = /^(.*?)(?:\.(\d{1,9})\d*)?(Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
  const ms = Date.parse(whole + zone);
  if (Number.isNaN(ms)) throw new RangeError(`not a time in RFC 3339: ${JSON.stringify(text)}`);
  return { seconds: BigInt(ms / 1000), nanos: Number(fraction.padEnd(9, "0")) };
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
