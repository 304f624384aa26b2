import {
  familyOf,
  type HostPort,
  type IpAddress,
  type IpFamily,
  ipFromBytes,
  ipToBytes,
} from "../../../lib/base/ip.ts";
import type { TrackedConnection, Tuple } from "../kernel.ts";
import { type Attributes, MessageBuilder, type NetlinkMessage, splitPayload } from "../netlink/codec.ts";
import { flags } from "../netlink/socket.ts";

/** linux/netfilter/nfnetlink_conntrack.h */
const IPCTNL_MSG_CT_GET = (1 << 8) | 1;
const IPCTNL_MSG_CT_DELETE = (1 << 8) | 2;
const IPCTNL_MSG_CT_GET_STATS_CPU = (1 << 8) | 4;
const IPCTNL_MSG_CT_GET_STATS = (1 << 8) | 5;
const CTA_STATS_GLOBAL_ENTRIES = 1;
const CTA_STATS_INSERT_FAILED = 9;
const IPS_SEEN_REPLY = 1 << 1;
const IPS_ASSURED = 1 << 2;
const CTA = { TUPLE_ORIG: 1, TUPLE_REPLY: 2, STATUS: 3, PROTOINFO: 4, MARK: 8, ID: 12, ZONE: 18, FILTER: 25 } as const;
const CTA_FILTER = { ORIG_FLAGS: 1, REPLY_FLAGS: 2 } as const;
/** Which fields of a tuple a filter compares; the numbers are bits (net/netfilter/nf_conntrack_netlink.c). */
const CTA_FILTER_FLAG = { IP_SRC: 1 << 0, PROTO_NUM: 1 << 3, PROTO_DST_PORT: 1 << 5 } as const;
const CTA_TUPLE = { IP: 1, PROTO: 2 } as const;
const CTA_IP = { V4_SRC: 1, V4_DST: 2, V6_SRC: 3, V6_DST: 4 } as const;
const CTA_PROTO = { NUM: 1, SRC_PORT: 2, DST_PORT: 3 } as const;
const NLA_F_NESTED = 0x8000;

const CTA_PROTOINFO_TCP = 1;
const CTA_PROTOINFO_TCP_STATE = 1;

/** linux/netfilter/nf_conntrack_tcp.h, enum tcp_conntrack */
export const tcpStates = { synSent: 1, timeWait: 7, close: 8, synSent2: 9 } as const;

/** IP protocol numbers (RFC 790). */
export const protocolNumbers = { tcp: 6, udp: 17, sctp: 132 } as const;

export interface Connection extends TrackedConnection {
  readonly family: number;
  readonly hasReply: boolean;
  /** The state of a TCP connection; undefined for other protocols. */
  readonly tcpState: number | undefined;
  /** The original tuple as the kernel wrote it. It identifies the entry for its deletion. */
  readonly rawOriginal: Uint8Array;
  readonly rawId: Uint8Array | undefined;
  readonly rawZone: Uint8Array | undefined;
}

/** linux/socket.h */
const AF = { 4: 2, 6: 10 } as const;

/** Which connections a dump contains. The kernel leaves out all others. */
export interface ConnectionFilter {
  /** The kernel refuses (EOPNOTSUPP) to filter tuples of all families at once. */
  readonly family: IpFamily;
  readonly protocol?: number;
  /** The destination port that the client used. */
  readonly originalPort?: number;
  /** The address that the client had. */
  readonly originalSource?: IpAddress;
  /** The address that answers. */
  readonly replySource?: IpAddress;
}

/**
 * Requests all connections. struct nfgenmsg: u8 family (0: all), u8 version, u16 resource. Kernels before 5.8 ignore
 * filters and return everything.
 */
export function dumpConnections(filter?: ConnectionFilter): MessageBuilder {
  const family = filter === undefined ? 0 : AF[filter.family];
  const message = new MessageBuilder(IPCTNL_MSG_CT_GET, flags.request | flags.dump).raw(Uint8Array.of(family, 0, 0, 0));
  return filter === undefined ? message : withFilter(message, filter);
}

/**
 * Deletes the connections of one protocol from one IPv4 address. Version 1 of the header makes the kernel heed the family.
 * Older kernels take the filter's tuple for that of one connection, and refuse it as incomplete (EINVAL).
 */
export function deleteConnectionsFrom(originalSource: IpAddress, protocol: number): MessageBuilder {
  const message = new MessageBuilder(IPCTNL_MSG_CT_DELETE, flags.request | flags.acknowledge);
  return withFilter(message.raw(Uint8Array.of(AF[4], 1, 0, 0)), { family: 4, protocol, originalSource });
}

function withFilter(message: MessageBuilder, filter: ConnectionFilter): MessageBuilder {
  const { protocol, originalPort, originalSource, replySource } = filter;
  const { IP_SRC, PROTO_NUM, PROTO_DST_PORT } = CTA_FILTER_FLAG;
  const addSource = (tuple: MessageBuilder, source: IpAddress) => {
    const type = filter.family === 4 ? CTA_IP.V4_SRC : CTA_IP.V6_SRC;
    tuple.nest(CTA_TUPLE.IP | NLA_F_NESTED, (ip) => ip.bytes(type, ipToBytes(source)));
  };
  if (protocol !== undefined || originalSource !== undefined) {
    message.nest(CTA.TUPLE_ORIG | NLA_F_NESTED, (tuple) => {
      if (originalSource !== undefined) addSource(tuple, originalSource);
      if (protocol === undefined) return;
      tuple.nest(CTA_TUPLE.PROTO | NLA_F_NESTED, (proto) => {
        proto.u8(CTA_PROTO.NUM, protocol);
        if (originalPort !== undefined) proto.u16be(CTA_PROTO.DST_PORT, originalPort);
      });
    });
  }
  if (replySource !== undefined) message.nest(CTA.TUPLE_REPLY | NLA_F_NESTED, (tuple) => addSource(tuple, replySource));

  const protocolFlags = protocol === undefined ? 0 : PROTO_NUM | (originalPort === undefined ? 0 : PROTO_DST_PORT);
  const origFlags = protocolFlags | (originalSource === undefined ? 0 : IP_SRC);
  return message.nest(CTA.FILTER | NLA_F_NESTED, (nested) =>
    nested.u32(CTA_FILTER.ORIG_FLAGS, origFlags).u32(CTA_FILTER.REPLY_FLAGS, replySource === undefined ? 0 : IP_SRC),
  );
}

/** Requests one TCP connection by its ends before translation. As with `countRequest`, an acknowledgement ends the answer. */
export function getTcpConnection(source: HostPort, destination: HostPort): MessageBuilder {
  const family = familyOf(destination.address);
  const [from, to] = family === 4 ? [CTA_IP.V4_SRC, CTA_IP.V4_DST] : [CTA_IP.V6_SRC, CTA_IP.V6_DST];
  return new MessageBuilder(IPCTNL_MSG_CT_GET, flags.request | flags.acknowledge)
    .raw(Uint8Array.of(AF[family], 0, 0, 0))
    .nest(CTA.TUPLE_ORIG | NLA_F_NESTED, (tuple) => {
      tuple.nest(CTA_TUPLE.IP | NLA_F_NESTED, (ip) => {
        ip.bytes(from, ipToBytes(source.address)).bytes(to, ipToBytes(destination.address));
      });
      tuple.nest(CTA_TUPLE.PROTO | NLA_F_NESTED, (proto) => {
        proto.u8(CTA_PROTO.NUM, protocolNumbers.tcp);
        proto.u16be(CTA_PROTO.SRC_PORT, source.port).u16be(CTA_PROTO.DST_PORT, destination.port);
      });
    });
}

/** The address that answers a connection. @throws {DecodeError} */
export function decodeReplySource(message: NetlinkMessage): IpAddress | undefined {
  const reply = splitPayload(message, "nfgenmsg", 4).attributes.nested(CTA.TUPLE_REPLY);
  const ip = reply?.nested(CTA_TUPLE.IP);
  const bytes = ip?.sized(CTA_IP.V4_SRC, 4) ?? ip?.sized(CTA_IP.V6_SRC, 16);
  return bytes && ipFromBytes(bytes);
}

/**
 * Requests the number of entries in the namespace. The answer claims that more follows, but only an acknowledgement
 * does.
 */
export function countRequest(): MessageBuilder {
  return new MessageBuilder(IPCTNL_MSG_CT_GET_STATS, flags.request | flags.acknowledge).raw(Uint8Array.of(0, 0, 0, 0));
}

export function decodeCount(message: NetlinkMessage): number | undefined {
  return bigEndian32(splitPayload(message, "nfgenmsg", 4).attributes, CTA_STATS_GLOBAL_ENTRIES);
}

/** Requests the namespace's statistics, which come as one message for each processor. */
export function dumpStatistics(): MessageBuilder {
  return new MessageBuilder(IPCTNL_MSG_CT_GET_STATS_CPU, flags.request | flags.dump).raw(Uint8Array.of(0, 0, 0, 0));
}

export function decodeFailedInserts(message: NetlinkMessage): number {
  return bigEndian32(splitPayload(message, "nfgenmsg", 4).attributes, CTA_STATS_INSERT_FAILED) ?? 0;
}

function bigEndian32(attributes: Attributes, type: number): number | undefined {
  const bytes = attributes.sized(type, 4);
  return bytes && new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
}

export function deleteConnection(connection: Connection): MessageBuilder {
  const { family, rawOriginal, rawId, rawZone } = connection;
  const message = new MessageBuilder(IPCTNL_MSG_CT_DELETE, flags.request | flags.acknowledge)
    .raw(Uint8Array.of(family, 0, 0, 0))
    .bytes(CTA.TUPLE_ORIG | NLA_F_NESTED, rawOriginal);
  if (rawId !== undefined) message.bytes(CTA.ID, rawId);
  if (rawZone !== undefined) message.bytes(CTA.ZONE, rawZone);
  return message;
}

/** Undefined if the entry has no tuples. @throws {DecodeError} */
export function decodeConnection(message: NetlinkMessage): Connection | undefined {
  const { fixed, attributes } = splitPayload(message, "nfgenmsg", 4);
  const rawOriginal = attributes.bytes(CTA.TUPLE_ORIG);
  const original = attributes.nested(CTA.TUPLE_ORIG);
  const reply = attributes.nested(CTA.TUPLE_REPLY);
  if (rawOriginal === undefined || original === undefined || reply === undefined) return undefined;
  const status = bigEndian32(attributes, CTA.STATUS) ?? 0;
  return {
    family: fixed.getUint8(0),
    original: decodeTuple(original),
    reply: decodeTuple(reply),
    mark: bigEndian32(attributes, CTA.MARK) ?? 0,
    isAssured: (status & IPS_ASSURED) !== 0,
    hasReply: (status & IPS_SEEN_REPLY) !== 0,
    tcpState: attributes.nested(CTA.PROTOINFO)?.nested(CTA_PROTOINFO_TCP)?.u8(CTA_PROTOINFO_TCP_STATE),
    rawOriginal,
    rawId: attributes.bytes(CTA.ID),
    rawZone: attributes.bytes(CTA.ZONE),
  };
}

function decodeTuple(tuple: Attributes): Tuple {
  const ip = tuple.nested(CTA_TUPLE.IP);
  const protocol = tuple.nested(CTA_TUPLE.PROTO);
  const address = (v4: number, v6: number) => {
    const bytes = ip?.sized(v4, 4) ?? ip?.sized(v6, 16);
    return bytes && ipFromBytes(bytes);
  };
  return {
    protocol: protocol?.u8(CTA_PROTO.NUM) ?? 0,
    source: address(CTA_IP.V4_SRC, CTA_IP.V6_SRC),
    destination: address(CTA_IP.V4_DST, CTA_IP.V6_DST),
    sourcePort: protocol?.u16be(CTA_PROTO.SRC_PORT),
    destinationPort: protocol?.u16be(CTA_PROTO.DST_PORT),
  };
}

/** Whether the kernel only remembers a TCP connection that has been closed. */
export function hasEnded({ tcpState }: Connection): boolean {
  return tcpState === tcpStates.timeWait || tcpState === tcpStates.close;
}
