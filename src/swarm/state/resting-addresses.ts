import type { Clock, Instant } from "../../base/clock.ts";
import type { Claim } from "./claims.ts";

/**
 * Hosts learn by gossip that an address is out of use. If its host has crashed or a message was lost, that takes the
 * failure detector's time and a bulk sync, which is less than a minute together.
 */
export const restMs = 120_000;

/**
 * The addresses that were released a short time ago. Hosts may still send a service's requests there, so a container
 * that got one would answer for that service. Every manager keeps them, because it may be the next leader.
 */
export class RestingAddresses {
  readonly #clock: Clock;
  /** The entry that ends first comes first. */
  readonly #until = new Map<Claim, Instant>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(address: Claim): boolean {
    const until = this.#until.get(address);
    return until !== undefined && until > this.#clock.now();
  }

  /** Lets the addresses among these claims rest. */
  add(released: readonly Claim[]): void {
    if (released.length === 0) return;
    const now = this.#clock.now();
    for (const [claim, until] of this.#until) {
      if (until > now) break;
      this.#until.delete(claim);
    }
    for (const claim of released) {
      if (!claim.startsWith("address ")) continue;
      this.#until.delete(claim);
      this.#until.set(claim, now + restMs);
    }
  }
}
