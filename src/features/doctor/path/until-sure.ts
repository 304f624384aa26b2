// Probes a path quickly, and again thoroughly unless all was well.
import type { LinkEvidence, ReadLink } from "./link-evidence.ts";
import type { Reach } from "./responses.ts";

/** A thorough probe that also searches for the MTU takes up to seven seconds. */
export const probeTimeoutMs = 12_000;

interface Prober<T> {
  readonly probe: (isThorough: boolean) => Promise<T>;
  /** Whether a thorough probe would add nothing to this quick one. */
  readonly isFinal: (quick: T) => boolean;
  readonly readLink: ReadLink;
}

/**
 * A quick probe is enough to find a path healthy, if its link has no fault. Anything else takes a thorough probe, which
 * alone counts, and new figures of the link.
 */
export async function probeUntilSure<T>({
  probe,
  isFinal,
  readLink,
}: Prober<T>): Promise<{ result: T; link: LinkEvidence | undefined }> {
  const [quick, known] = await Promise.all([probe(false), readLink("read")]);
  if (isFinal(quick) && known?.fault === undefined) return { result: quick, link: known };

  const [result, link] = await Promise.all([probe(true), readLink("measure")]);
  return { result, link };
}

/** Whether every probe and connection was answered, and the name has led to `address`. */
export function isFlawless(
  { lookup, sent, answered, counts, connections }: Reach,
  address: string | undefined,
): boolean {
  return (
    (lookup === undefined || lookup.addresses.some((one) => one === address)) &&
    answered.length === sent.length &&
    counts.sizes.every((size) => size.answered === size.sent) &&
    connections.every(({ outcome }) => outcome === "open")
  );
}
