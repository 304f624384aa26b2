// Keeps what features derive from several objects, which no index can hold, in step with the view that they read.
import type { Kind, Objects } from "./object-records.ts";

/** Gets all objects of a kind once, and then those that may have changed. */
export interface Follower<T> {
  /** Only notes the object, and does not throw. @param object undefined if there is none. */
  set(id: string, object: T | undefined): void;
}

/** It is declared once, and a store opens its follower at the first `View.follow`. */
export interface Following<K extends Kind, F extends Follower<Objects[K]>> {
  readonly kind: K;
  readonly open: () => F;
}

/** The objects of one kind, as the store or a draft has them. */
export interface Shown {
  readonly get: (id: string) => Objects[Kind] | undefined;
  /** The ids that the earlier writes of a draft's batch have edited. */
  readonly earlier: readonly string[];
  /** The ids that a draft has edited. It is the same array as long as the draft lasts, and only grows. */
  readonly own: readonly string[];
}

/**
 * One follower serves the store and all its drafts. It gets a draft's objects when that asks for it, and the committed
 * ones again when another view does. So a write that fails or is discarded leaves nothing behind.
 */
export class Follow {
  readonly follower: Follower<Objects[Kind]>;
  /** The ids for which the follower may not have the committed object. */
  #uncommitted = new Set<string>();
  /** The edits of the view that asked last, and how many of them it had. Undefined after a commit. */
  #last: { readonly own: readonly string[]; readonly count: number } | undefined;

  constructor(follower: Follower<Objects[Kind]>, committed: Iterable<readonly [string, Objects[Kind]]>) {
    this.follower = follower;
    for (const [id, object] of committed) follower.set(id, object);
  }

  commit(id: string, object: Objects[Kind] | undefined): void {
    this.follower.set(id, object);
    this.#last = undefined;
  }

  show({ get, earlier, own }: Shown): void {
    let ids: Iterable<string>;
    if (this.#last?.own === own) {
      ids = own.slice(this.#last.count);
      for (const id of ids) this.#uncommitted.add(id);
    } else {
      const edited = new Set([...earlier, ...own]);
      ids = this.#uncommitted.union(edited);
      this.#uncommitted = edited;
    }

    for (const id of ids) this.follower.set(id, get(id));
    this.#last = { own, count: own.length };
  }
}
