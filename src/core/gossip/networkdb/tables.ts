import { crc32 } from "node:zlib";
import type { Instant } from "../../../lib/base/clock.ts";
import { limits } from "../limits.ts";

/** An entry of a table in a network; with `deletedUntil` a tombstone. */
export interface Entry {
  readonly networkId: string;
  readonly table: string;
  readonly key: string;
  readonly owner: string;
  readonly time: bigint;
  /** The value. A tombstone keeps the last one. */
  readonly value: Uint8Array;
  /** When a tombstone can be forgotten; `undefined` for a live entry. */
  readonly deletedUntil: Instant | undefined;
}

/** The memory that an entry takes beside its value. */
const overheadBytes = 512;

/** The entries of one node. */
interface Owned {
  bytes: number;
  /** The entries by network, with the sum of their hashes. */
  readonly networks: Map<string, { readonly entries: Set<Entry>; hash: number }>;
}

/** The entries of all networks. This class only stores them. */
export class Tables {
  readonly #networks = new Map<string, Map<string, Entry>>();
  readonly #owners = new Map<string, Owned>();
  readonly #tombstones = new Set<Entry>();
  #allBytes = 0;

  /** Whether there is space for one more entry of this owner. Entries that are already known may change. */
  hasCapacityFor(entry: Entry): boolean {
    const known = this.get(entry.networkId, entry.table, entry.key);
    if (known !== undefined && sizeOf(known) >= sizeOf(entry)) return true;
    const bytes = sizeOf(entry);
    const ownedBytes = this.#owners.get(entry.owner)?.bytes ?? 0;
    return ownedBytes + bytes <= limits.nodeBytes && this.#allBytes + bytes <= limits.allBytes;
  }

  get(networkId: string, table: string, key: string): Entry | undefined {
    return this.#networks.get(networkId)?.get(path(table, key));
  }

  set(entry: Entry): void {
    const entries = this.#networks.getOrInsertComputed(entry.networkId, () => new Map());
    const at = path(entry.table, entry.key);
    this.#unindex(entries.get(at));
    this.#index(entry);
    entries.set(at, entry);
  }

  delete(entry: Entry): void {
    const entries = this.#networks.get(entry.networkId);
    const at = path(entry.table, entry.key);
    this.#unindex(entries?.get(at));
    entries?.delete(at);
    if (entries?.size === 0) this.#networks.delete(entry.networkId);
  }

  /** The entries of a network. Like the lists below it is a copy, so that changes during iteration are safe. */
  of(networkId: string): Entry[] {
    return [...(this.#networks.get(networkId)?.values() ?? [])];
  }

  /** The entries of an owner in one network, or in all. */
  by(owner: string, networkId?: string): Entry[] {
    const networks = this.#owners.get(owner)?.networks;
    if (networkId !== undefined) return [...(networks?.get(networkId)?.entries ?? [])];
    return [...(networks?.values() ?? [])].flatMap(({ entries }) => [...entries]);
  }

  tombstones(): Entry[] {
    return [...this.#tombstones];
  }

  /** A 32-bit hash of an owner's name and its entries in a network, tombstones included (docs/protocols/gossip.md). */
  hashOf(owner: string, networkId: string): number {
    return (crc32(owner) + (this.#owners.get(owner)?.networks.get(networkId)?.hash ?? 0)) >>> 0;
  }

  #index(entry: Entry): void {
    const owned: Owned = this.#owners.get(entry.owner) ?? { bytes: 0, networks: new Map() };
    const network = owned.networks.get(entry.networkId) ?? { entries: new Set(), hash: 0 };
    this.#owners.set(entry.owner, owned);
    owned.networks.set(entry.networkId, network);
    network.entries.add(entry);
    network.hash = (network.hash + hashOfEntry(entry)) >>> 0;
    owned.bytes += sizeOf(entry);
    this.#allBytes += sizeOf(entry);
    if (entry.deletedUntil !== undefined) this.#tombstones.add(entry);
  }

  #unindex(entry: Entry | undefined): void {
    if (entry === undefined) return;
    const owned = this.#owners.get(entry.owner);
    const network = owned?.networks.get(entry.networkId);
    if (owned === undefined || network === undefined) return;
    network.entries.delete(entry);
    network.hash = (network.hash - hashOfEntry(entry)) >>> 0;
    owned.bytes -= sizeOf(entry);
    this.#allBytes -= sizeOf(entry);
    this.#tombstones.delete(entry);
    if (network.entries.size === 0) owned.networks.delete(entry.networkId);
    if (owned.networks.size === 0) this.#owners.delete(entry.owner);
  }
}

/** The value is left out, because an owner gives each change a new time. */
function hashOfEntry({ table, key, time }: Entry): number {
  return crc32(`${table}/${key}/${time}`);
}

function sizeOf({ value }: Entry): number {
  return value.length + overheadBytes;
}

/** The key of an entry. It is unambiguous, because ids never contain a slash (reference: network-data-plane 4.11). */
function path(table: string, key: string): string {
  return `${table}/${key}`;
}

/** Names an entry among those of all networks. */
export function entryId({ networkId, table, key }: Pick<Entry, "networkId" | "table" | "key">): string {
  return `${networkId}/${table}/${key}`;
}
