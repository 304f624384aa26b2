import { familyOf, type IpAddress } from "../../../lib/base/ip.ts";
import { errno } from "../ffi/errno.ts";
import { type ConntrackMatch, isNotFound, KernelError } from "../kernel.ts";
import type { NetlinkMessage } from "../netlink/codec.ts";
import type { NetlinkSocket } from "../netlink/socket.ts";
import { abortSockets, socketKeyOf } from "./abort.ts";
import {
  type Connection,
  type ConnectionFilter,
  countRequest,
  decodeConnection,
  decodeCount,
  deleteConnection,
  deleteConnectionsFrom,
  dumpConnections,
  protocolNumbers,
  tcpStates,
} from "./codec.ts";

/** The sockets of one namespace. Both calls throw once the namespace is gone. */
export interface ConntrackSockets {
  /** The socket for requests that are answered at once. */
  shared(): NetlinkSocket;
  /** Opens a socket, which the caller closes. */
  open(protocol: "netfilter" | "diag"): NetlinkSocket;
}

/**
 * Deletes matching entries and returns their number. The kernel filters by protocol, source, backend, and port
 * if there is one; the rest is filtered here, about 150 entries in each turn of the event loop. An entry is deleted by its own
 * tuple and id, in the turn in which it matched.
 */
export async function flushConnections(
  sockets: ConntrackSockets,
  match: ConntrackMatch,
  signal: AbortSignal,
): Promise<number> {
  signal.throwIfAborted();
  // Without any entries this is quicker, because listing reads the table of all namespaces.
  if (countConnections(sockets.shared()) === 0) return 0;
  await using listing = sockets.open("netfilter");
  const aborted = new Set<string>();
  let deleted = 0;
  for (const filter of filtersOf(match)) {
    for await (const messages of dump(listing, filter, signal)) {
      const socket = sockets.shared();
      for (const connection of messages.map(decodeConnection)) {
        if (connection === undefined || !matches(connection, match)) continue;
        if (remove(socket, connection)) deleted += 1;
        if (match.abortsSockets === true) aborted.add(socketKeyOf(connection));
      }
    }
  }
  if (aborted.size > 0) await abortSockets(() => sockets.open("diag"), aborted, signal);
  return deleted;
}

/**
 * Deletes the UDP flows from an address. A listing locks each bucket of the machine's table, also the empty ones. So the
 * kernel is asked to delete them by itself, which skips those.
 */
export async function flushUdpFlowsFrom(
  sockets: ConntrackSockets,
  originalSource: IpAddress,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  if (countConnections(sockets.shared()) === 0) return;
  // `filtersOf` says why no kernel gets an IPv6 address to compare.
  if (familyOf(originalSource) === 4 && (await tryDeleteInKernel(sockets, originalSource))) return;
  await flushConnections(sockets, { protocol: "udp", originalSource }, signal);
}

/** Returns false if the kernel cannot delete by a filter. */
async function tryDeleteInKernel(sockets: ConntrackSockets, source: IpAddress): Promise<boolean> {
  await using socket = sockets.open("netfilter");
  try {
    await socket.requestAside("delete connections", deleteConnectionsFrom(source, protocolNumbers.udp));
    return true;
  } catch (error) {
    if (isRefusedFilter(error)) return false;
    throw error;
  }
}

function isRefusedFilter(error: unknown): boolean {
  return error instanceof KernelError && (error.errno === errno.EOPNOTSUPP || error.errno === errno.EINVAL);
}

/** Returns false if the connection has ended in the meantime. */
function remove(socket: NetlinkSocket, connection: Connection): boolean {
  try {
    socket.request("delete connection", deleteConnection(connection));
    return true;
  } catch (error) {
    if (isNotFound(error)) return false;
    throw error;
  }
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

async function* dump(
  socket: NetlinkSocket,
  filter: ConnectionFilter,
  signal: AbortSignal,
): AsyncGenerator<readonly NetlinkMessage[]> {
  try {
    yield* socket.dumpAside("list connections", dumpConnections(filter), signal);
  } catch (error) {
    // This kernel cannot filter, so everything is listed and filtered here.
    if (!isRefusedFilter(error)) throw error;
    yield* socket.dumpAside("list connections", dumpConnections(), signal);
  }
}

function filtersOf({
  protocol,
  originalPorts,
  originalSource,
  replySource,
}: ConntrackMatch): readonly ConnectionFilter[] {
  const [port, another] = originalPorts ?? [];
  const address = replySource ?? originalSource;
  const families = address === undefined ? ([4, 6] as const) : [familyOf(address)];
  return families.map((family) => ({
    family,
    ...(protocol !== undefined && { protocol: protocolNumbers[protocol] }),
    ...(port !== undefined && another === undefined && { originalPort: port }),
    // Many kernels, 6.1 among them, compare IPv6 addresses the wrong way round and return all other connections.
    ...(replySource !== undefined && family === 4 && { replySource }),
    ...(originalSource !== undefined && family === 4 && { originalSource }),
  }));
}

export function matches({ original, reply, tcpState, hasReply }: Connection, match: ConntrackMatch): boolean {
  const { originalPorts, isOriginalAddress, isOriginalSource, replySource, isReplySource } = match;
  return (
    (match.protocol === undefined || original.protocol === protocolNumbers[match.protocol]) &&
    (originalPorts === undefined || originalPorts.has(original.destinationPort ?? 0)) &&
    (match.replyPorts === undefined || match.replyPorts.has(reply.sourcePort ?? 0)) &&
    (isOriginalAddress === undefined ||
      (original.destination !== undefined && isOriginalAddress(original.destination))) &&
    (match.originalSource === undefined || original.source === match.originalSource) &&
    (isOriginalSource === undefined || (original.source !== undefined && isOriginalSource(original.source))) &&
    (replySource === undefined || reply.source === replySource) &&
    (isReplySource === undefined || (reply.source !== undefined && isReplySource(reply.source))) &&
    (match.abortsSockets !== true || tcpState !== tcpStates.timeWait) &&
    (match.isHalfOpen !== true || original.protocol === protocolNumbers.udp || isUnanswered(tcpState)) &&
    (match.isUnreplied !== true || !hasReply) &&
    hasTranslation({ original, reply }, match)
  );
}

function hasTranslation(
  { original, reply }: Pick<Connection, "original" | "reply">,
  { isTranslation }: ConntrackMatch,
): boolean {
  if (isTranslation === undefined) return true;
  const { destination: address, destinationPort: port = 0 } = original;
  return address !== undefined && reply.source !== undefined && isTranslation({ address, port, backend: reply.source });
}

function isUnanswered(tcpState: number | undefined): boolean {
  return tcpState === tcpStates.synSent || tcpState === tcpStates.synSent2;
}
