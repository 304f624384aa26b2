import type { Endpoint } from "../swim/model.ts";
import { encodeDbMessage } from "./codec.ts";
import {
  commonNetworks,
  type DbOutput,
  dbTiming,
  isActive,
  isVisible,
  messageOfEntry,
  type NetworkDb,
  ownNetwork,
  peersOf,
  type RemoteNode,
  type Turn,
} from "./model.ts";
import { eagerPeers, ownJoin } from "./news.ts";

// A bulk sync exchanges all entries of some networks with one peer, over TCP.

export function requestSync(turn: Turn, to: Endpoint & { readonly name: string }, networkIds: readonly string[]): void {
  if (networkIds.length > 0) sendSync(turn, to, networkIds, true);
}

/**
 * Sends all entries of some networks. The attachments come first, because a receiver without them refuses the entries.
 */
export function sendSync(
  turn: Turn,
  to: Endpoint & { readonly name: string },
  networkIds: readonly string[],
  isRequest: boolean,
): void {
  const { db, now } = turn;
  const messages: Uint8Array[] = [];
  for (const networkId of networkIds) {
    const network = ownNetwork(db, networkId);
    if (network !== undefined) messages.push(ownJoin(db, networkId, network));
    for (const node of db.nodes.values()) {
      const attachment = node.networks.get(networkId);
      if (attachment === undefined || !isActive(node) || node.name === to.name) continue;
      const change = attachment.forgetAt === undefined ? "join" : "leave";
      messages.push(encodeDbMessage({ kind: "network", change, time: attachment.time, node: node.name, networkId }));
    }
    for (const entry of db.tables.of(networkId)) {
      if (entry.deletedUntil !== undefined ? entry.deletedUntil > now : isVisible(db, entry)) {
        messages.push(encodeDbMessage(messageOfEntry(entry, now, "create")));
      }
    }
  }
  const { name } = db.config;
  // Since version 29 engines expect the answer's time to be above the request's.
  const time = db.tableClock.increment();
  const payload = encodeDbMessage({ kind: "bulk-sync", time, isRequest, node: name, networkIds, messages });
  const endpoint = { address: to.address, portHostOrder: to.portHostOrder };
  turn.out.push({ kind: "user-stream", to: to.name, endpoint, payload });
}

/** Syncs all common networks with a node after this time, or earlier if that was planned. */
export function syncSoon({ db, now }: Turn, node: RemoteNode, delayMs: number): void {
  const at = now + delayMs;
  db.syncSoon.set(node.name, Math.min(at, db.syncSoon.get(node.name) ?? at));
}

/** How many of these peers sync with a node that joins or returns. Each sync has all entries, so a few of many do. */
export function syncPartners(peers: number): number {
  return peers <= eagerPeers ? peers : 4;
}

/**
 * Syncs with a node that is new here or back, if this node is among its partners. Otherwise the periodic sync comes
 * early: the node may have written its entries long ago, so that nobody repeats them, but every other peer has them.
 */
export function syncWithNewcomer(turn: Turn, node: RemoteNode, peers: number, delayMs: number): void {
  const { db, now } = turn;
  const { random } = db.config;
  const { earlySyncMs } = dbTiming;
  if (random.below(peers) < syncPartners(peers)) syncSoon(turn, node, delayMs);
  else if (db.bulkSyncAt > now + 2 * earlySyncMs) db.bulkSyncAt = now + earlySyncMs + random.below(earlySyncMs);
}

/** Syncs each of our networks with one random peer. */
export function periodicSync(turn: Turn): void {
  const { db } = turn;
  const remaining = new Set([...db.own].filter(([, network]) => network.forgetAt === undefined).map(([id]) => id));
  for (const networkId of remaining) {
    const [node] = peersOf(db, networkId).draw(1, db.config.random);
    if (node === undefined) continue;
    const networkIds = commonNetworks(db, node);
    requestSync(turn, node, networkIds);
    for (const id of networkIds) remaining.delete(id);
  }
}

/** Called when a peer has answered or cannot be reached, so that nothing more is expected from it. */
export function peerSynced({ db, out }: Turn, name: string): void {
  for (const [networkId, network] of db.own) {
    if (network.awaiting?.delete(name) && network.awaiting.size === 0) synced(db, out, networkId);
  }
}

/** Reports that what we know of a network is complete. */
export function synced(db: NetworkDb, out: DbOutput[], networkId: string): void {
  const network = db.own.get(networkId);
  if (network !== undefined) network.awaiting = undefined;
  out.push({ kind: "synced", networkId });
}
