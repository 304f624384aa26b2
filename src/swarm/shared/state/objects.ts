import { setImmediate as nextTurn } from "node:timers/promises";
import { Code, ConnectError } from "@connectrpc/connect";
import { Hub } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import type { Log } from "../../../lib/base/log.ts";
import { Pacer } from "../../../lib/base/pacer.ts";
import { type Change, copiesOf, keyOf, type Seal, type Store, type StoreEvent } from "../../../lib/store/mod.ts";
import type { Cluster, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { AddressQuarantine } from "./address-quarantine.ts";
import { ClaimIndex } from "./claim-index.ts";
import { type Claim, releasedBy } from "./claims.ts";
import {
  type ClaimsView,
  type Draft,
  DraftView,
  type Edit,
  type EncodedEdit,
  type ObjectChange,
  Overlay,
} from "./draft.ts";
import type { Follower, Following } from "./followers.ts";
import { type Index, tasksBy } from "./indexes.ts";
import {
  copiesPrefixOf,
  decodeMigrationNote,
  type MigrationNote,
  migrationNoteKey,
  migrationNoteRecord,
  noMigrations,
  type SwarmMigration,
} from "./migrations.ts";
import type { Holder, TaskOwner } from "./object-records.ts";
import {
  decodeIndex,
  decodeRecord,
  indexRecord,
  type Kind,
  keyOfObject,
  type Objects,
  parseObjectKey,
  prefix,
  sealRecord,
  versionKey,
} from "./object-records.ts";
import { fullWrite, keyBytes } from "./record-sizes.ts";
import type { Sealing } from "./swarm-keys.ts";
import { Tables } from "./tables.ts";

export type { ClaimsView, Draft, ObjectChange, View } from "./draft.ts";
export type { Kind, Objects, SwarmObject } from "./object-records.ts";
export { checkVersion, madeIn, specIndexOf } from "./object-versions.ts";

const largeBatchBytes = 64 * 1024;

interface PendingWrite {
  readonly act: (draft: DraftView) => unknown;
  readonly sealing?: Sealing | undefined;
  /** Records that are no objects, for the same commit. */
  readonly copies?: readonly Change[];
  readonly done: PromiseWithResolvers<unknown>;
}

/** The hosts whose disks are gone when a swarm is recovered from its repository. */
export type LostHosts = "all" | "managers";

const restoredKey = `${prefix}/restored`;

/**
 * The manager's objects in memory. They follow the store, whoever writes to it. Own writes run one after another;
 * those that arrive during a sync go to disk together. A write that throws changes nothing.
 */
export class ObjectStore implements ClaimsView, Disposable {
  readonly changes: Hub<readonly ObjectChange[]>;
  readonly #store: Store;
  readonly #seal: Seal;
  readonly #clock: Clock;
  readonly #tables = new Tables();
  /** The results of `list`, until an object of the kind changes. */
  readonly #lists = new Map<Kind, readonly Objects[Kind][]>();
  readonly #claims = new ClaimIndex();
  readonly #quarantine: AddressQuarantine;
  readonly #queue: PendingWrite[] = [];
  #watching: Disposable | undefined;
  /** The records that are being written, by key. They need not be decoded when the store reports them. */
  #sent: ReadonlyMap<string, { readonly value: Uint8Array; readonly object: Objects[Kind] }> = new Map();
  #index = 0n;
  #migrationNote: MigrationNote = noMigrations;
  #draining = false;

  private constructor(options: StoreOptions) {
    const { log } = options;
    this.changes = new Hub(log && ((error) => log.error("a listener for swarm state changes failed", { error })));
    this.#store = options.store;
    this.#seal = options.seal;
    this.#clock = options.clock;
    this.#quarantine = new AddressQuarantine(options.clock);
  }

  /** @throws {DecodeError} if a record is damaged or encrypted with another key. */
  static async load(options: StoreOptions): Promise<ObjectStore> {
    const { store } = options;
    const objects = new ObjectStore(options);
    const meanwhile: (readonly StoreEvent[])[] = [];
    using _collecting = store.watch(`${prefix}/`, (events) => meanwhile.push(events));

    const pacer = new Pacer(fullWrite.bytes / 2);
    for (const entry of await store.list(`${prefix}/`)) {
      objects.#onEvents([{ kind: "put", entry }]);
      await pacer.spent(entry.value.length + keyBytes);
    }

    // The list may have some of these changes already. There is no pause from here on, so that none is missed.
    for (const events of meanwhile) objects.#onEvents(events);
    objects.#watching = store.watch(`${prefix}/`, (events) => objects.#onEvents(events));
    return objects;
  }

  /** Stops following the store. */
  [Symbol.dispose](): void {
    this.#watching?.[Symbol.dispose]();
  }

  /** The number of the last write, which objects have as their version. */
  get index(): bigint {
    return this.#index;
  }

  /** Deletes everything that a manager has stored. */
  static async erase(store: Store): Promise<void> {
    const entries = await store.list(`${prefix}/`);
    if (entries.length > 0) await store.commit(entries.map(({ key }) => ({ kind: "delete", key })));
  }

  /** Notes that a manager's records come from a backup. This needs no key, so it works for a locked swarm too. */
  static async markRestored(store: Store, lost?: LostHosts): Promise<void> {
    if ((await store.get(versionKey)) === undefined) return;
    if (lost === undefined && (await store.get(restoredKey)) !== undefined) return;
    await store.commit([{ kind: "put", key: restoredKey, value: new TextEncoder().encode(lost) }]);
  }

  /** Runs `act` if the records come from a backup, and it has not succeeded since. */
  async afterRestore(act: (lost: LostHosts | undefined) => Promise<void>): Promise<void> {
    const mark = await this.#store.get(restoredKey);
    if (mark === undefined) return;
    const lost = new TextDecoder().decode(mark.value);
    await act(lost === "all" || lost === "managers" ? lost : undefined);
    await this.#store.commit([{ kind: "delete", key: restoredKey }]);
  }

  /** Runs the migrations that the objects have not had, and keeps a copy of each record that they replace. */
  async migrate(migrations: readonly SwarmMigration[]): Promise<void> {
    // A later release's names are dropped, because this one may write what they have migrated.
    const known = new Set(migrations.map(({ name }) => name));
    this.#migrationNote = { index: this.#index, names: this.#migrated.filter((name) => known.has(name)) };

    for (const migration of migrations) {
      if (this.#migrated.includes(migration.name)) continue;
      const writes = migration.plan(this).map(async ({ kind, object }) => {
        const copies = await copiesOf(this.#store, [keyOfObject(kind, object.id)], copiesPrefixOf(migration));
        await this.#enqueue({ act: (draft) => draft.putAsIs(kind, object), copies });
      });
      await Promise.all(writes);
      this.#migrationNote = { index: this.#index, names: [...this.#migrated, migration.name] };
    }
  }

  /** The names of the migrations that are done. */
  get #migrated(): readonly string[] {
    return this.#migrationNote.index === this.#index ? this.#migrationNote.names : [];
  }

  get<K extends Kind>(kind: K, id: string): Objects[K] | undefined {
    return this.#tables.of(kind).get(id);
  }

  /** Returns the same array until an object of the kind changes, so callers can remember what they derive from it. */
  list<K extends Kind>(kind: K): readonly Objects[K][] {
    return this.#lists.getOrInsertComputed(kind, () => [
      ...this.#tables.of(kind).values(),
    ]) as unknown as readonly Objects[K][];
  }

  find<K extends Kind>({ kind, keysOf }: Index<K>, key: string, limit?: number): readonly Objects[K][] {
    return this.#tables.of(kind).find(keysOf, key, limit);
  }

  follow<K extends Kind, F extends Follower<Objects[K]>>(following: Following<K, F>): F {
    return this.#tables.follow(following, { get: (id) => this.get(following.kind, id), earlier: [], own: [] });
  }

  tasksOf(owner: TaskOwner, id: string): readonly Task[] {
    return this.find(tasksBy[owner], id);
  }

  holdersOf(claim: Claim): readonly Holder[] {
    return [...this.#claims.holders(claim).values()];
  }

  isClaimed(claim: Claim): boolean {
    return this.#claims.holders(claim).size > 0;
  }

  isQuarantined(address: Claim): boolean {
    return this.#quarantine.has(address);
  }

  get nowMs(): number {
    return this.#clock.wall().getTime();
  }

  /** The cluster object. There is exactly one, called `default`. */
  cluster(): Cluster {
    const [cluster] = this.list("cluster");
    if (cluster === undefined) throw new ConnectError("the cluster object is missing", Code.Internal);
    return cluster;
  }

  /**
   * Runs `act` on a draft and resolves with its result when the changes are on disk. `act` must not await.
   * @param sealing takes effect with this write, but not if `act` throws.
   */
  write<T>(act: (draft: Draft) => T, sealing?: Sealing): Promise<T> {
    return this.#enqueue({ act, sealing }) as Promise<T>;
  }

  #enqueue(write: Omit<PendingWrite, "done">): Promise<unknown> {
    const done = Promise.withResolvers<unknown>();
    this.#queue.push({ ...write, done });
    if (!this.#draining) {
      this.#draining = true;
      void this.#drain(); // never rejects: each write's promise carries its own error
    }
    return done.promise;
  }

  async #drain(): Promise<void> {
    // This waits for one tick, so that calls of one burst share the first sync.
    await Promise.resolve();
    while (this.#queue.length > 0) await this.#commit(this.#queue.splice(0));
    // This is in the same tick as the check above, so that no write is forgotten.
    this.#draining = false;
  }

  async #commit(writes: readonly PendingWrite[]): Promise<void> {
    const batch = new Overlay();
    const { edits } = batch;
    const results: { readonly done: PromiseWithResolvers<unknown>; readonly notify: () => void }[] = [];
    let index = this.#index;
    let sealing: Sealing | undefined;
    const allCopies: Change[] = [];
    for (const [at, { act, sealing: wanted, copies = [], done }] of writes.entries()) {
      if (batch.isFull) {
        this.#queue.unshift(...writes.slice(at));
        break;
      }
      const draft = this.#draft(batch, index);
      try {
        const value = act(draft);
        results.push({ done, notify: () => done.resolve(value) });
      } catch (error) {
        // A refusal such as "not found" may rest on earlier writes of the batch, which can still fail.
        if (edits.size === 0) done.reject(error);
        else results.push({ done, notify: () => done.reject(error) });
        continue;
      }
      if (draft.own.edits.size === 0) continue;
      sealing = wanted ?? sealing;
      allCopies.push(...copies);
      index += 1n;
      for (const edit of draft.own.edits.values()) batch.set(edit);
    }
    try {
      // `#hear` shows the changes before the commit resolves.
      if (edits.size > 0) await this.#store.commit([...allCopies, ...this.#recordsOf(edits, index, sealing)]);
    } catch (error) {
      for (const { done } of results) done.reject(error);
      return;
    } finally {
      this.#sent = new Map();
    }
    crashPoint("swarm.commit");
    sealing?.adopt();
    // The listeners have just read the changes, and the writers and the next batch will read them too.
    if (batch.bytes > largeBatchBytes) await nextTurn();
    for (const { notify } of results) notify();
  }

  #onEvents(events: readonly StoreEvent[]): void {
    const changes: ObjectChange[] = [];
    for (const event of events) {
      const key = keyOf(event);
      this.#quarantine.observe(key, event.kind);
      if (key === versionKey && event.kind === "put") this.#index = decodeIndex(event.entry.value);
      if (key === migrationNoteKey && event.kind === "put")
        this.#migrationNote = decodeMigrationNote(event.entry.value);
      const parsed = parseObjectKey(key);
      if (parsed === undefined) continue;
      const after = event.kind === "put" ? this.#objectIn(parsed.kind, key, event.entry.value) : undefined;
      changes.push(this.#apply({ ...parsed, after }));
    }
    if (changes.length > 0) this.changes.emit(changes);
  }

  #objectIn(kind: Kind, key: string, value: Uint8Array): Objects[Kind] {
    const sent = this.#sent.get(key);
    if (sent !== undefined && (sent.value === value || Buffer.from(sent.value).equals(value))) return sent.object;
    return decodeRecord(kind, key, value, this.#seal);
  }

  #recordsOf(edits: ReadonlyMap<string, EncodedEdit>, index: bigint, sealing: Sealing | undefined): readonly Change[] {
    const seal = sealing?.seal ?? this.#seal;
    const sent = new Map<string, { readonly value: Uint8Array; readonly object: Objects[Kind] }>();
    const records = [...edits.values()].map(({ kind, id, after, body }): Change => {
      const key = keyOfObject(kind, id);
      if (after === undefined) return { kind: "delete", key };
      const value = sealRecord(key, body, seal);
      sent.set(key, { value, object: after });
      return { kind: "put", key, value };
    });
    this.#sent = sent;
    const released = [...edits.values()].flatMap(({ kind, id, after }) => releasedBy(kind, this.get(kind, id), after));
    const names = this.#migrated;
    const note = names.length === 0 ? [] : [migrationNoteRecord({ index, names })];
    const quarantined = this.#quarantine.changesFor(released);
    return [...records, ...quarantined, ...(sealing?.changes ?? []), ...note, indexRecord(index)];
  }

  #apply(edit: Edit): ObjectChange {
    const before = this.get(edit.kind, edit.id);
    this.#lists.delete(edit.kind);
    this.#tables.set(edit.kind, edit.id, edit.after);
    this.#claims.put(edit.kind, before, edit.after);
    return { ...edit, before } as ObjectChange;
  }

  /** Runs a write on the committed objects, and discards its changes. */
  preview<T>(act: (draft: Draft) => T): T {
    return act(this.#draft(new Overlay(), this.#index));
  }

  #draft(batch: Overlay, lastIndex: bigint): DraftView {
    const committed = { tables: this.#tables, claims: this.#claims, quarantine: this.#quarantine };
    return new DraftView(committed, batch, { index: lastIndex + 1n, now: this.#clock.wall() });
  }
}

export interface StoreOptions {
  /** Gets the errors of the listeners to `changes`. Without it they are thrown. */
  readonly log?: Log | undefined;
  readonly store: Store;
  readonly seal: Seal;
  readonly clock: Clock;
}
