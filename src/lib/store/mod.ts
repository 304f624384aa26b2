/**
 * Storage for the desired state: ordered keys, compare-and-swap, watches, encrypted values. Each module defines its own
 * records and prefixes.
 */

export { Collection, envelopeSchema, type RecordCodec } from "./collection.ts";
export { copySqliteStore } from "./copy.ts";
export { MemoryStore } from "./fake.ts";
export { engineId, sealKey } from "./identity-files.ts";
export { IndexedTable, type KeysOf } from "./indexed-table.ts";
export { KeyRing } from "./key-ring.ts";
export { meteredStore } from "./metered.ts";
export { copiesOf, migrateStore, type StoreMigration } from "./migrations.ts";
export { aesSeal, type Seal } from "./seal.ts";
export { type DiskStore, openSqliteStore } from "./sqlite.ts";
export { type Change, type Entry, keyOf, type Store, type StoreEvent } from "./store.ts";
export { StoredTable, type StoredTableDeps, type TableUpdate } from "./stored-table.ts";
