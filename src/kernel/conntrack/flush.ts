import { familyOf, type IpAddress } from "../../base/ip.ts";
import { errno } from "../ffi/errno.ts";
import { isNotFound, KernelError } from "../kernel.ts";
import type { NetlinkMessage } from "../netlink/codec.ts";
import type { NetlinkSocket } from "../netlink/socket.ts";
import { abortSockets } from "./abort.ts";
import {
  type Connection,
  type ConnectionFilter,
  countRequest,
  decodeConnection,
  decodeCount,
  deleteConnection,
  dumpConnections,
  protocolNumbers,
  tcpStates,
} from "./codec.ts";

export interface ConntrackMatch {
  readonly protocol?: "tcp" | "udp";
  /** Matches if the destination port before translation is one of these. */
  readonly originalPorts?: ReadonlySet<number>;
  /** Checks the destination address before translation. */
  readonly isOriginalAddress?: (ip: IpAddress) => boolean;
  /** The address that answers after translation, which is the backend's. */
  readonly replySource?: IpAddress;
  /** Like `replySource`, for many addresses. */
  readonly isReplySource?: (ip: IpAddress) => boolean;
  /** Whether to match only UDP flows, and TCP connections without a response. */
  readonly isHalfOpen?: boolean;
  /** Whether to abort the local TCP sockets of the deleted entries too. Connections that both ends have closed stay. */
  readonly abortsSockets?: boolean;
}

/**
 * Deletes matching entries and returns their number. The kernel filters by protocol, backend, and port if there is
 * one; the rest is filtered here. Each entry is deleted by its own tuple and id.
 */
export function flushConnections(socket: NetlinkSocket, match: ConntrackMatch, openDiag: () => NetlinkSocket): number {
  // Without any entries this is quicker, because listing reads the table of all namespaces.
  if (countConnections(socket) === 0) return 0;
  const found = filtersOf(match)
    .flatMap((filter) => dump(socket, filter))
    .map(decodeConnection)
    .filter((connection) => connection !== undefined)
    .filter((connection) => matches(connection, match));
  let deleted = 0;
  for (const connection of found) {
    try {
      socket.request("delete connection", deleteConnection(connection));
      deleted += 1;
    } catch (error) {
      // The connection has ended in the meantime.
      if (!isNotFound(error)) throw error;
    }
  }
  if (match.abortsSockets === true && found.length > 0) {
    using diag = openDiag();
    abortSockets(diag, found);
  }
  return deleted;
}

/** Undefined if the kernel has no netlink interface for connection tracking. */
export function countConnections(socket: NetlinkSocket): number | undefined {
  try {
    return decodeCount(socket.get("count connections", countRequest()));
  } catch (error) {
    if (error instanceof KernelError) return undefined;
    throw error;
  }
}

function dump(socket: NetlinkSocket, filter: ConnectionFilter): readonly NetlinkMessage[] {
  try {
    return socket.dump("list connections", () => dumpConnections(filter));
  } catch (error) {
    // This kernel cannot filter, so everything is listed and filtered here.
    if (!(error instanceof KernelError) || (error.errno !== errno.EOPNOTSUPP && error.errno !== errno.EINVAL))
      throw error;
    return socket.dump("list connections", () => dumpConnections());
  }
}

function filtersOf({ protocol, originalPorts, replySource }: ConntrackMatch): readonly ConnectionFilter[] {
  const [port, another] = originalPorts ?? [];
  const families = replySource === undefined ? ([4, 6] as const) : [familyOf(replySource)];
  return families.map((family) => ({
    family,
    ...(protocol !== undefined && { protocol: protocolNumbers[protocol] }),
    ...(port !== undefined && another === undefined && { originalPort: port }),
    // Many kernels, 6.1 among them, compare IPv6 addresses the wrong way round and return all other connections.
    ...(replySource !== undefined && family === 4 && { replySource }),
  }));
}

export function matches({ original, reply, tcpState }: Connection, match: ConntrackMatch): boolean {
  const { originalPorts, isOriginalAddress, replySource, isReplySource } = match;
  return (
    (match.protocol === undefined || original.protocol === protocolNumbers[match.protocol]) &&
    (originalPorts === undefined || originalPorts.has(original.destinationPort ?? 0)) &&
    (isOriginalAddress === undefined ||
      (original.destination !== undefined && isOriginalAddress(original.destination))) &&
    (replySource === undefined || reply.source === replySource) &&
    (isReplySource === undefined || (reply.source !== undefined && isReplySource(reply.source))) &&
    (match.abortsSockets !== true || tcpState !== tcpStates.timeWait) &&
    (match.isHalfOpen !== true || original.protocol === protocolNumbers.udp || isUnanswered(tcpState))
  );
}

function isUnanswered(tcpState: number | undefined): boolean {
  return tcpState === tcpStates.synSent || tcpState === tcpStates.synSent2;
}
