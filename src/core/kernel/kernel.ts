import type { Cidr, IpAddress, IpFamily, MacAddress } from "../../lib/base/ip.ts";
import type { DnsChains, KernelObject, ListedRule, Netns, NftTable } from "./model.ts";
import type { KernelFeature } from "./modules.ts";

export type AddressFilter = (address: IpAddress, change: "added" | "removed") => boolean;

/** The only way to the kernel. The real one is in open.ts, one in memory in fake.ts; both pass the same tests. */
export interface Kernel {
  /**
   * Makes the objects of `unit` equal to `desired`. First removes what the unit no longer wants, in reverse phase
   * order, then ensures what is missing or different. The cost depends on the changes, not on what exists. Idempotent.
   * Calls for one unit run one after another; different units run in parallel.
   *
   * @throws {KernelError} of the first step that has failed, with its errno and the kernel's message. The other steps
   * are done, unless they depend on a failed one (prerequisites.ts).
   */
  reconcile(unit: string, desired: readonly KernelObject[], signal: AbortSignal): Promise<void>;
  /** The steps that have failed in each unit's last change or repair, and in the sweep. */
  failures(): readonly KernelFailure[];

  /**
   * At start, after every living unit was reconciled once: removes what a dead process left, which is everything with
   * our mark that no unit claims. That is links with their addresses and routes, namespaces in the given directory, and
   * nftables tables and elements. Keeps sets that packets fill (dynamic, timeout), peers behind tunnels and learnt
   * sets, because their owners may still have to learn of them. Returns what it removed. What it cannot remove is
   * logged, and is among `failures`.
   */
  sweep(namespaceDirectory: string, signal: AbortSignal): Promise<readonly KernelObject[]>;
  /**
   * Removes what `sweep` has left in one namespace: unclaimed neighbours and forwarding entries on our vxlan devices,
   * and unclaimed elements of learnt sets (`learntSetPrefix`).
   */
  sweepPeers(ns: Netns, signal: AbortSignal): Promise<readonly KernelObject[]>;

  /**
   * Removes unclaimed security associations with `reqid` and policies with `mark`, which a dead process of ours left.
   */
  sweepSecurity(
    ns: Netns,
    own: { readonly reqid: number; readonly mark: number },
    signal: AbortSignal,
  ): Promise<readonly KernelObject[]>;
  /** Call it before a feature's first use, which would block while the kernel loads modules. Links need no call. */
  loadModules(feature: KernelFeature): Promise<void>;
  /**
   * Why this kernel cannot encrypt or check encryption, in words for users (`the kernel has no ESP: module esp4 is
   * missing`); undefined if it can. Found out by trying; nothing stays behind.
   *
   * @param family the family of the hosts' addresses, 4 by default.
   */
  securityProblem(ns: Netns, family?: IpFamily): string | undefined;
  /** Reads the security associations with `reqid`. */
  securityAssociations(ns: Netns, reqid: number): readonly SecurityAssociation[];

  /** Why this kernel refuses a table, in nft's words; undefined if it would load it. Changes nothing. */
  tableError(table: NftTable): string | undefined;
  /** Whether `tableError` would find none. The main thread is free meanwhile. */
  acceptsTable(table: NftTable): Promise<boolean>;
  /** Reads whether these tables are loaded, and no outdated copy of a guard beside them. If not, says so for users. */
  tableMismatch(ns: Netns, tables: readonly NftTable[]): string | undefined;
  /**
   * The counters of one of our tables: named ones by name, those of set and map elements as `SET KEY` with decimal
   * numbers (`stopped 4097`). An element without a counter has zero. Empty if there is no such table.
   */
  nftCounters(
    ns: Netns,
    table: Pick<NftTable, "family" | "name">,
    /** `named` leaves out the elements, of which a table may have very many. */
    which?: "all" | "named",
  ): Promise<ReadonlyMap<string, { readonly packets: bigint; readonly bytes: bigint }>>;

  /** Reads the keys and values of a map in one of our tables, as nft writes them. Empty if there is no such map. */
  nftMap(ns: Netns, table: Pick<NftTable, "family" | "name">, name: string): Promise<ReadonlyMap<string, string>>;

  /** Reads the links of a namespace. */
  links(ns: Netns): readonly LinkInfo[];
  /** Undefined if there is no such link. */
  linkIndex(ns: Netns, name: string): number | undefined;
  /** Reads the permanent neighbours of a namespace, and the hosts behind its tunnels. */
  peers(ns: Netns): readonly PeerInfo[];
  /** Unicast routes of the main table. */
  routes(ns: Netns): readonly RouteInfo[];
  /** The source address that routing gives a packet to `destination`; undefined if there is no route. */
  sourceAddressFor(ns: Netns, destination: IpAddress): IpAddress | undefined;
  /** The link on which routing, with all its rules, reaches an address without a gateway; undefined if it does not. */
  neighbourLink(ns: Netns, packet: OutgoingDatagram): number | undefined;
  /** The routing rules of IPv4 and IPv6, each in their order. */
  routingRules(ns: Netns): readonly ListedRule[];
  /** Reads the entries of connection tracking, except those of closed connections. This takes long if there are many. */
  trackedConnections(ns: Netns): readonly TrackedConnection[];
  /** Counts the open connections whose destination was translated. The event loop runs meanwhile. */
  countTranslations(ns: Netns, signal: AbortSignal): Promise<readonly TranslatedConnections[]>;
  /** Undefined if the kernel does not report it. */
  conntrackUsage(ns: Netns): ConntrackUsage | undefined;
  /**
   * Reads the TCP sockets of a namespace: listening, opening and open ones, and those that ended within the last
   * minute. If there are very many, only some are returned.
   */
  tcpConnections(ns: Netns): readonly TcpConnection[];
  /** Reads only the listening ones, which takes no longer on a busy host. */
  tcpListeners(ns: Netns): readonly TcpConnection[];
  /** The number of TCP connections that the namespace's listeners have not accepted yet. */
  countUnaccepted(ns: Netns): number;
  /**
   * Calls `listener` on a later tick when an address of the namespace that other hosts can reach, or the way to them,
   * may have changed. The listener has to check again by itself, which lists all links. So it need not be called for the
   * addresses and routes of Weft's bridges on the host, of which there may be thousands.
   * A listener that throws a {KernelError} is called again after a second, also by the three methods below.
   *
   * @param isWanted if given, it decides about all addresses, and the listener needs no calls for routes.
   */
  watchAddresses(ns: Netns, listener: () => void, isWanted?: AddressFilter): Disposable;
  /** Calls `listener` on a later tick when a routing rule was added or removed. */
  watchRules(ns: Netns, listener: () => void): Disposable;
  /** Calls `listener` on a later tick when any route or routing rule has changed, or a redirect may have been removed. */
  watchForwarding(ns: Netns, listener: () => void): Disposable;
  /** Calls `listener` on a later tick when a link whose index is wanted may have changed, for example its carrier. */
  watchLinks(ns: Netns, isWanted: (index: number) => boolean, listener: () => void): Disposable;
  /**
   * Calls `listener` with the packets that rules in the namespace log to an NFLOG group. The listener keeps the
   * namespace alive until it is disposed, and then gets the packets that the kernel still had.
   * @throws {KernelError}
   */
  watchPacketLog(ns: Netns, group: number, listener: PacketLogListener): Disposable;
  /**
   * Opens sockets inside a namespace. UDP and SCTP sockets are bound; TCP sockets are bound and listening. The caller
   * gives the descriptor to `net` or `giveToDgram`, which then owns it. Non-blocking, close-on-exec.
   * @throws {KernelError} EADDRINUSE, EADDRNOTAVAIL, …
   */
  openSocket(ns: Netns, socket: SocketRequest): number;
  /**
   * Opens an unconnected, unbound socket inside a namespace. `icmp4` needs this process's group in ping_group_range.
   */
  openUnbound(ns: Netns, type: UnboundSocket): number;
  /**
   * Deletes connection-tracking entries, selected by the destination before translation and by who answers after it.
   * One call for many ports reads the table once. Returns how many it deleted. The event loop runs meanwhile, and
   * an entry is deleted in the turn in which the checks accepted it.
   */
  flushConntrack(ns: Netns, match: ConntrackMatch, signal: AbortSignal): Promise<number>;
  /** Deletes the UDP flows with this source before translation. On recent kernels it is quicker than `flushConntrack`. */
  flushUdpFlowsFrom(ns: Netns, source: IpAddress, signal: AbortSignal): Promise<void>;
  /**
   * Creates Docker's own chains for a name server inside a namespace, for programs that rewrite them. Does not change
   * existing ones.
   * @throws {KernelError}
   */
  ensureDnsChains(ns: Netns, chains: DnsChains): void;
  /** Sends one gratuitous ARP (IPv4) or unsolicited neighbour advertisement (IPv6). Best effort. */
  announce(ns: Netns, link: string, ip: IpAddress, mac: MacAddress): void;
  /** Sends whole Ethernet frames. Best effort. */
  sendFrames(ns: Netns, linkIndex: number, frames: Iterable<Uint8Array>): void;
  /**
   * Redirects the untagged IPv4 frames that have all `matches`, before the firewall sees them. `sweep` removes the
   * redirect unless one of its links is the peer of a claimed veth. Idempotent.
   * @throws {KernelError}
   */
  ensureRedirect(redirect: Redirect, matches: readonly FrameMatch[]): void;
  /** Idempotent. @throws {KernelError} */
  removeRedirect(redirect: Redirect): void;
  /** The redirects of a link's frames, also those of an earlier process. @throws {KernelError} */
  redirectsFrom(linkIndex: number): readonly Redirect[];
  /**
   * Makes a packet that leaves by the host's link `from` arrive once more at the link where it came in, if that is one
   * of `links`. So does a frame that is sent to a link's `returnAddress`. This lasts as long as `from`. Idempotent.
   * @throws {KernelError}
   */
  setReturns(from: number, links: readonly LinkInfo[]): void;
  /** Adds a link that the last `setReturns` did not have. Other links are not read. @throws {KernelError} */
  addReturns(from: number, link: Pick<LinkInfo, "index" | "name">): void;

  /** The outer ends of the veths that units have into a namespace. It reads nothing from the kernel. */
  outerEndsOf(path: string): readonly OuterEnd[];
  /** The bytes that have passed each of the host's shapers, by the names of their links. */
  shapedBytes(): ReadonlyMap<string, number>;
}

export interface OuterEnd {
  readonly ns: Netns;
  readonly name: string;
  readonly mtuBytes: number;
}

export interface KernelFailure {
  readonly unit: string;
  /** The step and the kernel's message. */
  readonly reason: string;
}

export interface OutgoingDatagram {
  readonly source: IpAddress;
  readonly destination: IpAddress;
  readonly portHostOrder: number;
}

/** The indexes of two links of the host: frames that arrive at the first leave by the second. */
export interface Redirect {
  readonly from: number;
  readonly to: number;
}

/** Four bytes of an Ethernet frame, read in network order. */
export interface FrameMatch {
  readonly offset: number;
  /** One of these must hold. There can be at most 85. */
  readonly anyOf: readonly { readonly mask: number; readonly value: number }[];
}

export interface SocketRequest {
  readonly type: "udp" | "tcp" | "sctp";
  readonly address: IpAddress;
  readonly portHostOrder: number;
  /** Whether a socket on `::` takes IPv4 too. The host's `net.ipv6.bindv6only` does not count either way. */
  readonly isDualStack?: boolean;
  /** Whether the host need not have the address yet. */
  readonly isFreeBind?: boolean;
}

/**
 * A kind of unbound socket. `icmp4` sends echo requests and gets their answers. UDP is missing on purpose: `dgram` sets
 * SO_REUSEADDR on a descriptor, and the kernel may then give two open sockets one port. Use `openSocket` with port 0.
 */
export type UnboundSocket = "tcp4" | "tcp6" | "icmp4";

/** One direction of the traffic between two encrypted hosts, with its counters. */
export interface SecurityAssociation {
  readonly source: IpAddress;
  readonly destination: IpAddress;
  readonly spi: number;
  readonly bytes: bigint;
  readonly packets: bigint;
  /** When the association was made. Like `usedAt`, in seconds since 1970. */
  readonly addedAt: number;
  readonly usedAt: number | undefined;
  /** Dropped packets: replayed, failed authentication, older than the window. */
  readonly replayed: number;
  readonly unauthentic: number;
  readonly outsideWindow: number;
}

export interface LinkInfo {
  readonly index: number;
  readonly name: string;
  /** `veth`, `bridge`, `vxlan`, …; undefined for physical devices. */
  readonly type: string | undefined;
  readonly up: boolean;
  readonly hasCarrier: boolean;
  readonly mtuBytes: number;
  readonly mac: MacAddress | undefined;
  readonly master: number | undefined;
  /** Whether Weft has made the link. This also holds if weftd was killed before the link was complete. */
  readonly isOurs: boolean;
  readonly addresses: readonly Cidr[];
  /** VNI of a vxlan device. */
  readonly vni: number | undefined;
  /** UDP port of a vxlan device. */
  readonly tunnelPort: number | undefined;
  /** The mode of a bond, as in linux/if_bonding.h. */
  readonly bondMode?: number;
}

export interface TcpConnection {
  /** Identifies the connection as long as it is open. */
  readonly id: string;
  readonly state: "listening" | "opening" | "open" | "ended";
  readonly local: { readonly address: IpAddress; readonly port: number };
  readonly remote: { readonly address: IpAddress; readonly port: number };
  /** How often the last packet was sent again because no answer came. */
  readonly retransmits: number;
  /** Bytes that the other end has acknowledged; 0 for ended connections. */
  readonly sentBytes: number;
  readonly receivedBytes: number;
  /** Bytes that the program has written, and that the other end has not acknowledged yet. */
  readonly queuedBytes: number;
  /** The time since data was last sent, or else since the connection was opened. It is as fine as the kernel's tick. */
  readonly sentAgoMs: number;
  readonly receivedAgoMs: number;
}

/** One direction of a tracked connection. */
export interface Tuple {
  readonly protocol: number;
  readonly source: IpAddress | undefined;
  readonly destination: IpAddress | undefined;
  readonly sourcePort: number | undefined;
  readonly destinationPort: number | undefined;
}

export interface TrackedConnection {
  readonly original: Tuple;
  readonly reply: Tuple;
  readonly mark: number;
  /** Whether more has passed than one request and its reply. */
  readonly isAssured: boolean;
}

/** The connection tracking of one namespace. */
export interface ConntrackUsage {
  readonly entries: number;
  /** How many new connections were dropped because another had the same addresses and ports after translation. */
  readonly failedInserts: number;
}

/** The headers of a packet that an nftables rule has logged. */
export interface LoggedPacket {
  /** The rule's `log prefix`. */
  readonly prefix: string;
  /** The IP protocol number. */
  readonly protocol: number;
  readonly source: IpAddress;
  readonly destination: IpAddress;
  /** Both are 0 for protocols without ports. */
  readonly sourcePort: number;
  readonly destinationPort: number;
  /** The time to live in IPv4. */
  readonly hopLimit: number;
  /** When the packet passed, in milliseconds since 1970. Older kernels only say so while a program captures packets. */
  readonly atMs?: number;
  /** The packet's first 128 bytes, if its rule has the prefix `withBytes`. */
  readonly bytes?: Uint8Array;
}

/** The `log prefix` of packets whose content the listener needs. */
export const withBytes = "bytes";

/** The kernel collects logged packets for this long, so that a busy network wakes the process twenty times a second. */
export const packetLogDelayMs = 50;

export type PacketLogListener = (batch: {
  readonly packets: readonly LoggedPacket[];
  /** Whether the socket's buffer has overflowed since the last batch. */
  readonly hasLostPackets: boolean;
}) => void;

export type PeerInfo =
  | { readonly kind: "neighbour"; readonly ip: IpAddress; readonly mac: MacAddress }
  | { readonly kind: "fdb"; readonly mac: MacAddress; readonly vtep: IpAddress };

/** A multipath route is one of these for each next hop. */
export interface RouteInfo {
  readonly destination: Cidr;
  readonly gateway: IpAddress | undefined;
  readonly link: string;
  /** Whether the kernel added the route with an address of the link, so that its network is directly on the link. */
  readonly isConnected: boolean;
}

/** A refusal by the kernel. Use `isExists`, `isNotFound` and `isBusy` instead of numbers. */
export class KernelError extends Error {
  readonly errno: number;
  readonly step: string;

  constructor(step: string, errno: number, detail: string) {
    super(`${step}: ${detail}`);
    this.name = "KernelError";
    this.step = step;
    this.errno = errno;
  }
}

const hasErrno = (error: unknown, ...numbers: number[]) =>
  error instanceof KernelError && numbers.includes(error.errno);
export const isExists = (error: unknown): boolean => hasErrno(error, 17);
/** True for ENOENT, ESRCH, ENODEV and EADDRNOTAVAIL. */
export const isNotFound = (error: unknown): boolean => hasErrno(error, 2, 3, 19, 99);
/** True for EBUSY and EADDRINUSE. */
export const isBusy = (error: unknown): boolean => hasErrno(error, 16, 98);

/** The destination of a tracked connection, and the address that answers for it. Without NAT the addresses are equal. */
export interface Translation {
  readonly address: IpAddress;
  readonly port: number;
  readonly backend: IpAddress;
}

export interface TranslatedConnections extends Translation {
  /** The IP protocol number. */
  readonly protocol: number;
  readonly count: number;
}

export interface ConntrackMatch {
  readonly protocol?: "tcp" | "udp";
  /** Matches if the destination port before translation is one of these. */
  readonly originalPorts?: ReadonlySet<number>;
  /** Like `originalPorts`, after translation. */
  readonly replyPorts?: ReadonlySet<number>;
  /** Checks the destination address before translation. */
  readonly isOriginalAddress?: (ip: IpAddress) => boolean;
  /** The source address before translation. */
  readonly originalSource?: IpAddress;
  /** Like `originalSource`, for many addresses. */
  readonly isOriginalSource?: (ip: IpAddress) => boolean;
  /** The address that answers after translation, which is the backend's. */
  readonly replySource?: IpAddress;
  /** Like `replySource`, for many addresses. */
  readonly isReplySource?: (ip: IpAddress) => boolean;
  readonly isTranslation?: (translation: Translation) => boolean;
  /** Whether to match only UDP flows, and TCP connections without a response. */
  readonly isHalfOpen?: boolean;
  /** Whether to match only flows that have had no reply, of any protocol. */
  readonly isUnreplied?: boolean;
  /** Whether to abort the local TCP sockets of the deleted entries too. Connections that both ends have closed stay. */
  readonly abortsSockets?: boolean;
}
