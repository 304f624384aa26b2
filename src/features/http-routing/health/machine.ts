// Decides from a proxy's counts whether a route fails for its visitors. Errors alone do not show that, because one broken
// page or a scanner may cause most requests. So a route fails only if, besides,
// - its front page fails too when the proxy's node requests it, or
// - it had a steady stream of good responses, and errors have taken their place.
// It also fails if its visitors get only redirects, and its front page redirects to itself.
import type { Outcomes } from "../route-traffic.ts";

export const readingIntervalMs = 10_000;
/** The front page is requested when so many more requests have failed than succeeded. */
const minSuspicion = 3;
const maxSuspicion = 20;
const minFailedProbes = 2;
/** The remaining limits count readings. */
const minSteadiness = 6;
const maxSteadiness = 30;
const minLowReadings = 3;
/** Without further errors, a route counts as failing for five minutes. */
const maxQuietReadings = 30;
/** The good responses have dropped when they are at most this share of the usual number. */
const lowShare = 0.6;
/** So many good responses must be missing, so that a pause between few visitors is no drop. */
const minMissing = 30;

export interface RouteHealth {
  /** The moving average of good responses in a reading. */
  readonly usualGood: number;
  /** Rises with each reading that has good responses, and is halved by each that has none. */
  readonly steadiness: number;
  /** The failed and open requests, less the good ones. */
  readonly suspicion: number;
  /** The redirects since the last other good response, or the last probe that found no loop. */
  readonly redirects: number;
  /** Set from the first reading in which errors have replaced the good responses. */
  readonly drop?: Drop | undefined;
  readonly failedProbes?: { readonly count: number; readonly reason: string } | undefined;
}

interface Drop {
  readonly readings: number;
  readonly quietReadings: number;
  readonly errors: number;
  readonly good: number;
}

export type ProbeResult =
  { readonly kind: "works" | "unknown" } | { readonly kind: "fails" | "loops"; readonly reason: string };

export const unknownHealth: RouteHealth = { usualGood: 0, steadiness: 0, suspicion: 0, redirects: 0 };

export function afterReading(health: RouteHealth, outcomes: Outcomes): RouteHealth {
  const { good, errors, open } = outcomes;
  // Fewer open requests are no success: their clients may have given up.
  const suspicion = Math.min(Math.max(health.suspicion + errors + Math.max(open, 0) - good, 0), maxSuspicion);
  const drop = dropAfter(health, outcomes);
  const redirects = good > outcomes.redirects ? 0 : health.redirects + outcomes.redirects;
  const failedProbes = needsProbe({ ...health, suspicion, redirects }) ? health.failedProbes : undefined;
  const next = { ...health, suspicion, redirects, drop, failedProbes };
  if (drop !== undefined) return next;
  // The average rises slowly, so that the end of a burst is no drop.
  const { usualGood, steadiness } = health;
  return {
    ...next,
    usualGood: usualGood + (Math.min(good, 2 * usualGood + 20) - usualGood) / (steadiness + 1),
    steadiness: good > 0 ? Math.min(steadiness + 1, maxSteadiness) : steadiness / 2,
  };
}

function dropAfter(health: RouteHealth, { good, errors }: Outcomes): Drop | undefined {
  const { usualGood, steadiness, drop = { readings: 0, quietReadings: 0, errors: 0, good: 0 } } = health;
  if (steadiness < minSteadiness || good > usualGood * lowShare) return undefined;
  if (errors > good) {
    return { readings: drop.readings + 1, quietReadings: 0, errors: drop.errors + errors, good: drop.good + good };
  }
  const lasts = hasDropped(health) && good <= Math.max(2 * errors, 2) && drop.quietReadings < maxQuietReadings;
  return lasts ? { ...drop, quietReadings: drop.quietReadings + 1 } : undefined;
}

function hasDropped({ drop, usualGood }: RouteHealth): boolean {
  return drop !== undefined && drop.readings >= minLowReadings && usualGood * drop.readings - drop.good >= minMissing;
}

export function needsProbe({ suspicion, redirects }: RouteHealth): boolean {
  return suspicion >= minSuspicion || redirects > 0;
}

export function afterProbe(health: RouteHealth, result: ProbeResult): RouteHealth {
  // A task that hangs stops accepting connections when its queue is full, which is no recovery.
  if (result.kind === "unknown" && health.failedProbes !== undefined) return health;

  const hasErrors = health.suspicion >= minSuspicion;
  const isConfirmed = result.kind === "loops" || (result.kind === "fails" && hasErrors);
  if (!isConfirmed) return { ...health, suspicion: 0, redirects: 0, failedProbes: undefined };

  const symptom = hasErrors ? "most requests fail" : "all requests are redirected";
  const count = (health.failedProbes?.count ?? 0) + 1;
  return { ...health, failedProbes: { count, reason: `${symptom}, and ${result.reason}` } };
}

/** Undefined unless the route fails. */
export function failureOf(health: RouteHealth): string | undefined {
  const { failedProbes, drop } = health;
  if (failedProbes !== undefined && failedProbes.count >= minFailedProbes) return failedProbes.reason;
  if (drop === undefined || !hasDropped(health)) return undefined;
  return `${drop.errors} of the last ${drop.errors + drop.good} requests have failed`;
}
