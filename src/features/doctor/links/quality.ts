// Whether a link that carries packets is lossy or slow, by the counts of one end or both. Pure.
import { type Count, type LinkFigures, sumOf } from "./figures.ts";

export type Degradation = "loss" | "tcp-loss" | "large-loss" | "delay" | "flapping";

export type RoundCounts = Pick<LinkFigures, "rounds" | "lossyRounds" | "delayedRounds" | "slowRounds">;

/** With so many, loss that hits all kinds of probes looks like the loss of one kind once in 10,000 times. */
const minLost = 12;
/** One bad moment is no verdict. */
const minLossyRounds = 3;
const minLossRatio = 0.02;
export const minDelayedRounds = 8;
/** A short transfer may fill a queue. */
const minDelayForMs = 10_000;
/** A round is delayed if it takes this much longer than usual, and at least twice as long. */
const minDelayMs = 30;
/** With jitter, only some rounds are delayed. */
const minDelayedShare = 1 / 3;
/** A host may reboot, and then once more. */
const minInterruptions = 3;
/** One kind of probe is blamed if it has this share of the lost ones. */
const shareOfOneKind = 0.9;

/** An end that has lost nothing yet still has its counts from before the trouble, which would hide the rate. */
export function countingEnds<T extends LinkFigures>(ends: readonly T[]): readonly T[] {
  const troubled = ends.filter(({ trouble }) => trouble !== undefined);
  return troubled.length > 0 ? troubled : ends;
}

export function probesOf(ends: readonly LinkFigures[]): Readonly<Record<"small" | "large" | "tcp", Count>> {
  const counting = countingEnds(ends);
  return {
    small: sumOf(counting.map(({ small }) => small)),
    large: sumOf(counting.map(({ large }) => large)),
    tcp: sumOf(counting.map(({ tcp }) => tcp)),
  };
}

/** Undefined if the link works, or the counts are still too small. A full queue also loses packets, so delay comes first. */
export function degradationOf(ends: readonly LinkFigures[]): Degradation | undefined {
  const troubled = ends.filter(({ trouble }) => trouble !== undefined);
  if (troubled.some(isDelayed)) return "delay";
  if (ends.some(isFlapping)) return "flapping";
  if (troubled.some(losesOnlyPings)) return "tcp-loss";

  const { small, large, tcp } = probesOf(troubled);
  const { lost } = sumOf([small, large, tcp]);
  const lossyRounds = Math.max(0, ...troubled.map((end) => end.lossyRounds));
  if (lost < minLost || lossyRounds < minLossyRounds) return undefined;

  const mayBeDelay = troubled.some((end) => end.slowRounds * 2 >= end.rounds);
  const mayBeMtu = hasSizeLimit(troubled);
  if (mayBeDelay || mayBeMtu) return undefined;

  let kind: Degradation = "loss";
  if (tcp.lost >= lost * shareOfOneKind) kind = "tcp-loss";
  if (large.lost >= lost * shareOfOneKind) kind = "large-loss";
  return isLossy(affectedProbes(troubled, kind)) ? kind : undefined;
}

/** Less loss is ordinary between providers. */
export function isLossy({ sent, lost }: Count): boolean {
  return lost > 0 && lost >= sent * minLossRatio;
}

function isDelayed({ rounds, delayedRounds, trouble }: LinkFigures): boolean {
  const hasLasted = trouble !== undefined && trouble.forMs >= minDelayForMs;
  return hasLasted && delayedRounds >= minDelayedRounds && delayedRounds >= rounds * minDelayedShare;
}

export function isMuchSlower(roundTripMs: number, usualMs: number): boolean {
  return roundTripMs - usualMs >= Math.max(minDelayMs, usualMs);
}

/** Whether the link has lately been without any answer more than once. */
export function hasBeenInterrupted({ interruptions }: LinkFigures): boolean {
  return (interruptions?.count ?? 0) > 1;
}

function isFlapping({ interruptions }: LinkFigures): boolean {
  return (interruptions?.count ?? 0) >= minInterruptions;
}

/** Heavy loss and a full queue drop whole rounds too, but the rounds between those are not clean. */
export function explainsInterruptions(counts: RoundCounts): boolean {
  // The counts start again with a round that an interruption has hit in part.
  return Math.max(counts.lossyRounds, counts.slowRounds) >= Math.max(minLossyRounds, counts.rounds / 2);
}

/**
 * Routers and bonds choose among parallel paths by a packet's flow. All pings between two hosts are one flow, and each
 * handshake is another. So a dead path takes either a share of the handshakes, or that and all pings.
 */
export function losesOnlyPings({ small, large, tcp }: LinkFigures): boolean {
  const arePingsLost = small.lost === small.sent && large.lost === large.sent;
  return arePingsLost && tcp.sent - tcp.lost >= minLost;
}

/** The latest probes of the kinds that a problem hits. Packets above the link's MTU are not counted as loss. */
export function affectedProbes(ends: readonly LinkFigures[], kind: string | undefined): Count {
  const { small, large, tcp } = probesOf(ends);
  if (kind === "tcp-loss") return tcp;
  if (kind === "large-loss") return large;
  return sumOf(hasSizeLimit(ends) ? [small, tcp] : [small, large, tcp]);
}

/** Whether an end gets no answer to any probe of the full size, although smaller ones pass. */
export function hasSizeLimit(ends: readonly LinkFigures[]): boolean {
  return ends.some(({ sizeLimit }) => sizeLimit !== undefined);
}

/** With two significant digits. */
export function percentOf({ sent, lost }: Count): number {
  return sent === 0 ? 0 : Number(((100 * lost) / sent).toPrecision(2));
}
