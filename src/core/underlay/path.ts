import type { Instant } from "../../lib/base/clock.ts";
import { formatHostPort, type HostPort } from "../../lib/base/ip.ts";
import { type RoundTrip, smoothed } from "../../lib/base/round-trip.ts";
import { PathMtu } from "./path-mtu.ts";

/** The kinds of paths, the best first. `fallback` is direct, but to a relay's fallback port. */
const kinds = ["direct", "fallback", "tcp", "relayed"] as const;
export type PathKind = (typeof kinds)[number];

const minTimeoutMs = 500;
/** A path is dead after so many probes in a row without a response. */
const missesOfDead = 3;
const freshMs = 2000;

export const textOf = ({ address, port }: HostPort): string => formatHostPort(address, port);

/** One way to a peer, and how it has answered. Misses are counted, not timed, so that our own pauses do not count. */
export class Path {
  readonly to: HostPort;
  readonly text: string;
  readonly kind: PathKind;
  /** The block of the relay on the way; 0 if there is none. */
  readonly relay: number;
  readonly mtu = new PathMtu();
  probedAt: Instant = Number.NEGATIVE_INFINITY;
  answeredAt: Instant | undefined;
  misses = 0;
  /** For relayed paths: the MTU between the peer and the relay, as the peer has reported it. */
  legMtu: number | undefined;
  #roundTrip: RoundTrip | undefined;
  #waitingSince: Instant | undefined;

  constructor(to: HostPort, kind: PathKind, relay = 0) {
    this.to = to;
    this.text = textOf(to);
    this.kind = kind;
    this.relay = relay;
  }

  /** Lower is better. */
  get rank(): number {
    return kinds.indexOf(this.kind);
  }

  get roundTripMs(): number {
    return this.#roundTrip?.smoothedMs ?? 0;
  }

  get timeoutMs(): number {
    return Math.max(minTimeoutMs, 2 * this.roundTripMs);
  }

  get isAlive(): boolean {
    return this.answeredAt !== undefined && this.misses < missesOfDead;
  }

  /** Whether the path has answered its last probe. */
  get isSound(): boolean {
    return this.answeredAt !== undefined && this.misses === 0;
  }

  /** Whether traffic may move here. */
  isFresh(now: Instant): boolean {
    return this.isSound && now - (this.answeredAt ?? 0) < freshMs;
  }

  markProbed(now: Instant): void {
    this.probedAt = now;
    this.#waitingSince ??= now;
  }

  answered(sentAt: Instant, now: Instant): void {
    const tookMs = now - sentAt;
    // A busy process answers late, so a shorter time begins a new estimate.
    this.#roundTrip = smoothed(tookMs < this.roundTripMs ? undefined : this.#roundTrip, tookMs);
    if (!this.isAlive) this.mtu.doubt();
    this.answeredAt = now;
    this.misses = 0;
    this.#waitingSince = undefined;
  }

  tick(now: Instant): void {
    if (this.#waitingSince === undefined || now - this.#waitingSince < this.timeoutMs) return;
    this.#waitingSince = undefined;
    this.misses += 1;
    this.mtu.interrupt();
  }
}
