// Decides which hosts to probe, and which of them are blocked:
//
//   (new) ──► probing ── `maxAttempts` probes without a reply ──► blocked
//              ▲   │ reply                                           │ reply
//     its turn │   ▼                                                 │
//            reachable ◄─────────────────────────────────────────────┘
//
// A verdict counts probes and not time, so a stall of this process costs one attempt however long it lasts. A slow link
// gets as many more as are under way on it.

import type { Instant } from "../../../../../lib/base/clock.ts";
import type { IpAddress } from "../../../../../lib/base/ip.ts";
import type { LinkTimes } from "../../../../../lib/base/link-table.ts";
import { nextTick } from "../../../../../lib/base/ticks.ts";

export const roundMs = 2000;
/** A round probes this many reachable hosts and this many blocked ones, so its cost is the same in any larger swarm. */
export const hostsPerRound = 8;
export const retryMs = 250;
/** With 20 % loss in each direction, fewer than one check in 200,000 loses all of them. */
export const maxAttempts = 12;
/** Limits the work of one step while many hosts are in doubt. */
const maxHostsPerStep = 128;

export interface Step {
  readonly probes: readonly IpAddress[];
  /** The hosts that have become blocked. */
  readonly blocked: readonly IpAddress[];
}

/** Pure. Each host is in one of three queues, which begin with the host that has waited longest. */
export class DataPathMachine {
  readonly #reachable = new Set<IpAddress>();
  /** With the number of probes that have no reply yet. */
  readonly #probing = new Map<IpAddress, number>();
  readonly #blocked = new Set<IpAddress>();
  #steppedAt: Instant = Number.NEGATIVE_INFINITY;
  #roundAt: Instant = Number.NEGATIVE_INFINITY;
  /** Whether a blocked host has replied since the last step. */
  #hasRecovered = false;
  readonly #links: LinkTimes;

  constructor(links: LinkTimes) {
    this.#links = links;
  }

  /** Idempotent. */
  add(host: IpAddress): void {
    if (!this.#reachable.has(host) && !this.#blocked.has(host) && !this.#probing.has(host)) this.#probing.set(host, 0);
  }

  /** Returns whether the host was there. */
  remove(host: IpAddress): boolean {
    return this.#reachable.delete(host) || this.#probing.delete(host) || this.#blocked.delete(host);
  }

  /** Takes a reply, however late it is. */
  markReachable(host: IpAddress): void {
    if (this.#blocked.has(host)) this.#hasRecovered = true;
    if (this.remove(host)) this.#reachable.add(host);
  }

  get blocked(): ReadonlySet<IpAddress> {
    return this.#blocked;
  }

  /** When `step` is due, which may be in the past; undefined without hosts. */
  nextDeadline(): Instant | undefined {
    if (this.#probing.size > 0 || this.#hasRecovered) return this.#steppedAt + retryMs;
    return this.#reachable.size + this.#blocked.size > 0 ? this.#roundAt : undefined;
  }

  /** One cause often affects many hosts, so after a changed verdict the others do not wait for their turn. */
  step(now: Instant): Step {
    const isRound = now + retryMs > this.#roundAt;
    if (isRound) this.#roundAt = nextTick(now + retryMs, roundMs);
    this.#steppedAt = now;
    const regular = isRound ? hostsPerRound : 0;

    const rechecked = takeFirst(this.#blocked, this.#hasRecovered ? maxHostsPerStep : regular);
    for (const host of rechecked) this.#blocked.add(host);
    this.#hasRecovered = false;

    const blocked = [...this.#probing].flatMap(([host, attempts]) => (attempts < this.#attemptsFor(host) ? [] : host));
    for (const host of blocked) {
      this.#probing.delete(host);
      this.#blocked.add(host);
    }
    const due = takeFirst(this.#reachable, blocked.length > 0 ? this.#reachable.size : regular);
    for (const host of due) this.#probing.set(host, 0);

    const probed = [...this.#probing].slice(0, maxHostsPerStep);
    for (const [host, attempts] of probed) {
      this.#probing.delete(host);
      this.#probing.set(host, attempts + 1);
    }
    return { probes: [...probed.map(([host]) => host), ...rechecked], blocked };
  }

  #attemptsFor(host: IpAddress): number {
    return maxAttempts + Math.floor(this.#links.answerMs(host) / retryMs);
  }
}

function takeFirst(queue: Set<IpAddress>, count: number): readonly IpAddress[] {
  const taken = [...queue.values().take(count)];
  for (const host of taken) queue.delete(host);
  return taken;
}
