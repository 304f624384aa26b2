// Stands in for memberlist's reports on a host of the model. Loss and a stalled process mislead it, as they do the real one.
import type { Host, Network } from "./network.ts";

export interface GossipView {
  /** The hosts that answer neither this one nor another on its behalf. */
  readonly dead: readonly Host[];
  readonly withoutUdp: readonly Host[];
  readonly withoutTcp: readonly Host[];
  /** By how much this host's own timer was late, each time in the last minute. */
  readonly delaysMs: readonly number[];
}

const timeoutMs = 500;

export function gossipOf(host: Host, network: Network): GossipView {
  const { now } = network.time;
  const others = network.hosts.filter((other) => other !== host);
  const succeeds = (tries: number, attempt: () => boolean) => Array.from({ length: tries }, attempt).includes(true);
  const byUdp = (from: Host, to: Host) => {
    const sentAt = now - network.between(timeoutMs, 10_000);
    const isLate = to.process.stalls.some((stall) => stall.from <= sentAt && stall.until > sentAt + timeoutMs);
    return !isLate && network.gossips(from, to, "udp");
  };
  // TCP sends a lost packet again.
  const byTcp = (to: Host) => succeeds(4, () => network.gossips(host, to, "tcp"));
  const byOthers = (to: Host) => others.some((via) => via !== to && byUdp(host, via) && byUdp(via, to));

  const dead = others.filter((other) => !succeeds(5, () => byUdp(host, other) || byTcp(other) || byOthers(other)));
  const alive = others.filter((other) => !dead.includes(other));
  return {
    dead,
    withoutUdp: alive.filter((other) => !succeeds(2, () => byUdp(host, other))),
    withoutTcp: alive.filter((other) => !succeeds(2, () => byTcp(other))),
    delaysMs: host.process.stalls
      .filter(({ from }) => from > now - 60_000)
      .map(({ from, until }) => until - from)
      .filter((ms) => ms >= timeoutMs),
  };
}
