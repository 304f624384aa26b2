import { faultsAmong } from "./faults.ts";
import { type LinkFigures, sumOf } from "./figures.ts";
import { findingOf } from "./findings.ts";
import { type JudgedLink, judgeLinks, type LinkProblem } from "./judge.ts";
import type { HostLink, LinkReading, LinksReport, MeasuredHost } from "./model.ts";
import { affectedProbes, percentOf, probesOf } from "./quality.ts";

/** Combines the readings of both ends of each link. One end can find a link broken, but only both can find it ok. Pure. */
export function diagnoseLinks(hosts: readonly MeasuredHost[], now: Date): LinksReport {
  const links = judgeLinks(hosts);
  const faults = faultsAmong(links);
  const findingIndexes = new Map(faults.flatMap((fault, index) => fault.links.map((link) => [link, index] as const)));
  return {
    hosts: hosts.map(({ id, name, address, unchecked }) => ({ id, name, address, unchecked })),
    links: links.map((link) => ({ ...linkOf(link, now), finding: findingIndexes.get(link) ?? null })),
    findings: faults.map((fault) => findingOf(fault, now)),
  };
}

function linkOf(link: JudgedLink, now: Date): Omit<HostLink, "finding"> {
  const { ends, readings, figures, forMs } = link;
  return {
    from: ends[0].id,
    to: ends[1].id,
    state: stateOf(link),
    paths: [...new Set(readings.flatMap(pathsOf))],
    relay: readings.find(({ relay }) => relay !== undefined)?.relay ?? null,
    encryption: encryptionOf(readings),
    roundTripMs: rounded(least(readings.map((one) => one.roundTripMs))),
    mtuBytes: least(readings.flatMap((one) => [one.largestBytes, one.pathMtuBytes])) || null,
    bytesPerSecond: readings.length < 2 ? null : readings.reduce((sum, one) => sum + one.sentBytesPerSecond, 0),
    lossPercent: lossPercentOf(link),
    probes: figures.length === 0 ? null : probesOf(figures),
    since: forMs === undefined ? null : new Date(now.getTime() - forMs).toISOString(),
    history: historyOf(figures, now),
    notes: notesOf(link),
  };
}

const states: Readonly<Record<LinkProblem["kind"], HostLink["state"]>> = {
  "duplicate-address": "broken",
  "no-tunnel": "broken",
  "esp-lost": "broken",
  "vxlan-lost": "broken",
  ipsec: "broken",
  "no-gossip": "broken",
  "small-mtu": "small-mtu",
  delay: "slow",
  flapping: "lossy",
  loss: "lossy",
  "tcp-loss": "lossy",
  "large-loss": "lossy",
};

function stateOf({ ends, problem, readings, figures }: JudgedLink): HostLink["state"] {
  if (problem !== undefined) return states[problem.kind];

  const reportingEnds = ends.filter(({ isOfStore }) => !isOfStore).length;
  if (readings.length < reportingEnds || figures.some(isUndecided)) return "unchecked";
  return unprobedOf(readings) === undefined ? "ok" : "partly-checked";
}

/** Whether the link fails in a way that is not yet known. */
function isUndecided({ sizeLimit, silence }: LinkFigures): boolean {
  return sizeLimit !== undefined || silence !== undefined;
}

function lossPercentOf({ problem, readings, figures }: JudgedLink): number | null {
  if (figures.length === 0 || readings.length === 0) return null;
  if (readings.some(({ largestBytes }) => largestBytes === 0)) return 100;
  return percentOf(affectedProbes(figures, problem?.kind));
}

function historyOf(figures: readonly LinkFigures[], now: Date): HostLink["history"] {
  const currentMinute = Math.floor(now.getTime() / 60_000);
  const byAge = Map.groupBy(
    figures.flatMap(({ history }) => history),
    ({ minutesAgo }) => minutesAgo,
  );
  return [...byAge]
    .sort(([a], [b]) => b - a)
    .map(([minutesAgo, ends]) => ({
      time: new Date((currentMinute - minutesAgo) * 60_000).toISOString(),
      ...sumOf(ends),
      roundTripMs: rounded(least(ends.map(({ roundTripMs }) => roundTripMs))),
    }));
}

/** Probes only travel on ingress, and a firewall can pass IPsec but not plain VXLAN, or the reverse. */
function unprobedOf(readings: JudgedLink["readings"]): "IPsec" | "Plain VXLAN" | undefined {
  if (readings.some(({ isIngressEncrypted }) => isIngressEncrypted)) return "Plain VXLAN";
  return readings.some(({ hasIpsec }) => hasIpsec) ? "IPsec" : undefined;
}

const tunnelPaths = { direct: "wireguard", none: "wireguard", tcp: "wireguard-tcp", relayed: "relay" } as const;

function pathsOf({ tunnel, isDirect, hasIpsec }: LinkReading): HostLink["paths"] {
  return [
    tunnel === undefined ? "vxlan" : tunnelPaths[tunnel],
    ...(isDirect ? (["direct"] as const) : []),
    ...(hasIpsec ? (["ipsec"] as const) : []),
  ];
}

function encryptionOf(readings: readonly LinkReading[]): HostLink["encryption"] {
  if (readings.length === 0 || readings.some(({ tunnel }) => tunnel === "none")) return null;
  if (readings.every(({ tunnel }) => tunnel !== undefined)) return "all";
  return readings.some(({ hasIpsec }) => hasIpsec) ? "some" : "none";
}

function notesOf(link: JudgedLink): readonly string[] {
  const { ends, readings } = link;
  const notes = [...ends.flatMap(noteOnHost), ...noteOnProbes(link)];

  const unprobed = unprobedOf(readings);
  if (unprobed !== undefined) {
    notes.push(`${unprobed} is not probed; to test it, run 'weft doctor A B' with containers that use it`);
  }
  if (readings.some(({ isDirect }) => isDirect)) notes.push("TCP on the direct path is not counted as traffic");
  return notes;
}

function noteOnHost({ name, unchecked, isOfStore }: MeasuredHost): readonly string[] {
  if (isOfStore) return ["With a cluster store, each host measures only its own links"];
  if (unchecked !== null) return [`${name} is not checked: ${unchecked}`];
  return [];
}

function noteOnProbes({ ends, readings, figures, problem }: JudgedLink): readonly string[] {
  const names = `${ends[0].name} and ${ends[1].name}`;
  if (problem !== undefined || ends.some(({ isDown }) => isDown)) return [];

  if (figures.some(isUndecided))
    return [`Probes between ${names} fail, and the cause is not known yet; try again soon`];
  if (readings.length < 2 && ends.every(({ unchecked }) => unchecked === null)) {
    return [`${names} have not found each other by gossip; if this lasts, run 'weft doctor' on both`];
  }

  const { small, tcp } = probesOf(figures);
  const hasOnlyPings = small.sent > 0 && tcp.sent === 0 && ends.some(({ measured }) => measured === undefined);
  return hasOnlyPings
    ? ["TCP is not probed where only containers can answer: behind dockerd, or with a cluster store"]
    : [];
}

function rounded(ms: number | null): number | null {
  return ms === null ? null : Number(ms.toPrecision(2));
}

function least(values: readonly (number | undefined)[]): number | null {
  const known = values.filter((value) => value !== undefined);
  return known.length === 0 ? null : Math.min(...known);
}
