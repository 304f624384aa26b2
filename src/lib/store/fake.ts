import { conflictOn, EntriesInMemory } from "./entries.ts";
import type { Change, Store } from "./store.ts";

/** The store in memory, for tests and simulations. store.test.ts runs the same tests for it as for SQLite. */
export class MemoryStore extends EntriesInMemory implements Store {
  #revision = 0;

  async commit(changes: readonly Change[]): Promise<number> {
    for (const change of changes) {
      const found = this.revisionOf(change.key);
      if (change.ifRevision !== undefined && change.ifRevision !== found)
        throw conflictOn(change.key, change.ifRevision, found);
    }
    this.#revision += 1;
    this.notify(changes.map((change) => this.show(change, this.#revision)));
    return this.#revision;
  }

  async scrub(): Promise<void> {}
}
