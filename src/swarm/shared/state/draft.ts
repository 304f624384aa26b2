// The swarm's objects as readers see them, and as a write sees them before it is committed.

import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { type Meta, MetaSchema, type Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { VersionSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { AddressQuarantine } from "./address-quarantine.ts";
import { ClaimIndex } from "./claim-index.ts";
import { type Claim, releasedBy } from "./claims.ts";
import type { Follower, Following } from "./followers.ts";
import { type Index, tasksBy } from "./indexes.ts";
import { encodeObject, type Holder, type Kind, type Objects, type TaskOwner } from "./object-records.ts";
import { specIndexOf } from "./object-versions.ts";
import { checkRecordSize, checkWriteSize, fullWrite, keyBytes } from "./record-sizes.ts";
import { Tables } from "./tables.ts";

/** The last committed state, for readers. */
export interface View {
  get<K extends Kind>(kind: K, id: string): Objects[K] | undefined;
  list<K extends Kind>(kind: K): readonly Objects[K][];
  /** The objects that have the key in this index, up to `limit`. The cost only depends on how many there are. */
  find<K extends Kind>(index: Index<K>, key: string, limit?: number): readonly Objects[K][];
  /** The store's one follower of this sort. It has this view's objects until the next write or `await`. */
  follow<K extends Kind, F extends Follower<Objects[K]>>(following: Following<K, F>): F;
  /** The tasks of an owner. The cost only depends on how many there are. */
  tasksOf(owner: TaskOwner, id: string): readonly Task[];
}

/** A view that also knows who holds which claim. */
export interface ClaimsView extends View {
  /** The holders of an address, port or network. The cost only depends on how many there are. */
  holdersOf(claim: Claim): readonly Holder[];
  /** Whether anybody holds the claim. Stops at the first holder. */
  isClaimed(claim: Claim): boolean;
  /** Whether a free address was in use so recently that hosts may still send to its last holder. */
  isQuarantined(address: Claim): boolean;
}

/** The state during a write. Others see its changes when they are on disk. */
export interface Draft extends ClaimsView {
  /**
   * When this write started, in milliseconds since 1970. Its objects get this as their time, so comparisons with them
   * must use it.
   */
  readonly nowMs: number;
  /** The number of this write. Its objects get it as their version. */
  readonly index: bigint;
  /**
   * Whether the write is full. Further changes then belong into another one, because a store accepts only so much at
   * once.
   */
  readonly isFull: boolean;
  /**
   * Sets `meta`. The version index grows with every write.
   * @throws {EngineError} and leaves the draft as it was, if the record or the write would be too large to be stored.
   */
  put<K extends Kind>(kind: K, object: Objects[K]): void;
  delete(kind: Kind, id: string): void;
  /** The changes of this write so far. */
  edited(): readonly ObjectChange[];
}

export type ObjectChange = {
  [K in Kind]: {
    readonly kind: K;
    readonly id: string;
    readonly before: Objects[K] | undefined;
    readonly after: Objects[K] | undefined;
  };
}[Kind];

export interface Edit {
  readonly kind: Kind;
  readonly id: string;
  readonly after: Objects[Kind] | undefined;
}

/** An edit on its way to the store. */
export interface EncodedEdit extends Edit {
  /** The message `after`; empty for a removal. */
  readonly body: Uint8Array;
  /** It counts so much towards the size of its write. */
  readonly bytes: number;
}

/** The uncommitted changes, and their entries for the indexes. An edit hides its object's entries in the layers below. */
export class Overlay {
  readonly edits = new Map<string, EncodedEdit>();
  /** The objects that the edits leave. */
  readonly tables = new Tables();
  readonly claims = new ClaimIndex();
  /** About how many bytes the store gets. */
  bytes = 0;
  /** The same edits. Reading them here builds no key. */
  readonly #byKind = new Map<Kind, Map<string, EncodedEdit>>();
  readonly #editedIds = new Map<Kind, string[]>();

  /** The id of each edit so far, also of those that later ones have replaced. */
  editedIds(kind: Kind): readonly string[] {
    return this.#editedIds.getOrInsert(kind, []);
  }

  editOf(kind: Kind, id: string): EncodedEdit | undefined {
    return this.#byKind.get(kind)?.get(id);
  }

  editsOf(kind: Kind): Iterable<EncodedEdit> {
    return this.#byKind.get(kind)?.values() ?? [];
  }

  get isFull(): boolean {
    return this.bytes >= fullWrite.bytes || this.edits.size >= fullWrite.records;
  }

  /** The size after this edit. */
  bytesWith({ kind, id, bytes }: EncodedEdit): number {
    return this.bytes + bytes - (this.editOf(kind, id)?.bytes ?? 0);
  }

  set(edit: EncodedEdit): void {
    const key = `${edit.kind}/${edit.id}`;
    const replaced = this.edits.get(key)?.after;
    this.bytes = this.bytesWith(edit);
    this.edits.set(key, edit);
    this.#byKind.getOrInsertComputed(edit.kind, () => new Map()).set(edit.id, edit);
    this.#editedIds.getOrInsert(edit.kind, []).push(edit.id);
    this.tables.set(edit.kind, edit.id, edit.after);
    this.claims.put(edit.kind, replaced, edit.after);
  }
}

interface Committed {
  readonly tables: Tables;
  readonly claims: ClaimIndex;
  readonly quarantine: AddressQuarantine;
}

export class DraftView implements Draft {
  readonly own = new Overlay();
  readonly #committed: Committed;
  readonly #earlier: Overlay;
  readonly #stamp: { readonly index: bigint; readonly now: Date };

  constructor(committed: Committed, earlier: Overlay, stamp: { readonly index: bigint; readonly now: Date }) {
    this.#committed = committed;
    this.#earlier = earlier;
    this.#stamp = stamp;
  }

  get nowMs(): number {
    return this.#stamp.now.getTime();
  }

  get index(): bigint {
    return this.#stamp.index;
  }

  get isFull(): boolean {
    return this.own.isFull;
  }

  get<K extends Kind>(kind: K, id: string): Objects[K] | undefined {
    const edit = this.own.editOf(kind, id);
    return edit === undefined ? this.#before(kind, id) : (edit.after as Objects[K] | undefined);
  }

  list<K extends Kind>(kind: K): readonly Objects[K][] {
    const committed = this.#committed.tables.of(kind);
    const edits = [...this.#earlier.editsOf(kind), ...this.own.editsOf(kind)];
    if (edits.length === 0) return committed.values().toArray();

    const table = new Map<string, Objects[Kind]>(committed.entries());
    for (const { id, after } of edits) {
      if (after === undefined) table.delete(id);
      else table.set(id, after);
    }
    return [...table.values()] as unknown as readonly Objects[K][];
  }

  find<K extends Kind>({ kind, keysOf }: Index<K>, key: string, limit = Infinity): readonly Objects[K][] {
    const found = new Map<string, Objects[K]>();
    for (const { tables } of [this.#committed, this.#earlier, this.own]) {
      const table = tables.of(kind);
      for (const id of table.ids(keysOf, key)) {
        if (found.size >= limit) break;
        const object = this.get(kind, id);
        if (object === undefined) continue;
        // A later layer may have another version.
        if (object === table.get(id) || keysOf(object).includes(key)) found.set(id, object);
      }
    }
    return [...found.values()];
  }

  follow<K extends Kind, F extends Follower<Objects[K]>>(following: Following<K, F>): F {
    const { kind } = following;
    const edited = { earlier: this.#earlier.editedIds(kind), own: this.own.editedIds(kind) };
    return this.#committed.tables.follow(following, { ...edited, get: (id) => this.get(kind, id) });
  }

  tasksOf(owner: TaskOwner, id: string): readonly Task[] {
    return this.find(tasksBy[owner], id);
  }

  holdersOf(claim: Claim): readonly Holder[] {
    return [...this.#holders(claim)];
  }

  isClaimed(claim: Claim): boolean {
    return this.#holders(claim).next().done !== true;
  }

  isQuarantined(address: Claim): boolean {
    const { claims, quarantine } = this.#committed;
    // A free address that has a committed holder was released by this write, or by an earlier one of its batch.
    return quarantine.has(address) || claims.holders(address).size > 0;
  }

  edited(): readonly ObjectChange[] {
    return [...this.own.edits.values()].map(
      ({ kind, id, after }) => ({ kind, id, after, before: this.#before(kind, id) }) as ObjectChange,
    );
  }

  put<K extends Kind>(kind: K, object: Objects[K]): void {
    const found = this.get(kind, object.id);
    // Objects are never changed in place, so an equal reference means an unchanged spec.
    const isSpecKept = found !== undefined && found.spec === object.spec;
    const after = { ...object, meta: this.#meta(found?.meta, isSpecKept) };
    const body = encodeObject(kind, after);
    checkRecordSize({ kind, before: found, after, bytes: body.length });
    this.#edit({ kind, id: object.id, after }, body);
  }

  /** For migrations: the object keeps its version and times, and may have any size. */
  putAsIs(kind: Kind, object: Objects[Kind]): void {
    this.#edit({ kind, id: object.id, after: object }, encodeObject(kind, object));
  }

  delete(kind: Kind, id: string): void {
    this.#edit({ kind, id, after: undefined }, new Uint8Array());
  }

  #edit({ kind, id, after }: Edit, body: Uint8Array): void {
    // Each address that is released gets a key too.
    const keys = 1 + releasedBy(kind, this.#before(kind, id), after).length;
    const edit = { kind, id, after, body, bytes: body.length + keys * keyBytes };
    // One record always passes, so that a task which 0.8.0 has stored with a huge error can be removed.
    if (this.own.edits.size > 0) checkWriteSize(this.own.bytesWith(edit));
    this.own.set(edit);
  }

  /** Each object counts in the latest layer that has it. No object is read, so its size does not matter. */
  *#holders(claim: Claim): Generator<Holder> {
    for (const [key, holder] of this.#committed.claims.holders(claim)) {
      if (!this.#earlier.edits.has(key) && !this.own.edits.has(key)) yield holder;
    }
    for (const [key, holder] of this.#earlier.claims.holders(claim)) {
      if (!this.own.edits.has(key)) yield holder;
    }
    yield* this.own.claims.holders(claim).values();
  }

  /** The object before this write. */
  #before<K extends Kind>(kind: K, id: string): Objects[K] | undefined {
    const edit = this.#earlier.editOf(kind, id);
    return (edit === undefined ? this.#committed.tables.of(kind).get(id) : edit.after) as Objects[K] | undefined;
  }

  #meta(before: Meta | undefined, isSpecKept: boolean): Meta {
    const now = timestampFromDate(this.#stamp.now);
    const { index } = this.#stamp;
    const version = create(VersionSchema, { index });
    const specIndex = before !== undefined && isSpecKept ? specIndexOf(before) : index;
    const weftSpecIndex = specIndex === index ? 0n : specIndex;
    return create(MetaSchema, { version, createdAt: before?.createdAt ?? now, updatedAt: now, weftSpecIndex });
  }
}
