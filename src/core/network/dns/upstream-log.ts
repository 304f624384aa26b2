// Remembers how long the name servers took for the latest forwarded queries. The doctor draws the conclusions.
import type { Clock, Instant } from "../../../lib/base/clock.ts";
import { type IpAddress, isLoopback } from "../../../lib/base/ip.ts";
import type { Upstream } from "./dns.ts";

export interface TimedQuery {
  readonly name: string;
  /** Undefined if no answer came in time. */
  readonly tookMs: number | undefined;
}

export interface UpstreamHistory {
  /** The server, as it was asked last. */
  readonly upstream: Upstream;
  readonly queries: readonly TimedQuery[];
}

const maxServers = 32;
const maxQueriesOfServer = 256;
const maxAgeMs = 5 * 60_000;

/** It is overwritten, because new objects would live just long enough to need a full garbage collection. */
interface Slot {
  name: string;
  startedAt: Instant;
  endedAt: Instant;
  isAnswered: boolean;
}

interface Ring {
  upstream: Upstream;
  readonly queries: Slot[];
  /** The index that the next query overwrites. */
  next: number;
}

export class UpstreamLog {
  readonly #clock: Clock;
  readonly #rings = new Map<IpAddress, Ring>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Every query that is forwarded by UDP passes here, so this only stores it. */
  record(upstream: Upstream, name: string, { startedAt, isAnswered }: Exchanged): void {
    const ring = this.#rings.get(upstream.address) ?? this.#addRing(upstream);
    if (ring === undefined || isInContainer(upstream)) return;

    const endedAt = this.#clock.now();
    const slot = ring.queries[ring.next] ?? { name, startedAt, endedAt, isAnswered };
    slot.name = name;
    slot.startedAt = startedAt;
    slot.endedAt = endedAt;
    slot.isAnswered = isAnswered;

    ring.upstream = upstream;
    ring.queries[ring.next] = slot;
    ring.next = (ring.next + 1) % maxQueriesOfServer;
  }

  /** The servers that were asked in the last five minutes. */
  recent(): readonly UpstreamHistory[] {
    const since = this.#clock.now() - maxAgeMs;
    return [...this.#rings.values()]
      .map(({ upstream, queries, next }) => {
        const inOrder = [...queries.slice(next), ...queries.slice(0, next)];
        return { upstream, queries: inOrder.filter(({ endedAt }) => endedAt >= since).map(timedQueryOf) };
      })
      .filter(({ queries }) => queries.length > 0);
  }

  /** Evicts the least recently used server. */
  #addRing(upstream: Upstream): Ring | undefined {
    if (isInContainer(upstream)) return undefined;

    if (this.#rings.size >= maxServers) {
      const lastAt = ({ queries, next }: Ring) => queries.at(next - 1)?.endedAt ?? 0;
      const [oldest] = [...this.#rings.values()].sort((a, b) => lastAt(a) - lastAt(b));
      if (oldest !== undefined) this.#rings.delete(oldest.upstream.address);
    }

    const ring = { upstream, queries: [], next: 0 };
    this.#rings.set(upstream.address, ring);
    return ring;
  }
}

function timedQueryOf({ name, startedAt, endedAt, isAnswered }: Slot): TimedQuery {
  return { name, tookMs: isAnswered ? endedAt - startedAt : undefined };
}

interface Exchanged {
  readonly startedAt: Instant;
  readonly isAnswered: boolean;
}

/** A server inside the container that asks is part of its application, and others have the same address. */
function isInContainer({ from, address, leadsBack }: Upstream): boolean {
  return leadsBack === true || (from !== "host" && isLoopback(address));
}
