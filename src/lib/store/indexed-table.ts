/**
 * Gives the keys under which a value is found. They must follow from the value alone. A table knows an index by this
 * function's identity, so it is declared once and not made for each query.
 */
export type KeysOf<T> = (value: T) => readonly string[];

/** Values in memory, by their ids and by any number of indexes. Its first query builds an index, and writes keep it. */
export class IndexedTable<T> {
  readonly #values = new Map<string, T>();
  readonly #indexes = new Map<KeysOf<T>, IdsByKey>();

  constructor(entries: Iterable<readonly [id: string, value: T]> = []) {
    for (const [id, value] of entries) this.#values.set(id, value);
  }

  get size(): number {
    return this.#values.size;
  }

  get(id: string): T | undefined {
    return this.#values.get(id);
  }

  values(): IteratorObject<T> {
    return this.#values.values();
  }

  entries(): IteratorObject<readonly [string, T]> {
    return this.#values.entries();
  }

  /** @param value undefined deletes. A value is never changed in place. */
  set(id: string, value: T | undefined): void {
    const before = this.#values.get(id);
    if (before === value) return;
    if (value === undefined) this.#values.delete(id);
    else this.#values.set(id, value);

    for (const [keysOf, ids] of this.#indexes) {
      try {
        ids.move(id, {
          from: before === undefined ? [] : keysOf(before),
          to: value === undefined ? [] : keysOf(value),
        });
      } catch {
        // A write must not stop halfway. The index's next query builds it again, and gets the error.
        this.drop(keysOf);
      }
    }
  }

  /** The ids of the values that have the key, in the order in which they got it. Read them before the next write. */
  ids(index: KeysOf<T>, key: string): IteratorObject<string> {
    return this.#idsBy(index).get(key);
  }

  find(index: KeysOf<T>, key: string, limit = Number.POSITIVE_INFINITY): readonly T[] {
    const found: T[] = [];
    for (const id of this.ids(index, key)) {
      if (found.length >= limit) break;
      found.push(this.#values.get(id) as T); // an index has only the ids of values
    }
    return found;
  }

  count(index: KeysOf<T>, key: string): number {
    return this.#idsBy(index).count(key);
  }

  /** The keys that any value has. */
  keys(index: KeysOf<T>): IteratorObject<string> {
    return this.#idsBy(index).keys();
  }

  /** Frees an index that nobody will query again. */
  drop(index: KeysOf<T>): void {
    this.#indexes.delete(index);
  }

  #idsBy(index: KeysOf<T>): IdsByKey {
    return this.#indexes.getOrInsertComputed(index, () => {
      const ids = new IdsByKey();
      for (const [id, value] of this.#values) for (const key of index(value)) ids.add(key, id);
      return ids;
    });
  }
}

class IdsByKey {
  /** Most keys have one id, and a set would take several times its memory. */
  readonly #ids = new Map<string, string | Set<string>>();

  get(key: string): IteratorObject<string> {
    const ids = this.#ids.get(key) ?? [];
    return typeof ids === "string" ? [ids].values() : ids.values();
  }

  count(key: string): number {
    const ids = this.#ids.get(key);
    return typeof ids === "string" ? 1 : (ids?.size ?? 0);
  }

  keys(): IteratorObject<string> {
    return this.#ids.keys();
  }

  add(key: string, id: string): void {
    const ids = this.#ids.get(key);
    if (ids === undefined) this.#ids.set(key, id);
    else if (typeof ids !== "string") ids.add(id);
    else if (ids !== id) this.#ids.set(key, new Set([ids, id]));
  }

  move(id: string, { from, to }: Readonly<Record<"from" | "to", readonly string[]>>): void {
    const kept = new Set(to);
    for (const key of from) if (!kept.has(key)) this.#delete(key, id);
    for (const key of kept) this.add(key, id);
  }

  #delete(key: string, id: string): void {
    const ids = this.#ids.get(key);
    const isEmptied = ids instanceof Set ? ids.delete(id) && ids.size === 0 : ids === id;
    if (isEmptied) this.#ids.delete(key);
  }
}
