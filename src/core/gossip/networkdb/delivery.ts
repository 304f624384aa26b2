import type { Instant } from "../../../lib/base/clock.ts";
import { backoffMs } from "../../../lib/base/retry.ts";
import { type Delivery, type DeliveryAck, encodeDbMessage } from "./codec.ts";
import {
  type Deliveries,
  isActive,
  type NetworkDb,
  type Outbox,
  type Queued,
  type RemoteNode,
  type Source,
  type Turn,
} from "./model.ts";

// Gossip gives each event to each node dozens of times. If all nodes know deliveries, an event's owner sends it to each
// node concerned instead, and repeats it until that node acknowledges it. Nobody relays it.
//
// One packet to a node is in flight at a time. Events that come up meanwhile wait for its acknowledgement, and a newer
// event about an entry replaces the older one, so a slow node gets fewer packets.

/** The time to wait for an acknowledgement. It doubles with each attempt. */
const firstTimeoutMs = 200;
const maxTimeoutMs = 2000;
/** After so many attempts, which outlast a stalled member, the events are left to the periodic sync. */
const maxAttempts = 40;
/** More nodes than this are served in several rounds, so that their acknowledgements fit into the socket's buffer. */
const nodesPerRound = 64;
const roundMs = 5;
/** The space of a packet for the fields of a delivery besides its messages. */
const headerBytes = 64;
const messageOverheadBytes = 3;
/** A backlog of more packets than this is sent over TCP. */
const maxBacklogPackets = 4;
const maxStreamBytes = 1 << 20;

/** Whether events are delivered. While any node needs gossip, all nodes gossip, since that relies on everybody. */
export function usesDeliveries(db: NetworkDb): boolean {
  return db.gossipOnly.size === 0;
}

/** Whether updates are gossiped on. What came by gossip is, because its sender may know of a node that needs it. */
export function isRelayed(db: NetworkDb, source: Source): boolean {
  return source === "gossip" || !usesDeliveries(db);
}

export function nextDelivery({ outboxes, sendAt, pausedUntil }: Deliveries): Instant {
  return outboxes.size === 0 ? Number.POSITIVE_INFINITY : Math.max(sendAt, pausedUntil);
}

/** The key of our JOIN or LEAVE. None replaces another, because a node that sees no LEAVE does not greet us again. */
export function attachmentKey(networkId: string, time: bigint): string {
  return `${networkId}@${time}`;
}

/** Queues an event for these nodes. It replaces an older one with the same `key`. */
export function deliver({ db, now }: Turn, to: readonly RemoteNode[], key: string, bytes: Uint8Array): void {
  const { deliveries } = db;
  deliveries.sequence += 1n;
  const event = { sequence: deliveries.sequence, bytes };
  for (const { name } of to) {
    const outbox = deliveries.outboxes.getOrInsertComputed(name, () => ({
      queued: new Map(),
      sentSequence: 0n,
      attempts: 0,
      sendAt: now,
    }));
    deliveries.sendAt = Math.min(deliveries.sendAt, outbox.sendAt);
    // An event that is queued already keeps its position: a JOIN must stay in front of its network's entries.
    if (isSame(outbox.queued.get(key), event)) continue;
    outbox.queued.delete(key);
    outbox.queued.set(key, event);
  }
}

function isSame(queued: Queued | undefined, event: Queued): boolean {
  return queued !== undefined && Buffer.compare(queued.bytes, event.bytes) === 0;
}

/** Sends the deliveries that are due. */
export function sendDeliveries(turn: Turn): void {
  const { db, now } = turn;
  const { deliveries } = db;
  if (nextDelivery(deliveries) > now) return;
  let sent = 0;
  deliveries.sendAt = Number.POSITIVE_INFINITY;
  for (const [name, outbox] of deliveries.outboxes) {
    if (outbox.sendAt <= now && sent < nodesPerRound) {
      const node = db.nodes.get(name);
      // A node that returns is synced with.
      if (node === undefined || !isActive(node) || outbox.attempts === maxAttempts) {
        deliveries.outboxes.delete(name);
        continue;
      }
      send(turn, node, outbox);
      sent += 1;
    }
    deliveries.sendAt = Math.min(deliveries.sendAt, outbox.sendAt);
  }
  if (sent === nodesPerRound) deliveries.pausedUntil = now + roundMs;
}

function send(turn: Turn, to: RemoteNode, outbox: Outbox): void {
  const { db, now, out } = turn;
  const { attempts } = outbox;
  const packetBytes = db.config.packetBudgetBytes - headerBytes;
  // A repetition has one packet at most, so it adds little to an overload, and passes where TCP is blocked.
  const backlog = oldest(outbox, attempts === 0 ? maxStreamBytes : packetBytes);
  const events = sizeOf(backlog) > maxBacklogPackets * packetBytes ? backlog : oldest(outbox, packetBytes);
  const isStream = sizeOf(events) > packetBytes;
  // Two nodes that cannot reach each other may both reach a third one.
  const relay = !isStream && attempts % 3 === 2 ? relayFor(db, to) : undefined;
  outbox.sentSequence = events.at(-1)?.sequence ?? 0n;
  const payload = encodeDbMessage({
    kind: "delivery",
    sender: db.config.name,
    receiver: to.name,
    relay: relay ?? "",
    sequence: outbox.sentSequence,
    messages: events.map(({ bytes }) => bytes),
  });
  if (isStream) out.push({ kind: "user-stream", to: to.name, endpoint: to, payload });
  // The receiver may not have responded because it does not know this node.
  else out.push({ kind: "user-packet", to: relay ?? to.name, payload, withAlive: attempts > 0 });
  outbox.attempts += 1;
  outbox.sendAt = now + backoffMs({ firstMs: firstTimeoutMs, maxMs: maxTimeoutMs }, attempts);
}

/** The oldest events that fit into `limitBytes`, but at least one. */
function oldest({ queued }: Outbox, limitBytes: number): Queued[] {
  const events: Queued[] = [];
  let bytes = 0;
  for (const event of queued.values()) {
    bytes += event.bytes.length + messageOverheadBytes;
    if (bytes > limitBytes && events.length > 0) break;
    events.push(event);
  }
  return events;
}

function sizeOf(events: readonly Queued[]): number {
  return events.reduce((sum, { bytes }) => sum + bytes.length + messageOverheadBytes, 0);
}

function relayFor(db: NetworkDb, receiver: RemoteNode): string | undefined {
  const others = [...db.nodes.values()].filter((node) => node !== receiver && isActive(node));
  return others.length === 0 ? undefined : others[db.config.random.below(others.length)]?.name;
}

/**
 * Handles a delivery or an acknowledgement. Returns the events that it has for this node.
 *
 * @param bytes the message as it came, in case that it must be forwarded.
 */
export function receiveDelivery(turn: Turn, message: Delivery | DeliveryAck, bytes: Uint8Array): readonly Uint8Array[] {
  const { db, out } = turn;
  const { sender, receiver, relay, sequence } = message;
  const { name } = db.config;
  const isKnown = (other: string) => db.nodes.get(other)?.state.kind === "active";
  if (receiver !== name) {
    if (relay === name && isKnown(receiver)) out.push({ kind: "user-packet", to: receiver, payload: bytes });
    return [];
  }
  if (message.kind === "delivery-ack") {
    acknowledged(turn, sender, sequence);
    return [];
  }
  // The events of an unknown or failed node are refused, so it must send them again.
  if (isKnown(sender)) {
    const payload = encodeDbMessage({ kind: "delivery-ack", sender: name, receiver: sender, relay, sequence });
    out.push({ kind: "user-packet", to: relay === "" ? sender : relay, payload });
  }
  return message.messages;
}

/** A delivery begins with the oldest event, so its acknowledgement covers all up to `sequence`, however late it is. */
function acknowledged({ db: { deliveries }, now }: Turn, name: string, sequence: bigint): void {
  const outbox = deliveries.outboxes.get(name);
  if (outbox === undefined) return;
  for (const [key, event] of outbox.queued) {
    if (event.sequence > sequence) break;
    outbox.queued.delete(key);
  }
  if (outbox.queued.size === 0) deliveries.outboxes.delete(name);
  // A second acknowledgement of an earlier delivery must not repeat the one in flight.
  else if (sequence >= outbox.sentSequence) {
    outbox.attempts = 0;
    outbox.sendAt = now;
    deliveries.sendAt = now;
  }
}
