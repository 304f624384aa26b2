import type { IpAddress } from "../../../lib/base/ip.ts";
import type { ConntrackMatch, Translation } from "../../kernel/mod.ts";
import type { RemoteName } from "../model/swarm.ts";

/** Deletes the matching entries of one namespace's connection tracking. */
export type Flush = (match: ConntrackMatch) => Promise<unknown>;

/** Up to this many backends, the kernel filters the connection table for each. For more it is read once. */
const maxFilteredDumps = 4;

/**
 * Ends UDP flows, which would otherwise last as long as the client sends, and unanswered TCP connections, so that the
 * next packet is balanced again. Established connections and those made directly to a backend are left alone.
 */
export async function flushFlows(flush: Flush, backends: ReadonlySet<IpAddress>): Promise<void> {
  const isOriginalAddress = (ip: IpAddress) => !backends.has(ip);
  for (const match of byReplySource(backends)) await flush({ ...match, isOriginalAddress, isHalfOpen: true });
}

/** The cheapest searches that together find the flows to these backends. */
export function byReplySource(backends: ReadonlySet<IpAddress>) {
  return backends.size > maxFilteredDumps
    ? [{ isReplySource: (ip: IpAddress) => backends.has(ip) }]
    : [...backends].map((replySource) => ({ replySource }));
}

/**
 * Ends translated TCP connections to tasks that are gone, which will never close them. Sockets in this namespace
 * fail at once. Other clients are reset by whoever gets their next packet.
 *
 * @param isServed whether another task has the address by now, and takes such connections. That can change during the search.
 */
export async function resetConnections(
  flush: Flush,
  tasks: ReadonlySet<IpAddress>,
  isServed: (connection: Translation) => boolean,
): Promise<void> {
  const isTranslation = (connection: Translation) => !tasks.has(connection.address) && !isServed(connection);
  for (const match of byReplySource(tasks))
    await flush({ ...match, protocol: "tcp", isTranslation, abortsSockets: true });
}

/** A task's addresses in both families. */
export function addressesOf({ address, ipv6 }: Pick<RemoteName, "address" | "ipv6">): readonly IpAddress[] {
  return ipv6 === undefined ? [address] : [address, ipv6.address];
}
