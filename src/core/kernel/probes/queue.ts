import { MessageBuilder, splitPayload } from "../netlink/codec.ts";
import { flags, type NetlinkSocket } from "../netlink/socket.ts";
import type { QueueCounters } from "./model.ts";

const RTM_GETQDISC = 38;
const TCA_STATS = 3;
const TC_H_ROOT = 0xffffffff;
/** struct tcmsg: family, i32 link index at 4, handle, u32 parent at 12, info. */
const messageBytes = 20;
/** struct tc_stats: u64 bytes, then u32 packets, drops, overlimits, two rates, length, backlog. */
const stats = { dropsAt: 12, lengthAt: 28 } as const;

/** The root of a card with several queues has their sums. */
export function readQueueCounters(socket: NetlinkSocket, linkIndex: number): QueueCounters | undefined {
  const request = () => new MessageBuilder(RTM_GETQDISC, flags.request | flags.dump).raw(new Uint8Array(messageBytes));
  for (const message of socket.dump("list queues", request)) {
    const { fixed, attributes } = splitPayload(message, "tcmsg", messageBytes);
    const isWanted = fixed.getInt32(4, true) === linkIndex && fixed.getUint32(12, true) === TC_H_ROOT;
    const bytes = isWanted ? attributes.bytes(TCA_STATS) : undefined;
    if (bytes === undefined || bytes.length < stats.lengthAt + 4) continue;

    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    return { queuedPackets: view.getUint32(stats.lengthAt, true), droppedPackets: view.getUint32(stats.dropsAt, true) };
  }
  return undefined;
}
