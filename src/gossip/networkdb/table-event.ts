import { compound } from "./announce.ts";
import type { TableMessage } from "./codec.ts";
import { isRelayed } from "./delivery.ts";
import {
  type DbOutput,
  dbTiming,
  eventOf,
  isAttached,
  isVisible,
  ownNetwork,
  type Source,
  type Turn,
} from "./model.ts";
import { isRefused } from "./ownership-conflicts.ts";
import { refuteEntry } from "./refute.ts";
import { requestSync } from "./sync.ts";
import { type Entry, entryId } from "./tables.ts";
import { witness } from "./witness.ts";

/** With this many waiting messages, entries from bulk syncs are not relayed. */
const relayQueueLimit = 500;
const minResidualMs = 300_000;

/** Handles a received entry. The rules are in the order of reference 4.8. */
export function tableEvent(turn: Turn, event: TableMessage, bytes: Uint8Array, source: Source): void {
  const { db, now } = turn;
  const network = ownNetwork(db, event.networkId);
  if (!witness(turn, db.tableClock, event.time) || network === undefined) return;
  const known = db.tables.get(event.networkId, event.table, event.key);
  const isOurs = known?.owner === db.config.name && known.deletedUntil === undefined;
  if (event.node === db.config.name || isOurs) {
    refuteEntry(turn, network, event, known);
    return;
  }
  const owner = db.nodes.get(event.node);
  if (owner === undefined) return;
  if (!isAttached(owner, event.networkId)) {
    if (event.change !== "delete") network.syncedBeforeJoin.delete(owner);
    return;
  }
  if (known !== undefined && known.time >= event.time) return;
  const former = known === undefined || known.owner === event.node ? undefined : db.nodes.get(known.owner);
  if (former !== undefined && known !== undefined && isVisible(db, known)) {
    if (isRefused(turn, former, owner.name, () => requestSync(turn, former, [event.networkId]))) return;
  }

  const residualMs = event.residualSeconds > 0 ? event.residualSeconds * 1000 : dbTiming.tombstoneMs;
  const isDelete = event.change === "delete";
  const entry: Entry = {
    networkId: event.networkId,
    table: event.table,
    key: event.key,
    owner: event.node,
    time: event.time,
    // The value is a view of what was received, and would keep a whole bulk sync in memory.
    value: new Uint8Array(event.value),
    deletedUntil: isDelete ? now + Math.min(residualMs, dbTiming.tombstoneMs) : undefined,
  };
  if (!db.tables.hasCapacityFor(entry)) return;
  const wasVisible = known !== undefined && isVisible(db, known);
  db.tables.set(entry);
  const id = entryId(entry);
  const ended = turn.ended.get(id);
  if (!isDelete) {
    // An entry that ends and begins in one step has changed. Local listeners need not see it gone.
    if (ended?.report !== undefined) turn.out.splice(turn.out.indexOf(ended.report), 1);
    turn.ended.delete(id);
    turn.out.push({ kind: "change", event: eventOf(entry, "put") });
  } else {
    const report: DbOutput | undefined =
      known !== undefined && wasVisible
        ? { kind: "change", event: eventOf({ ...known, owner: event.node }, "delete") }
        : undefined;
    if (report !== undefined) turn.out.push(report);
    turn.ended.set(id, { bytes, report });
  }

  if (!isRelayed(db, source)) return;
  const isBulkSync = source === "sync";
  const isInSync = network.awaiting === undefined;
  const isUnknownDelete = isDelete && known === undefined;
  if (!isInSync || (isUnknownDelete && !(isBulkSync && residualMs > minResidualMs))) return;
  if (isBulkSync && network.relayed.length > relayQueueLimit) return;
  network.own.remove(`${event.table}/${event.key}`);
  const payload = isDelete || ended === undefined ? bytes : compound(ended.bytes, bytes);
  network.relayed.add(`${event.table}/${event.key}`, payload);
}
