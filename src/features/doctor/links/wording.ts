// The parts of sentences that say where a fault of links is, and since when. Pure.
import type { LinkFault } from "./faults.ts";
import type { JudgedLink } from "./judge.ts";
import type { MeasuredHost } from "./model.ts";

export const maxNamed = 4;

export function hostsOf({ links }: LinkFault): readonly MeasuredHost[] {
  return [...new Set(links.flatMap(({ ends }) => ends))];
}

/** The host at fault, or else the first one that is affected. */
export function mainHostOf({ place, links }: LinkFault): MeasuredHost {
  return place.kind === "host" ? place.host : (links[0] as JudgedLink).ends[0]; // a fault has a link
}

/** Such as `between host3 and host1, host2`. */
export function between(fault: LinkFault, field: "name" | "address" | "advertised"): string {
  const host = mainHostOf(fault);
  const others = hostsOf(fault).filter((other) => other !== host);
  const listed = others.length > maxNamed ? `${others.length} other hosts` : others.map((one) => one[field]).join(", ");

  const isAroundHost = fault.links.every(({ ends }) => ends.includes(host));
  if (isAroundHost) return `between ${host[field]} and ${listed}`;
  return `on ${fault.links.length} links among ${host[field]}, ${listed}`;
}

/** Such as ` since 14:02 UTC`; empty if it is unknown. */
export function sinceText({ links }: LinkFault, now: Date): string {
  const durations = links.flatMap(({ forMs }) => forMs ?? []);
  if (durations.length === 0) return "";

  const since = new Date(now.getTime() - Math.max(...durations)).toISOString();
  const [day, time] = [since.slice(0, 10), since.slice(11, 16)];
  return now.toISOString().startsWith(day) ? ` since ${time} UTC` : ` since ${day} ${time} UTC`;
}
