import { highestTime } from "../counter-limits.ts";
import type { Turn } from "./model.ts";

/** A Lamport clock of 64 bits, wrapping as Go's does (reference: network-data-plane 4.4). */
export class LamportClock {
  #time: bigint;

  constructor(start = 0n) {
    this.#time = start;
  }

  get time(): bigint {
    return this.#time;
  }

  increment(): bigint {
    this.#time = BigInt.asUintN(64, this.#time + 1n);
    return this.#time;
  }

  witness(seen: bigint): void {
    if (seen >= this.#time) this.#time = BigInt.asUintN(64, seen + 1n);
  }
}

/** Takes note of another node's time. False if no honest node can have reached it. */
export function witness({ db, now }: Turn, clock: LamportClock, time: bigint): boolean {
  if (time > highestTime(db.config.startedMs + now - db.startedAt)) return false;
  clock.witness(time);
  return true;
}
