// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { create, toBinary } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError } from "@connectrpc/connect";
import { Hub } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { crashPoint } from "../../base/crash-point.ts";
import type { Log } from "../../base/log.ts";
import { type Change, keyOf, type Seal, type Store, type StoreEvent } from "../../store/mod.ts";
import { type Cluster, type Meta, MetaSchema, type Task } from "../../wire/gen/swarm_objects_pb.ts";
import { VersionSchema } from "../../wire/gen/swarm_types_pb.ts";
import { AddressQuarantine } from "./address-quarantine.ts";
import { type Claim, claimsOf, releasedBy } from "./claims.ts";
import { ClaimIndex, ownersOf, TaskIndex } from "./indexes.ts";
import type { Holder, TaskOwner } from "./object-records.ts";
import {
  decodeIndex,
  decodeRecord,
  encodeRecord,
  indexRecord,
  type Kind,
  keyOfObject,
  kindNames,
  type Objects,
  parseObjectKey,
  prefix,
  schemas,
  versionKey,
} from "./object-records.ts";
import type { Sealing } from "./swarm-keys.ts";

export type { Kind, Objects, SwarmObject } from "./object-records.ts";

/** The last committed state, for readers. */
export interface View {
  get<K extends Kind>(kind: K, id: string): Objects[K] | undefined;
  list<K extends Kind>(kind: K): readonly Objects[K][];
  /** The tasks of an owner. The cost only depends on how many there are. */
  tasksOf(owner: TaskOwner, id: string): readonly Task[];
}

/** A view that also knows who holds which claim. */
export interface ClaimsView extends View {
  /** The holders of an address, port or network. The cost only depends on how many there are. */
  holdersOf(claim: Claim): readonly Holder[];
  /** Whether anybody holds the claim. Stops at the first holder. */
  isHeld(claim: Claim): boolean;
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
  /**
   * Whether the write is full. Further changes then belong into another one, because a store accepts only so much at
   * once.
   */
  readonly isFull: boolean;
  /** Sets `meta`. The version index grows with every write. */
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

type Table = Map<string, Objects[Kind]>;
type Tables = Readonly<Record<Kind, Table>>;
interface Edit {
  readonly kind: Kind;
  readonly id: string;
  readonly after: Objects[Kind] | undefined;
}

interface PendingWrite {
  readonly act: (draft: Draft) => unknown;
  readonly sealing: Sealing | undefined;
  readonly done: PromiseWithResolvers<unknown>;
}

/** A write with this much data is full, and the next one begins another commit. */
const fullBatchBytes = 1 << 20;
/** About how many bytes a record has besides its spec. A task also has its networks, for example. */
const usualBytes = 2048;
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
  readonly #tables: Tables;
  readonly #tasks = new TaskIndex();
  readonly #claims = new ClaimIndex();
  readonly #quarantine: AddressQuarantine;
  readonly #queue: PendingWrite[] = [];
  readonly #watching: Disposable;
  /** The records that are being written, by key. They need not be decoded when the store reports them. */
  #sent: ReadonlyMap<string, { readonly value: Uint8Array; readonly object: Objects[Kind] }> = new Map();
  #index: bigint;
  #draining = false;

  private constructor(options: StoreOptions, tables: Tables, index: bigint) {
    const { log } = options;
    this.changes = new Hub(log && ((error) => log.error("a listener has failed on a change of the swarm", { error })));
    this.#store = options.store;
    this.#seal = options.seal;
    this.#clock = options.clock;
    this.#tables = tables;
    this.#index = index;
    for (const task of this.list("task")) this.#tasks.put(undefined, task);
    for (const kind of kindNames) {
      for (const object of this.list(kind)) this.#claims.put(kind, undefined, object);
    }
    this.#quarantine = new AddressQuarantine(options.clock);
    this.#watching = options.store.watch(`${prefix}/`, (events) => this.#onEvents(events));
  }

  /** @throws {DecodeError} if a record is damaged or encrypted with another key. */
  static async load(options: StoreOptions): Promise<ObjectStore> {
    let isOld = false;
    using _watching = options.store.watch(`${prefix}/`, () => {
      isOld = true;
    });
    for (;;) {
      isOld = false;
      const entries = await options.store.list(`${prefix}/`);
      const tables = Object.fromEntries(kindNames.map((kind) => [kind, new Map()])) as unknown as Tables;
      let index = 0n;
      for (const { key, value } of entries) {
        if (key === versionKey) index = decodeIndex(value);
        const parsed = parseObjectKey(key);
        if (parsed !== undefined)
          tables[parsed.kind].set(parsed.id, decodeRecord(parsed.kind, key, value, options.seal));
      }
      // There is no pause here, so that the new store receives every later change.
      if (isOld) continue;
      const objects = new ObjectStore(options, tables, index);
      for (const { key } of entries) objects.#quarantine.observe(key, "put");
      return objects;
    }
  }

  /** Stops following the store. */
  [Symbol.dispose](): void {
    this.#watching[Symbol.dispose]();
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
  static async markRestored(store: Store): Promise<void> {
    if ((await store.get(versionKey)) === undefined) return;
    await store.commit([{ kind: "put", key: restoredKey, value: new Uint8Array() }]);
  }

  /** Runs `act` if the records come from a backup, and it has not succeeded since. */
  async afterRestore(act: () => Promise<void>): Promise<void> {
    if ((await this.#store.get(restoredKey)) === undefined) return;
    await act();
    await this.#store.commit([{ kind: "delete", key: restoredKey }]);
  }

  get<K extends Kind>(kind: K, id: string): Objects[K] | undefined {
    return this.#tables[kind].get(id) as Objects[K] | undefined;
  }

  list<K extends Kind>(kind: K): readonly Objects[K][] {
    return [...this.#tables[kind].values()] as unknown as readonly Objects[K][];
  }

  tasksOf(owner: TaskOwner, id: string): readonly Task[] {
    return [...this.#tasks.ids(owner, id)].map((taskId) => this.#tables.task.get(taskId) as Task);
  }

  holdersOf(claim: Claim): readonly Holder[] {
    return [...this.#claims.holders(claim).values()];
  }

  isHeld(claim: Claim): boolean {
    return this.#claims.holders(claim).size > 0;
  }

  isQuarantined(address: Claim): boolean {
    return this.#quarantine.has(address);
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
    const done = Promise.withResolvers<unknown>();
    this.#queue.push({ act, sealing, done });
    if (!this.#draining) {
      this.#draining = true;
      void this.#drain(); // never rejects: each write's promise carries its own error
    }
    return done.promise as Promise<T>;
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
    for (const [at, { act, sealing: wanted, done }] of writes.entries()) {
      if (batch.bytes >= fullBatchBytes) {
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
      index += 1n;
      for (const edit of draft.own.edits.values()) batch.set(edit);
    }
    try {
      // `#hear` shows the changes before the commit resolves.
      if (edits.size > 0) await this.#store.commit(this.#recordsOf(edits, index, sealing));
    } catch (error) {
      for (const { done } of results) done.reject(error);
      return;
    } finally {
      this.#sent = new Map();
    }
    crashPoint("swarm.commit");
    sealing?.adopt();
    for (const { notify } of results) notify();
  }

  #onEvents(events: readonly StoreEvent[]): void {
    const changes: ObjectChange[] = [];
    for (const event of events) {
      const key = keyOf(event);
      this.#quarantine.observe(key, event.kind);
      if (key === versionKey && event.kind === "put") this.#index = decodeIndex(event.entry.value);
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

  #recordsOf(edits: ReadonlyMap<string, Edit>, index: bigint, sealing: Sealing | undefined): readonly Change[] {
    const seal = sealing?.seal ?? this.#seal;
    const sent = new Map<string, { readonly value: Uint8Array; readonly object: Objects[Kind] }>();
    const records = [...edits.values()].map(({ kind, id, after }): Change => {
      const key = keyOfObject(kind, id);
      if (after === undefined) return { kind: "delete", key };
      const value = encodeRecord(kind, key, after, seal);
      sent.set(key, { value, object: after });
      return { kind: "put", key, value };
    });
    this.#sent = sent;
    const released = [...edits.values()].flatMap(({ kind, id, after }) => releasedBy(kind, this.get(kind, id), after));
    return [...records, ...this.#quarantine.changesFor(released), ...(sealing?.changes ?? []), indexRecord(index)];
  }

  #apply(edit: Edit): ObjectChange {
    const table = this.#tables[edit.kind];
    const before = table.get(edit.id);
    if (edit.after === undefined) table.delete(edit.id);
    else table.set(edit.id, edit.after);
    if (edit.kind === "task") this.#tasks.put(before as Task | undefined, edit.after as Task | undefined);
    this.#claims.put(edit.kind, before, edit.after);
    return { ...edit, before } as ObjectChange;
  }

  /** Runs a write on the committed objects, and discards its changes. */
  preview<T>(act: (draft: Draft) => T): T {
    return act(this.#draft(new Overlay(), this.#index));
  }

  #draft(batch: Overlay, lastIndex: bigint): DraftView {
    const committed = { tables: this.#tables, tasks: this.#tasks, claims: this.#claims, quarantine: this.#quarantine };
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

/**
 * The uncommitted changes, and their entries for the indexes. Entries that were removed are noticed when the object is
 * read.
 */
class Overlay {
  readonly edits = new Map<string, Edit>();
  readonly tasks = new TaskIndex();
  readonly claims = new ClaimIndex();
  /** About how many bytes the store gets. */
  bytes = 0;

  set(edit: Edit): void {
    const key = `${edit.kind}/${edit.id}`;
    this.bytes += bytesOf(edit) - bytesOf(this.edits.get(key));
    this.edits.set(key, edit);
    if (edit.kind === "task") this.tasks.put(undefined, edit.after as Task | undefined);
    this.claims.put(edit.kind, undefined, edit.after);
  }
}

interface Committed {
  readonly tables: Tables;
  readonly tasks: TaskIndex;
  readonly claims: ClaimIndex;
  readonly quarantine: AddressQuarantine;
}

class DraftView implements Draft {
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

  get isFull(): boolean {
    return this.own.bytes >= fullBatchBytes;
  }

  get<K extends Kind>(kind: K, id: string): Objects[K] | undefined {
    const edit = this.own.edits.get(`${kind}/${id}`);
    return edit === undefined ? this.#before(kind, id) : (edit.after as Objects[K] | undefined);
  }

  list<K extends Kind>(kind: K): readonly Objects[K][] {
    const table = new Map(this.#committed.tables[kind]);
    for (const { edits } of [this.#earlier, this.own]) {
      for (const edit of edits.values()) {
        if (edit.kind !== kind) continue;
        if (edit.after === undefined) table.delete(edit.id);
        else table.set(edit.id, edit.after);
      }
    }
    return [...table.values()] as unknown as readonly Objects[K][];
  }

  tasksOf(owner: TaskOwner, id: string): readonly Task[] {
    const ids = new Set(this.#committed.tasks.ids(owner, id));
    for (const { tasks } of [this.#earlier, this.own]) for (const taskId of tasks.ids(owner, id)) ids.add(taskId);
    return [...ids].flatMap((taskId) => {
      const task = this.get("task", taskId);
      return task !== undefined && ownersOf(task, owner).includes(id) ? [task] : [];
    });
  }

  holdersOf(claim: Claim): readonly Holder[] {
    const candidates = new Map(this.#committed.claims.holders(claim));
    for (const { claims } of [this.#earlier, this.own]) {
      for (const [key, holder] of claims.holders(claim)) candidates.set(key, holder);
    }
    return [...candidates.values()].filter((holder) => this.#holds(holder, claim));
  }

  isHeld(claim: Claim): boolean {
    for (const { claims } of [this.#committed, this.#earlier, this.own]) {
      for (const holder of claims.holders(claim).values()) if (this.#holds(holder, claim)) return true;
    }
    return false;
  }

  isQuarantined(address: Claim): boolean {
    const { claims, quarantine } = this.#committed;
    // A free address that has a committed holder was released by this write, or by an earlier one of its batch.
    return quarantine.has(address) || claims.holders(address).size > 0;
  }

  edited(): readonly ObjectChange[] {
    return [...this.own.edits.values()].map(
      (edit) => ({ ...edit, before: this.#before(edit.kind, edit.id) }) as ObjectChange,
    );
  }

  put<K extends Kind>(kind: K, object: Objects[K]): void {
    const found = this.get(kind, object.id);
    // Objects are never changed in place, so an equal reference means an unchanged spec.
    const isSpecKept = found !== undefined && found.spec === object.spec;
    const after = { ...object, meta: this.#meta(found?.meta, isSpecKept) };
    this.own.set({ kind, id: object.id, after });
  }

  delete(kind: Kind, id: string): void {
    this.own.set({ kind, id, after: undefined });
  }

  #holds({ kind, id }: Holder, claim: Claim): boolean {
    const object = this.get(kind, id);
    return object !== undefined && claimsOf(kind, object).includes(claim);
  }

  /** The object before this write. */
  #before<K extends Kind>(kind: K, id: string): Objects[K] | undefined {
    const edit = this.#earlier.edits.get(`${kind}/${id}`);
    return (edit === undefined ? this.#committed.tables[kind].get(id) : edit.after) as Objects[K] | undefined;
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

/**
 * Docker's optimistic concurrency (13.3): fails if somebody has changed the spec since the client read the object.
 * Changes by the swarm itself, such as a node's state or an update's end, do not count, although they create new
 * versions.
 */
export function checkVersion({ meta }: { readonly meta?: Meta | undefined }, version: bigint): void {
  const latest = meta?.version?.index;
  if (meta !== undefined && latest !== undefined && specIndexOf(meta) <= version && version <= latest) return;
  throw new ConnectError("update out of sequence", Code.Unknown);
}

/** The number of the write that set the object's spec. It grows even if the clock is set back. */
export function specIndexOf({ version, weftSpecIndex }: Meta): bigint {
  return weftSpecIndex === 0n ? (version?.index ?? 0n) : weftSpecIndex;
}

/**
 * The number of the write that made the task or its service's spec. Times cannot tell the order, because clocks are set
 * back.
 */
export function madeIn({ meta }: Pick<Task, "meta">): bigint {
  return meta === undefined ? 0n : specIndexOf(meta);
}

/** The sizes of specs. The tasks of a service share theirs. */
const specBytes = new WeakMap<object, number>();

function bytesOf(edit: Edit | undefined): number {
  if (edit === undefined) return 0;
  const spec = edit.after?.spec;
  if (spec === undefined) return usualBytes;
  const bytes = specBytes.get(spec) ?? toBinary(schemas[edit.kind], create(schemas[edit.kind], { spec })).length;
  specBytes.set(spec, bytes);
  return usualBytes + bytes;
}
