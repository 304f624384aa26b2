import { dbTiming, eventOf, isVisible, type NetworkDb, type RemoteNode, type Turn } from "./model.ts";
import { type Entry, entryId } from "./tables.ts";

// The ends of other nodes' entries, and how watchers learn of them.

/** Forgets a node's attachments and entries. */
export function dropState(turn: Turn, node: RemoteNode): void {
  const { db } = turn;
  for (const entry of db.tables.by(node.name)) {
    db.tables.delete(entry);
    reportGone(turn, entry);
  }
  node.networks.clear();
}

/** Notifies watchers that an entry is gone for good. This includes one that they know as lost, and may still use. */
export function reportGone({ out }: Turn, entry: Entry): void {
  if (entry.deletedUntil === undefined) out.push({ kind: "change", event: eventOf(entry, "delete") });
}

/** Ends a node's entries, but reports that only if the node does not send them again soon under its new name. */
export function lingerEntriesOf({ db, now }: Turn, node: RemoteNode): void {
  for (const entry of db.tables.by(node.name)) {
    if (entry.deletedUntil !== undefined) continue;
    db.tables.delete(entry);
    const lingers = { event: eventOf(entry, "delete"), until: now + dbTiming.replacementMs };
    db.lingering.set(entryId(entry), lingers);
  }
}

/** Reports deletions that have waited long enough, or all of one network. */
export function endLingering({ db, now, out }: Turn, networkId?: string): void {
  for (const [key, { event, until }] of db.lingering) {
    if (networkId === undefined ? until > now : event.networkId !== networkId) continue;
    db.lingering.delete(key);
    out.push({ kind: "change", event });
  }
}

export function visibleEntriesOf(db: NetworkDb, node: RemoteNode): Entry[] {
  return db.tables.by(node.name).filter((entry) => isVisible(db, entry));
}
