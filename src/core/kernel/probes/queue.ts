import { listQdiscs, TC_H_ROOT } from "../netlink/qdisc.ts";
import type { NetlinkSocket } from "../netlink/socket.ts";
import type { QueueCounters } from "./model.ts";

/** The root of a card with several queues has their sums. */
export function readQueueCounters(socket: NetlinkSocket, linkIndex: number): QueueCounters | undefined {
  const root = listQdiscs(socket, linkIndex).find(({ parent }) => parent === TC_H_ROOT);
  return root && { queuedPackets: root.queuedPackets, droppedPackets: root.droppedPackets };
}
