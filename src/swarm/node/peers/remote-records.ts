import type { TableEvent, Verification } from "../../../core/gossip/mod.ts";
import { Hub } from "../../../lib/base/async.ts";
import { enterGroup, leaveGroup } from "../../../lib/base/groups.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import type { AbsentHostState } from "./absent-host.ts";

/** Another node's entry in a gossip table. */
export interface RemoteRecord {
  readonly table: string;
  readonly networkId: string;
  readonly key: string;
  readonly value: Uint8Array;
  /** The owner's name in gossip, which is new at each start. */
  readonly owner: string;
  /** The owner's advertised address. */
  readonly host: IpAddress | undefined;
  /** Set if the endpoint has probably ended, so that its address may be another's. */
  readonly isDoubted?: true;
}

/** The new state of a visible record. Without `record` it is gone. */
export interface RecordChange extends Pick<RemoteRecord, "table" | "networkId" | "key"> {
  readonly record?: RemoteRecord | undefined;
}

/** The parts of a record's value that retention needs. */
export interface RecordFacts {
  /** The endpoint's address. */
  readonly address: IpAddress;
  /** Whether it leads new connections to the endpoint. The others only keep the endpoint reachable. */
  readonly isName: boolean;
  /** Whether the endpoint outlives its daemon. The tasks of dockerd do not. */
  readonly outlivesDaemon: boolean;
}

export type RecordListener = (key: string, record: RemoteRecord | undefined) => void;

interface Retained extends RecordFacts {
  readonly record: RemoteRecord;
  readonly host: IpAddress;
  /**
   * Watchers see a name only while this is `answering`. An `outdated` one never comes back. `doubted` is final: the
   * endpoint has probably ended, but its daemon cannot say so.
   */
  state: AbsentHostState | "doubted";
}

interface Table {
  /** Records that the running gossip has. */
  readonly live: Map<string, RemoteRecord>;
  readonly retained: Map<string, Retained>;
  readonly retainedByAddress: Map<IpAddress, Retained>;
  readonly changes: Hub<readonly [string, RemoteRecord | undefined]>;
}

/**
 * Other nodes' records as watchers see them. Pure. A record is retained when gossip no longer has it although its owner
 * has not withdrawn it: because the owner's daemon is away, or because ours has restarted. It then stays until it is
 * repeated, its host says that it has ended, another endpoint has its address, or `release` is called.
 */
export class RemoteRecords {
  /** Emits each change of what `visible` returns, before watchers get it. */
  readonly changed = new Hub<RecordChange>();
  /** Emits a host when a record of it is retained, and when it loses its last retained one. */
  readonly absences = new Hub<{ readonly host: IpAddress; readonly isAbsent: boolean }>();
  /** Emits records that are gone for good although their owner has not withdrawn them. */
  readonly abandoned = new Hub<RemoteRecord>();
  /** Emits records that their owner has withdrawn. */
  readonly withdrawn = new Hub<RemoteRecord>();
  readonly #factsOf: (record: RemoteRecord) => RecordFacts | undefined;
  /** By network, then by table. */
  readonly #networks = new Map<string, Map<string, Table>>();
  readonly #retainedByHost = new Map<IpAddress, Set<Retained>>();

  /** @param factsOf returns undefined for an invalid record. */
  constructor(factsOf: (record: RemoteRecord) => RecordFacts | undefined) {
    this.#factsOf = factsOf;
  }

  /** Reports the visible records of a table, and every change. */
  watch(table: string, networkId: string, listener: RecordListener): Disposable {
    const found = this.#table({ table, networkId });
    for (const record of visibleIn(found)) listener(record.key, record);
    return found.changes.listen(([key, record]) => listener(key, record));
  }

  visible(): readonly RemoteRecord[] {
    return this.#tables().flatMap(visibleIn);
  }

  /** The hosts with retained records, in one network or in any. */
  absentHosts(networkId?: string): readonly IpAddress[] {
    if (networkId === undefined) return [...this.#retainedByHost.keys()];
    const tables = this.#networks.get(networkId)?.values() ?? [].values();
    return [...new Set(tables.flatMap(({ retained }) => retained.values().map(({ host }) => host)))];
  }

  /** The retained records about which it is worth asking their host. */
  unverified(host: IpAddress): readonly RemoteRecord[] {
    const retained = [...(this.#retainedByHost.get(host) ?? [])];
    return retained.flatMap(({ record, state }) => (state === "doubted" ? [] : [record]));
  }

  /** Takes an event from gossip. */
  apply({ kind, isLost, ...entry }: TableEvent, host: IpAddress | undefined): void {
    const table = this.#table(entry);
    const { key } = entry;
    const [live, retained] = [table.live.get(key), table.retained.get(key)];
    if (kind === "put") {
      const record = { ...entry, host };
      if (retained !== undefined) this.#unretain(retained);
      const address = table.retained.size > 0 ? this.#factsOf(record)?.address : undefined;
      const displaced = address && table.retainedByAddress.get(address);
      if (displaced) this.#drop(displaced);
      table.live.set(key, record);
      this.#emit(record, record);
    } else if (live === undefined) {
      if (retained !== undefined && isLost !== true) this.#drop(retained);
    } else if (isLost === true) {
      const lost = this.#retain(live);
      if (lost?.outlivesDaemon === false) this.#setState(lost, "doubted");
    } else {
      table.live.delete(key);
      this.#emit(live, undefined);
      this.withdrawn.emit(live);
    }
  }

  /** Takes records of the previous process. Must be called before anybody watches. */
  inherit(records: readonly RemoteRecord[]): void {
    for (const record of records) this.#retain(record);
  }

  /** Called when the gossip that reported the live records has ended. */
  retainAll(): void {
    for (const { live } of this.#tables()) for (const record of [...live.values()]) this.#retain(record);
  }

  /** Takes a host's response about its records. */
  verified(verification: Verification): void {
    const { address } = verification;
    if (verification.kind === "repeated") {
      for (const one of this.#retainedByHost.get(address) ?? []) {
        if (verification.networkIds.includes(one.record.networkId)) this.#setState(one, "doubted");
      }
      return;
    }
    for (const { networkId, table, key } of verification.entries) {
      const one = this.#networks.get(networkId)?.get(table)?.retained.get(key);
      if (one?.host === address) this.#drop(one);
    }
  }

  /** Hides a host's retained names from watchers, or shows them again. */
  setHostState(host: IpAddress, state: AbsentHostState): void {
    for (const one of this.#retainedByHost.get(host) ?? []) this.#setState(one, state);
  }

  /** Drops a host's retained records. */
  release(host: IpAddress): void {
    for (const one of [...(this.#retainedByHost.get(host) ?? [])]) this.#drop(one);
  }

  /** Forgets a network without informing watchers. */
  forget(networkId: string): void {
    const tables = [...(this.#networks.get(networkId)?.values() ?? [])];
    const visible = tables.flatMap(visibleIn);
    for (const { retained } of tables) for (const one of [...retained.values()]) this.#unretain(one);
    this.#networks.delete(networkId);
    for (const { table, key } of visible) this.changed.emit({ table, networkId, key });
  }

  /** Forgets inherited networks that this process does not have. */
  forgetUnwatched(): void {
    for (const [networkId, tables] of this.#networks) {
      if (tables.values().every(({ changes }) => changes.size === 0)) this.forget(networkId);
    }
  }

  #retain(record: RemoteRecord): Retained | undefined {
    const table = this.#table(record);
    const { key, host } = record;
    const facts = this.#factsOf(record);
    table.live.delete(key);
    if (facts === undefined || host === undefined) {
      this.#emit(record, undefined);
      this.abandoned.emit(record);
      return undefined;
    }
    const retained: Retained = { ...facts, record, host, state: "answering" };
    table.retained.set(key, retained);
    table.retainedByAddress.set(facts.address, retained);
    enterGroup(this.#retainedByHost, host, retained);
    this.absences.emit({ host, isAbsent: true });
    return retained;
  }

  #unretain(one: Retained): void {
    const { record, host, address } = one;
    const table = this.#table(record);
    table.retained.delete(record.key);
    if (table.retainedByAddress.get(address) === one) table.retainedByAddress.delete(address);
    leaveGroup(this.#retainedByHost, host, one);
    if (!this.#retainedByHost.has(host)) this.absences.emit({ host, isAbsent: false });
  }

  #setState(one: Retained, state: Retained["state"]): void {
    if (one.state === "doubted" || (one.state === "outdated" && state !== "doubted")) return;
    const before = viewOf(one);
    one.state = state;
    const after = viewOf(one);
    if (after !== before) this.#emit(one.record, after);
  }

  #drop(one: Retained): void {
    this.#unretain(one);
    if (viewOf(one) !== undefined) this.#emit(one.record, undefined);
    this.abandoned.emit(one.record);
  }

  #emit({ table, networkId, key }: Omit<RecordChange, "record">, record: RemoteRecord | undefined): void {
    this.changed.emit({ table, networkId, key, record });
    this.#table({ table, networkId }).changes.emit([key, record]);
  }

  #tables(): readonly Table[] {
    return [...this.#networks.values()].flatMap((tables) => [...tables.values()]);
  }

  #table({ table, networkId }: Pick<RemoteRecord, "table" | "networkId">): Table {
    const tables = this.#networks.getOrInsertComputed(networkId, () => new Map<string, Table>());
    return tables.getOrInsertComputed(table, () => ({
      live: new Map(),
      retained: new Map(),
      retainedByAddress: new Map(),
      changes: new Hub(),
    }));
  }
}

/** A retained record as watchers see it; undefined if it is hidden. */
function viewOf({ record, isName, state }: Retained): RemoteRecord | undefined {
  if (isName) return state === "answering" ? record : undefined;
  return state === "doubted" ? { ...record, isDoubted: true } : record;
}

function visibleIn({ live, retained }: Table): readonly RemoteRecord[] {
  return [...live.values(), ...retained.values().flatMap((one) => [viewOf(one)].filter((view) => view !== undefined))];
}
