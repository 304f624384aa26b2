import { smallProbeBytes } from "../probes.ts";
import type { Count, LinkFigures } from "./figures.ts";

/** The search begins when so many large probes in a row are lost. */
const lostBeforeSearch = 10;
/** The limit is exact when so many rounds in a row found no larger packet. One round may have lost it by chance. */
const roundsToConfirm = 3;

const multiples = (step: number, count: number) => Array.from({ length: count }, (_, at) => (at + 1) * step);
/** These are added to the largest known size. Three rounds find any size up to 1,500 bytes. */
const additions = [0, 0, 0, ...multiples(1, 7), ...multiples(8, 7), ...multiples(64, 22)];

/** Finds the largest packet that a link carries, while it loses all of the full size. Pure. */
export class SizeSearch {
  #lostInRow = 0;
  #largestBytes = smallProbeBytes;
  #confirmations = 0;

  /** The sizes to try in the next round; none while large packets arrive. */
  sizes(mtuBytes: number): readonly number[] {
    if (this.#lostInRow < lostBeforeSearch) return [];
    return additions.map((bytes) => this.#largestBytes + bytes).filter((bytes) => bytes < mtuBytes);
  }

  /** Takes a round in which the link was not silent. */
  add(large: Count, tried: readonly number[], answered: readonly number[]): void {
    const isLimited = large.lost === large.sent;
    this.#lostInRow = isLimited ? this.#lostInRow + large.lost : 0;

    const hasShrunk = tried.length > 0 && answered.length === 0;
    if (!isLimited || hasShrunk) {
      this.#largestBytes = smallProbeBytes;
      this.#confirmations = 0;
      return;
    }

    const largestBytes = Math.max(...answered);
    if (largestBytes > this.#largestBytes) {
      this.#largestBytes = largestBytes;
      this.#confirmations = 0;
    } else if (tried[0] === this.#largestBytes) {
      this.#confirmations += 1;
    }
  }

  limit(): LinkFigures["sizeLimit"] {
    if (this.#lostInRow < lostBeforeSearch) return undefined;
    return { bytes: this.#largestBytes, isExact: this.#confirmations >= roundsToConfirm };
  }
}
