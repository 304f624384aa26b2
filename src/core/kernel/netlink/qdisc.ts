// Traffic control: qdiscs and their classes (linux/pkt_sched.h). A handle has its major number in the upper 16 bits.
import type { Shaper } from "../model.ts";
import { MessageBuilder, type NetlinkMessage, splitPayload } from "./codec.ts";
import { flags, type NetlinkSocket } from "./socket.ts";
import { RTM_NEWQDISC, TCA, words } from "./tc.ts";

const RTM_DELQDISC = 37;
const RTM_GETQDISC = 38;
const RTM_NEWTCLASS = 40;
const TCA_STATS = 3;
const TCA_TBF = { PARMS: 1, BURST: 6 } as const;
const TCA_FQ_CODEL = { TARGET: 1, LIMIT: 2, INTERVAL: 3 } as const;
const TCA_HTB = { PARMS: 1, INIT: 2 } as const;
export const TC_H_ROOT = 0xffffffff;
/** struct tcmsg: 0 family, 4 i32 link index, 8 u32 handle, 12 u32 parent, 16 info. */
const headerBytes = 20;
const secondInTicks = 1e9 / 64;

/** Where a qdisc or a class is. */
export interface QdiscLocation {
  readonly linkIndex: number;
  readonly parent: number;
  readonly handle: number;
}

export interface QdiscRecord extends QdiscLocation {
  readonly kind: string;
  /** The bytes that have left it. Each segment of a large packet counts with its headers. */
  readonly sentBytes: number;
  readonly droppedPackets: number;
  readonly queuedPackets: number;
  /** The kernel keeps the burst as a time, so it may differ by some bytes from the one that was set. */
  readonly tokenBucket: Shaper | undefined;
}

function message(type: number, extraFlags: number, { linkIndex, handle, parent }: QdiscLocation): MessageBuilder {
  const header = words(0, linkIndex, handle, parent, 0);
  return new MessageBuilder(type, flags.request | flags.acknowledge | extraFlags).raw(header);
}

/** Changes the qdisc with this handle, or replaces another one. */
function newQdisc(at: QdiscLocation, kind: string): MessageBuilder {
  return message(RTM_NEWQDISC, flags.create | flags.replace, at).string(TCA.KIND, kind);
}

/** struct tc_ratespec. With the link layer Ethernet in its second byte, the kernel needs no table of rates. */
function rateSpec(bytesPerSecond: number): readonly number[] {
  return [1 << 8, 0, bytesPerSecond];
}

export function newTokenBucket(at: QdiscLocation, { bytesPerSecond, burstBytes, queueBytes }: Shaper): MessageBuilder {
  // struct tc_tbf_qopt: rate, peak rate, limit, and two times that the burst replaces.
  const parameters = words(...rateSpec(bytesPerSecond), 0, 0, 0, queueBytes, 0, 0);
  return newQdisc(at, "tbf").nest(TCA.OPTIONS, (options) =>
    options.bytes(TCA_TBF.PARMS, parameters).u32(TCA_TBF.BURST, burstBytes),
  );
}

export function newFairQueue(
  at: QdiscLocation,
  settings: { readonly targetUs: number; readonly intervalUs: number; readonly maxPackets: number },
): MessageBuilder {
  return newQdisc(at, "fq_codel").nest(TCA.OPTIONS, (options) =>
    options
      .u32(TCA_FQ_CODEL.TARGET, settings.targetUs)
      .u32(TCA_FQ_CODEL.INTERVAL, settings.intervalUs)
      .u32(TCA_FQ_CODEL.LIMIT, settings.maxPackets),
  );
}

export function newByteFifo(at: QdiscLocation, limitBytes: number): MessageBuilder {
  return newQdisc(at, "bfifo").u32(TCA.OPTIONS, limitBytes);
}

export function newHtb(at: QdiscLocation, defaultClass: number): MessageBuilder {
  // struct tc_htb_glob: version, the divisor for quanta, the default class's minor number, and two unused fields.
  const settings = words(3, 10, defaultClass & 0xffff, 0, 0);
  return newQdisc(at, "htb").nest(TCA.OPTIONS, (options) => options.bytes(TCA_HTB.INIT, settings));
}

/** A class that is served after those with a lower `priority`, and that limits nothing itself. */
export function newPriorityClass(at: QdiscLocation, priority: number): MessageBuilder {
  const unlimited = rateSpec(2 ** 32 - 1);
  // struct tc_htb_opt: rate, ceiling, the burst of each, quantum, level, priority.
  const parameters = words(...unlimited, ...unlimited, secondInTicks, secondInTicks, 65536, 0, priority);
  return message(RTM_NEWTCLASS, flags.create, at)
    .string(TCA.KIND, "htb")
    .nest(TCA.OPTIONS, (options) => options.bytes(TCA_HTB.PARMS, parameters));
}

export function deleteQdisc(at: QdiscLocation): MessageBuilder {
  return message(RTM_DELQDISC, 0, at);
}

/** Lists the qdiscs of one link, or of all. @throws {KernelError} or {DecodeError} */
export function listQdiscs(socket: NetlinkSocket, linkIndex?: number): readonly QdiscRecord[] {
  const header = words(0, linkIndex ?? 0, 0, 0, 0);
  const request = () => new MessageBuilder(RTM_GETQDISC, flags.request | flags.dump).raw(header);
  // Most kernels ignore the link, and decoding all qdiscs would cost more than listing them.
  const isWanted = ({ payload }: NetlinkMessage) =>
    linkIndex === undefined || header.subarray(4, 8).every((byte, at) => byte === payload[4 + at]);
  return socket.dump("list qdiscs", request).filter(isWanted).map(decodeQdisc);
}

/** @throws {DecodeError} */
function decodeQdisc(received: NetlinkMessage): QdiscRecord {
  const { fixed, attributes } = splitPayload(received, "tcmsg", headerBytes);
  const kind = attributes.string(TCA.KIND) ?? "";
  // struct tc_stats: u64 bytes, then u32 packets, drops, overlimits, two rates, length, backlog, and perhaps padding.
  const stats = Buffer.from(attributes.sized(TCA_STATS, 36, 40) ?? new Uint8Array(36));
  const bucket = kind === "tbf" ? attributes.nested(TCA.OPTIONS)?.sized(TCA_TBF.PARMS, 36) : undefined;
  return {
    linkIndex: fixed.getInt32(4, true),
    handle: fixed.getUint32(8, true),
    parent: fixed.getUint32(12, true),
    kind,
    sentBytes: Number(stats.readBigUInt64LE(0)),
    droppedPackets: stats.readUInt32LE(12),
    queuedPackets: stats.readUInt32LE(28),
    tokenBucket: bucket && decodeTokenBucket(Buffer.from(bucket)),
  };
}

/** struct tc_tbf_qopt: 8 u32 rate, 24 u32 limit, 28 u32 burst in ticks. */
function decodeTokenBucket(parameters: Buffer): Shaper {
  const bytesPerSecond = parameters.readUInt32LE(8);
  const burstSeconds = parameters.readUInt32LE(28) / secondInTicks;
  return {
    bytesPerSecond,
    burstBytes: Math.round(burstSeconds * bytesPerSecond),
    queueBytes: parameters.readUInt32LE(24),
  };
}
