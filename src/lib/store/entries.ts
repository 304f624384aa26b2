import { EngineError } from "../base/errors.ts";
import { type Change, type Entry, keyOf, type StoreEvent } from "./store.ts";

/** The reading side of a store that has all its entries in memory. A subclass decides when a change is shown. */
export class EntriesInMemory {
  readonly #entries = new Map<string, Entry>();
  readonly #watchers = new Set<{
    readonly prefix: string;
    readonly listener: (events: readonly StoreEvent[]) => void;
  }>();

  constructor(entries: readonly Entry[] = []) {
    for (const entry of entries) this.#entries.set(entry.key, entry);
  }

  async get(key: string): Promise<Entry | undefined> {
    return this.#entries.get(key);
  }

  async list(prefix: string): Promise<readonly Entry[]> {
    const found: Entry[] = [];
    for (const entry of this.#entries.values()) if (entry.key.startsWith(prefix)) found.push(entry);
    return found.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  watch(prefix: string, listener: (events: readonly StoreEvent[]) => void): Disposable {
    const watcher = { prefix, listener };
    this.#watchers.add(watcher);
    return { [Symbol.dispose]: () => this.#watchers.delete(watcher) };
  }

  /** Zero for a missing key. */
  protected revisionOf(key: string): number {
    return this.#entries.get(key)?.revision ?? 0;
  }

  protected show(change: Change, revision: number): StoreEvent {
    if (change.kind === "delete") {
      this.#entries.delete(change.key);
      return { kind: "delete", key: change.key, revision };
    }
    const entry = { key: change.key, value: change.value, revision };
    this.#entries.set(change.key, entry);
    return { kind: "put", entry };
  }

  protected notify(events: readonly StoreEvent[]): void {
    for (const { prefix, listener } of [...this.#watchers]) {
      const mine = events.filter((event) => keyOf(event).startsWith(prefix));
      if (mine.length > 0) listener(mine);
    }
  }
}

export function conflictOn(key: string, wanted: number, found: number): EngineError {
  return new EngineError("conflict", `cannot write ${key}: found revision ${found}, expected ${wanted}`);
}
