import { create, type DescMessage, fromBinary, type MessageShape, toBinary } from "@bufbuild/protobuf";
import { DecodeError, messageOf } from "../../../lib/base/errors.ts";
import {
  BulkSyncMessageSchema,
  CompoundMessageSchema,
  GossipMessageSchema,
  MessageType,
  NetworkEvent_Type,
  NetworkEventSchema,
  NetworkPushPullSchema,
  NodeEvent_Type,
  NodeEventSchema,
  TableEvent_Type,
  TableEventSchema,
  WeftDeliverySchema,
} from "../../../lib/wire/gen/networkdb_pb.ts";
import type { EntryName } from "../gossip.ts";
import { limits } from "../limits.ts";
import { encodeFlat } from "./flat-message.ts";

/** Every message is `GossipMessage{type, data}` around the inner one (reference: network-data-plane 4.3). */
export interface NodeEvent {
  readonly kind: "node";
  readonly change: "join" | "leave";
  readonly time: bigint;
  readonly node: string;
}
export interface NetworkEvent extends Omit<NodeEvent, "kind"> {
  readonly kind: "network";
  readonly networkId: string;
}
export interface TableMessage {
  readonly kind: "table";
  readonly change: "create" | "update" | "delete";
  readonly time: bigint;
  /** The name of the node that owns the entry. */
  readonly node: string;
  readonly networkId: string;
  readonly table: string;
  readonly key: string;
  readonly value: Uint8Array;
  /** The remaining seconds of a tombstone; 0 for live entries and from engines that do not send it. */
  readonly residualSeconds: number;
}
export interface Attachment {
  readonly networkId: string;
  readonly node: string;
  readonly time: bigint;
  readonly isLeaving: boolean;
}
export interface NetworkPushPull {
  readonly kind: "push-pull";
  readonly time: bigint;
  readonly node: string;
  readonly attachments: readonly Attachment[];
}
export interface BulkSync {
  readonly kind: "bulk-sync";
  readonly time: bigint;
  /** Whether the receiver is asked for its own entries in return. */
  readonly isRequest: boolean;
  readonly node: string;
  readonly networkIds: readonly string[];
  /** The entries as encoded messages. */
  readonly messages: readonly Uint8Array[];
  /** Weft's own: what the sender has of the networks, so that it only gets what differs (sync.ts). */
  readonly digests?: readonly Digest[];
  /** Weft's own: the entries that a request asks about, or those of them that have ended (verification.ts). */
  readonly verified?: readonly EntryName[];
}
export interface Digest {
  readonly networkId: string;
  /** One for each node on the network. */
  readonly hashes: readonly number[];
}
/** Weft's own: the acknowledgement of a delivery (delivery.ts). */
export interface DeliveryAck {
  readonly kind: "delivery-ack";
  readonly sender: string;
  readonly receiver: string;
  /** The node that forwards the message; empty if it goes directly. */
  readonly relay: string;
  readonly sequence: bigint;
}
export interface Delivery extends Omit<DeliveryAck, "kind"> {
  readonly kind: "delivery";
  /** The sender's events as encoded messages. */
  readonly messages: readonly Uint8Array[];
}
/** NetworkDB's own compound, which is not memberlist's. It can contain any message. */
interface Compound {
  readonly kind: "compound";
  readonly messages: readonly Uint8Array[];
}

export type DbMessage =
  NodeEvent | NetworkEvent | TableMessage | NetworkPushPull | BulkSync | Compound | Delivery | DeliveryAck;

const nodeChanges = { join: NodeEvent_Type.JOIN, leave: NodeEvent_Type.LEAVE } as const;
const networkChanges = { join: NetworkEvent_Type.JOIN, leave: NetworkEvent_Type.LEAVE } as const;
const tableChanges = {
  create: TableEvent_Type.CREATE,
  update: TableEvent_Type.UPDATE,
  delete: TableEvent_Type.DELETE,
} as const;

export function encodeDbMessage(message: DbMessage): Uint8Array {
  switch (message.kind) {
    case "node": {
      const { change, time, node } = message;
      const body = { type: nodeChanges[change], lTime: time, nodeName: node };
      return encodeFlat(MessageType.NODE_EVENT, NodeEventSchema, body);
    }
    case "network": {
      const { change, time, node, networkId } = message;
      const body = { type: networkChanges[change], lTime: time, nodeName: node, networkId };
      return encodeFlat(MessageType.NETWORK_EVENT, NetworkEventSchema, body);
    }
    case "table":
      return encodeFlat(MessageType.TABLE_EVENT, TableEventSchema, {
        type: tableChanges[message.change],
        lTime: message.time,
        nodeName: message.node,
        networkId: message.networkId,
        tableName: message.table,
        key: message.key,
        value: message.value,
        residualReapTime: message.residualSeconds,
      });
    case "push-pull": {
      const networks = message.attachments.map(({ networkId, node, time, isLeaving }) => ({
        networkId,
        nodeName: node,
        lTime: time,
        leaving: isLeaving,
      }));
      const body = create(NetworkPushPullSchema, { lTime: message.time, nodeName: message.node, networks });
      return wrap(MessageType.PUSH_PULL, NetworkPushPullSchema, body);
    }
    case "bulk-sync": {
      const body = create(BulkSyncMessageSchema, {
        lTime: message.time,
        unsolicited: message.isRequest,
        nodeName: message.node,
        networks: [...message.networkIds],
        payload: encodeCompound(message.messages),
        weftDigests: (message.digests ?? []).map(({ networkId, hashes }) => ({ networkId, hashes: [...hashes] })),
        weftVerified: entryNames(message.verified ?? []),
      });
      return wrap(MessageType.BULK_SYNC, BulkSyncMessageSchema, body);
    }
    case "compound":
      return encodeCompound(message.messages);
    case "delivery":
      return encodeFlat(MessageType.WEFT_DELIVERY, WeftDeliverySchema, message);
    case "delivery-ack":
      return encodeFlat(MessageType.WEFT_ACK, WeftDeliverySchema, { ...message, messages: [] });
  }
}

/** @throws {DecodeError}, also for messages of other applications. */
export function decodeDbMessage(bytes: Uint8Array): DbMessage {
  const { type, data } = parse("GossipMessage", GossipMessageSchema, bytes);
  switch (type) {
    case MessageType.NODE_EVENT: {
      const body = parse("NodeEvent", NodeEventSchema, data);
      return {
        kind: "node",
        change: changeOf("NodeEvent", nodeChanges, body.type),
        time: body.lTime,
        node: body.nodeName,
      };
    }
    case MessageType.NETWORK_EVENT: {
      const body = parse("NetworkEvent", NetworkEventSchema, data);
      checkNames("NetworkEvent", body.nodeName, body.networkId);
      const change = changeOf("NetworkEvent", networkChanges, body.type);
      return { kind: "network", change, time: body.lTime, node: body.nodeName, networkId: body.networkId };
    }
    case MessageType.TABLE_EVENT: {
      const body = parse("TableEvent", TableEventSchema, data);
      checkNames("TableEvent", body.nodeName, body.networkId, body.tableName, body.key);
      if (body.value.length > limits.valueBytes) {
        throw new DecodeError(
          "TableEvent value",
          0,
          `${body.value.length} bytes, expected at most ${limits.valueBytes}`,
        );
      }
      return {
        kind: "table",
        change: changeOf("TableEvent", tableChanges, body.type),
        time: body.lTime,
        node: body.nodeName,
        networkId: body.networkId,
        table: body.tableName,
        key: body.key,
        value: body.value,
        residualSeconds: Math.max(0, body.residualReapTime),
      };
    }
    case MessageType.PUSH_PULL: {
      const body = parse("NetworkPushPull", NetworkPushPullSchema, data);
      checkNames("NetworkPushPull", ...new Set(body.networks.map(({ networkId }) => networkId)));
      const attachments = body.networks.map((entry) => ({
        networkId: entry.networkId,
        node: entry.nodeName,
        time: entry.lTime,
        isLeaving: entry.leaving,
      }));
      return { kind: "push-pull", time: body.lTime, node: body.nodeName, attachments };
    }
    case MessageType.BULK_SYNC: {
      const body = parse("BulkSyncMessage", BulkSyncMessageSchema, data);
      const payload = body.payload.length === 0 ? undefined : decodeDbMessage(body.payload);
      if (payload !== undefined && payload.kind !== "compound") {
        throw new DecodeError("BulkSyncMessage payload", 0, `expected a compound, found a ${payload.kind} message`);
      }
      const digests = body.weftDigests.map(({ networkId, hashes }) => ({ networkId, hashes }));
      return {
        kind: "bulk-sync",
        time: body.lTime,
        isRequest: body.unsolicited,
        node: body.nodeName,
        networkIds: body.networks,
        messages: payload?.messages ?? [],
        ...(digests.length > 0 && { digests }),
        ...(body.weftVerified.length > 0 && { verified: entryNames(body.weftVerified) }),
      };
    }
    case MessageType.COMPOUND: {
      const body = parse("CompoundMessage", CompoundMessageSchema, data);
      return { kind: "compound", messages: body.messages.map(({ Payload }) => Payload) };
    }
    case MessageType.WEFT_DELIVERY:
    case MessageType.WEFT_ACK: {
      const { sender, receiver, relay, sequence, messages } = parse("WeftDelivery", WeftDeliverySchema, data);
      checkNames("WeftDelivery", sender, receiver, relay);
      if (type === MessageType.WEFT_ACK) return { kind: "delivery-ack", sender, receiver, relay, sequence };
      return { kind: "delivery", sender, receiver, relay, sequence, messages };
    }
    default:
      throw new DecodeError("GossipMessage type", 0, `unknown type ${type}`);
  }
}

function entryNames(entries: readonly EntryName[]): EntryName[] {
  return entries.map(({ networkId, table, key }) => ({ networkId, table, key }));
}

function encodeCompound(messages: readonly Uint8Array[]): Uint8Array {
  const body = create(CompoundMessageSchema, { messages: messages.map((Payload) => ({ Payload })) });
  return wrap(MessageType.COMPOUND, CompoundMessageSchema, body);
}

function wrap<S extends DescMessage>(type: MessageType, schema: S, body: MessageShape<S>): Uint8Array {
  return toBinary(GossipMessageSchema, create(GossipMessageSchema, { type, data: toBinary(schema, body) }));
}

function parse<S extends DescMessage>(field: string, schema: S, bytes: Uint8Array): MessageShape<S> {
  try {
    return fromBinary(schema, bytes, { readUnknownFields: false });
  } catch (error) {
    // The library's errors have no class and no offset.
    throw new DecodeError(field, 0, messageOf(error));
  }
}

function checkNames(field: string, ...names: readonly string[]): void {
  for (const { length } of names) {
    if (length > limits.nameBytes) {
      throw new DecodeError(field, 0, `a name of ${length} bytes, expected at most ${limits.nameBytes}`);
    }
  }
}

function changeOf<K extends string>(field: string, changes: Readonly<Record<K, number>>, type: number): K {
  for (const change of Object.keys(changes) as K[]) if (changes[change] === type) return change;
  throw new DecodeError(`${field} type`, 0, `unknown type ${type}`);
}
