import { type Random, shuffled } from "./random.ts";

const fewItems = 64;
const triesForEach = 8;

/** Items by name. A few of them can be drawn at random without looking at all others. */
export class Pool<T extends { readonly name: string }> {
  readonly #indexes = new Map<string, number>();
  readonly #items: T[] = [];

  get size(): number {
    return this.#items.length;
  }

  get(name: string): T | undefined {
    const index = this.#indexes.get(name);
    return index === undefined ? undefined : this.#items[index];
  }

  /** All items, in no particular order. The list must not be kept, because it changes with the pool. */
  all(): readonly T[] {
    return this.#items;
  }

  /** Adds an item, or replaces the one with the same name. */
  put(item: T): void {
    const index = this.#indexes.getOrInsert(item.name, this.#items.length);
    this.#items[index] = item;
  }

  delete(name: string): void {
    const index = this.#indexes.get(name);
    const last = this.#items.at(-1);
    if (index === undefined || last === undefined) return;
    this.#items[index] = last;
    this.#indexes.set(last.name, index);
    this.#items.pop();
    this.#indexes.delete(name);
  }

  /** Draws up to `count` different items that fit. There are fewer only if the pool has no more. */
  draw(count: number, random: Random, fits: (item: T) => boolean = () => true): T[] {
    const drawn = new Set<T>();
    if (this.size > fewItems) {
      for (let tries = count * triesForEach; tries > 0 && drawn.size < count; tries--) {
        const item = this.#items[random.below(this.size)] as T;
        if (fits(item)) drawn.add(item);
      }
      if (drawn.size === count) return [...drawn];
    }
    return shuffled(this.#items.filter(fits), random).slice(0, count);
  }
}
