// Finds the problem of one link in the reports of its ends. The first problem that is certain counts. Pure.
import type { IpAddress } from "../../../lib/base/ip.ts";
import { vxlanBytes } from "../host/tunnel-paths.ts";
import type { LinkFigures } from "./figures.ts";
import type { HostLinks, LinkReading, MeasuredHost } from "./model.ts";
import { type Degradation, degradationOf, hasBeenInterrupted } from "./quality.ts";

/** Links with equal problems may have one cause. */
export type LinkProblem =
  | { readonly kind: "duplicate-address"; readonly address: IpAddress }
  | { readonly kind: "no-tunnel" }
  | { readonly kind: "esp-lost" }
  | { readonly kind: "vxlan-lost"; readonly port: number; readonly isInTunnel: boolean }
  | { readonly kind: "ipsec"; readonly reason: string }
  | {
      readonly kind: "small-mtu";
      readonly largestBytes: number;
      readonly wantedBytes: number;
      readonly headerBytes: number;
      readonly isInTunnel: boolean;
    }
  | { readonly kind: Degradation }
  | { readonly kind: "no-gossip" };

type Reading = LinkReading & Omit<HostLinks, "links">;

export interface JudgedLink {
  readonly ends: readonly [MeasuredHost, MeasuredHost];
  /** One from each end whose probes have a certain result. */
  readonly readings: readonly Reading[];
  /** One from each end that measures all the time. */
  readonly figures: readonly LinkFigures[];
  readonly problem: LinkProblem | undefined;
  /** How long the problem has lasted; undefined if no probes show it. */
  readonly forMs: number | undefined;
}

/** A weftd that has just started may not know the other hosts, nor they it. */
export const settleMs = 15_000;
const minSilentProbes = 20;
/** One request is long enough to show a silence of this length. */
const minSilenceMs = 4000;
const lostThatDisturb = 3;
/** By then a manager or a cluster store has noticed that a host is down. */
const noticedMs = 90_000;

/** Has each pair of hosts once. */
export function judgeLinks(hosts: readonly MeasuredHost[]): readonly JudgedLink[] {
  const pairs = hosts.flatMap((from, at) => hosts.slice(at + 1).map((to) => [from, to] as const));
  const links = pairs
    .filter(([from, to]) => !(from.isOfStore && to.isOfStore))
    .map(([from, to]) => judgeLink(from, to));

  const isDisturbed = disturbingGossip(links);
  return links.map((link) =>
    link.problem?.kind === "no-gossip" && isDisturbed(link) ? { ...link, problem: undefined } : link,
  );
}

/** Tells the links on which gossip may fail although its port is open: they lose packets, or an end's address is used twice. */
export function disturbingGossip(links: readonly JudgedLink[]): (link: JudgedLink) => boolean {
  const duplicates = new Set<string>(
    links.flatMap(({ problem }) => (problem?.kind === "duplicate-address" ? problem.address : [])),
  );
  const isLosing = (end: LinkFigures) =>
    end.silence !== undefined || (end.trouble?.lost ?? 0) >= lostThatDisturb || hasBeenInterrupted(end);
  return ({ ends, figures }) => figures.some(isLosing) || ends.some(({ address }) => duplicates.has(address));
}

export function judgeLink(from: MeasuredHost, to: MeasuredHost): JudgedLink {
  const ends = [from, to] as const;
  const figures = [figuresOf(from, to), figuresOf(to, from)].filter((one) => one !== undefined);
  const readings = [certainReading(from, to), certainReading(to, from)].filter((one) => one !== undefined);

  // Advice about the link would mislead if a host is down, unless its address is the reason.
  const duplicate = duplicateOf(ends, figures);
  const isUp = !from.isDown && !to.isDown;
  const problem = duplicate ?? (isUp ? (blockageOf(readings) ?? softProblemOf(ends, figures)) : undefined);

  return { ends, readings, figures, problem, forMs: problem && durationOf(problem, figures) };
}

function figuresOf({ measured }: MeasuredHost, other: MeasuredHost): LinkFigures | undefined {
  return measured?.sampling.figures.find(({ host }) => host === other.address);
}

function readingOf({ measured }: MeasuredHost, other: MeasuredHost): Reading | undefined {
  const reading = measured?.links.find(({ host }) => host === other.address);
  return measured && reading && { ...measured, ...reading };
}

function certainReading(own: MeasuredHost, other: MeasuredHost): Reading | undefined {
  const reading = other.isDown ? undefined : readingOf(own, other);
  if (reading === undefined || reading.largestBytes > 0) return reading;
  return isSilenceCertain(own, other) ? reading : undefined;
}

/** Silence is a fault of the link only if the other host is known to be up. */
function isSilenceCertain(own: MeasuredHost, other: MeasuredHost): boolean {
  if (!isSettled(own) || !isSettled(other)) return false;

  const silence = figuresOf(own, other)?.silence;
  if (silence === undefined || silence.probes < minSilentProbes || silence.forMs < minSilenceMs) return false;
  if (other.measured === undefined) return silence.forMs >= (silence.isHostAnswering ? settleMs : noticedMs);

  // If nothing passes outside the overlay either, the link may only be interrupted or very slow.
  const hasNoOtherCause = silence.isHostAnswering && !hasQueued(own, other);
  return hasNoOtherCause || silence.forMs >= settleMs;
}

/** A queue delays probes before it is full, and then it can drop all of them for seconds. */
function hasQueued(own: MeasuredHost, other: MeasuredHost): boolean {
  return [figuresOf(own, other), figuresOf(other, own)].some((end) => end !== undefined && end.slowRounds > 0);
}

function isSettled({ isNew = false, measured }: MeasuredHost): boolean {
  return !isNew && (measured?.sampling.runningMs ?? settleMs) >= settleMs;
}

/** A host with several cards on one network answers ARP on all of them, which only its own report can show. */
function duplicateOf(ends: JudgedLink["ends"], figures: readonly LinkFigures[]): LinkProblem | undefined {
  for (const { address, macs } of figures.flatMap(({ duplicate }) => duplicate ?? [])) {
    const ownMacs = ends.find((end) => end.address === address)?.measured?.sampling.macs;
    const isForeign = ownMacs === undefined || macs.some((mac) => !ownMacs.includes(mac));
    if (isForeign) return { kind: "duplicate-address", address };
  }
  return undefined;
}

function blockageOf(readings: readonly Reading[]): LinkProblem | undefined {
  const [worst] = readings.toSorted((a, b) => a.largestBytes - b.largestBytes);
  if (worst === undefined) return undefined;
  const { host, largestBytes, mtuBytes, tunnel, dataPort, isIngressEncrypted } = worst;
  const isInTunnel = tunnel !== undefined;

  if (largestBytes === 0) {
    if (readings.some((one) => one.tunnel === "none")) return { kind: "no-tunnel" };
    return isIngressEncrypted ? { kind: "esp-lost" } : { kind: "vxlan-lost", port: dataPort, isInTunnel };
  }

  const reason = readings.find(({ ipsecProblem }) => ipsecProblem !== undefined)?.ipsecProblem;
  if (reason !== undefined) return { kind: "ipsec", reason };

  if (largestBytes >= mtuBytes) return undefined;
  return { kind: "small-mtu", largestBytes, wantedBytes: mtuBytes, headerBytes: vxlanBytes(host), isInTunnel };
}

/** Loss also disturbs gossip, so it comes first. */
function softProblemOf([from, to]: JudgedLink["ends"], figures: readonly LinkFigures[]): LinkProblem | undefined {
  const kind = degradationOf(figures);
  if (kind !== undefined) return { kind };

  return lacksGossip(from, to) ? { kind: "no-gossip" } : undefined;
}

function lacksGossip(from: MeasuredHost, to: MeasuredHost): boolean {
  const [first, second] = [from.measured, to.measured];
  if (first === undefined || second === undefined || !isSettled(from) || !isSettled(to)) return false;

  const areUnknown = readingOf(from, to) === undefined && readingOf(to, from) === undefined;
  const isLost = first.withoutGossip.includes(to.advertised) || second.withoutGossip.includes(from.advertised);
  // A busy weftd answers late, which only the other end notices.
  const isUdpBlocked =
    first.sampling.withoutGossipUdp.includes(to.advertised) === true &&
    second.sampling.withoutGossipUdp.includes(from.advertised) === true;
  return areUnknown || isLost || isUdpBlocked;
}

function durationOf({ kind }: LinkProblem, figures: readonly LinkFigures[]): number | undefined {
  if (kind === "no-gossip" || kind === "ipsec") return undefined;
  const durations = figures.flatMap(({ silence, trouble, interruptions }) => {
    return (kind === "flapping" ? interruptions : (silence ?? trouble))?.forMs ?? [];
  });
  return durations.length === 0 ? undefined : Math.max(...durations);
}
