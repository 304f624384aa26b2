import { IndexedTable } from "../../../lib/store/mod.ts";
import { Follow, type Follower, type Following, type Shown } from "./followers.ts";
import type { Kind, Objects } from "./object-records.ts";

/** Objects by their kind and id, with their indexes and followers. */
export class Tables {
  readonly #tables = new Map<Kind, IndexedTable<Objects[Kind]>>();
  readonly #follows = new Map<{ readonly kind: Kind }, Follow>();

  of<K extends Kind>(kind: K): IndexedTable<Objects[K]> {
    const table = this.#tables.getOrInsertComputed(kind, () => new IndexedTable());
    return table as unknown as IndexedTable<Objects[K]>; // `set` keeps the kinds apart
  }

  set(kind: Kind, id: string, object: Objects[Kind] | undefined): void {
    this.of(kind).set(id, object);
    for (const [following, follow] of this.#follows) if (following.kind === kind) follow.commit(id, object);
  }

  follow<K extends Kind, F extends Follower<Objects[K]>>(following: Following<K, F>, shown: Shown): F {
    const follow = this.#follows.getOrInsertComputed(
      following,
      () => new Follow(following.open(), this.of(following.kind).entries()),
    );
    follow.show(shown);
    return follow.follower as F; // `following` has opened it
  }
}
