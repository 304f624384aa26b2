import type { Cidr, IpAddress, MacAddress } from "../../lib/base/ip.ts";
import type { Secret } from "../../lib/base/secret.ts";
import { nftTables } from "./data-plane/allocations.ts";

/** A network namespace: the one weftd itself lives in, or one kept alive by a bind-mounted file. */
export type Netns = "host" | { readonly path: string };

/**
 * Everything that we put into the kernel. Each object belongs to one unit (a network, an endpoint, a sandbox) and
 * carries our mark if the kernel has space for one (links: ifalias `weft:<unit>`; nftables: our own tables).
 */
export type KernelObject =
  /**
   * `yields`: processes inside may change their links, addresses and routes, and we do not correct them
   * (docs/decisions/network.md).
   */
  | { readonly kind: "netns"; readonly path: string; readonly yields?: boolean }
  | { readonly kind: "link"; readonly ns: Netns; readonly link: Link }
  | {
      readonly kind: "address";
      readonly ns: Netns;
      readonly link: string;
      readonly address: Cidr;
      readonly noDad?: boolean;
      /** Keeps the kernel from choosing this IPv6 address as the source of new connections (RFC 4862 s5.5.4). */
      readonly isDeprecated?: boolean;
    }
  | { readonly kind: "route"; readonly ns: Netns; readonly route: Route }
  | { readonly kind: "rule"; readonly ns: Netns; readonly rule: Rule }
  | {
      readonly kind: "neighbour";
      readonly ns: Netns;
      readonly link: string;
      readonly ip: IpAddress;
      readonly mac: MacAddress;
    }
  | {
      readonly kind: "fdb";
      readonly ns: Netns;
      readonly link: string;
      readonly mac: MacAddress;
      readonly vtep: IpAddress;
    }
  | { readonly kind: "sysctl"; readonly ns: Netns; readonly key: string; readonly value: string }
  /** The frames of this bridge pass the IP hooks of nftables, whatever the sysctls of br_netfilter say. */
  | { readonly kind: "bridge-filter"; readonly ns: Netns; readonly link: string }
  /** The root qdisc of one of our links. */
  | { readonly kind: "shaper"; readonly ns: Netns; readonly link: string; readonly shaper: Shaper }
  | { readonly kind: "diversion"; readonly ns: Netns; readonly link: string; readonly diversion: Diversion }
  | { readonly kind: "xfrm-state"; readonly ns: Netns; readonly state: XfrmState }
  | { readonly kind: "xfrm-policy"; readonly ns: Netns; readonly policy: XfrmPolicy }
  | { readonly kind: "nft-table"; readonly ns: Netns; readonly table: NftTable }
  | { readonly kind: "nft-element"; readonly ns: Netns; readonly element: NftElement }
  | { readonly kind: "nft-elements"; readonly ns: Netns; readonly group: NftElements };

export type Link =
  /** `up` is set last. A bridge with `mac` keeps it instead of using its lowest port's. */
  | { readonly type: "bridge"; readonly name: string; readonly mtuBytes: number; readonly mac?: MacAddress }
  /** `name` is in the object's namespace (a port of `master` if given); the other end is created in `peer.ns`. */
  | {
      readonly type: "veth";
      readonly name: string;
      readonly mtuBytes: number;
      readonly master?: string;
      /** Flags of a bridge port: isolated ports do not talk to each other; hairpin lets a port reach itself. */
      readonly isolated?: boolean;
      readonly hairpin?: boolean;
      /**
       * The bridge sends frames for the peer's hardware address to this port alone, and learns no other address from
       * it.
       */
      readonly isBound?: boolean;
      readonly peer: { readonly ns: Netns; readonly name: string; readonly mac: MacAddress };
    }
  /**
   * A vxlan device. It is created in the host namespace (where its UDP socket stays) and then moved into the object's
   * namespace.
   */
  | {
      readonly type: "vxlan";
      readonly name: string;
      readonly vni: number;
      readonly portHostOrder: number;
      readonly mtuBytes: number;
      readonly master?: string;
      readonly outerFamily: 4 | 6;
      /** The outer source address, so that it equals the gossiped tunnel endpoint (trap T2). Without it, routes decide. */
      readonly local?: IpAddress;
    }
  | { readonly type: "dummy"; readonly name: string; readonly mtuBytes: number }
  /** A frame that is diverted to an ifb passes its qdisc, and then goes on from where it was diverted. */
  | { readonly type: "ifb"; readonly name: string; readonly mtuBytes: number }
  /** With `isOfProgram`, wireguard-go has made the link at our request, and it is only marked and brought up. */
  | { readonly type: "wireguard"; readonly name: string; readonly mtuBytes: number; readonly isOfProgram: boolean }
  /** An 802.1Q sub-interface of `parent`, in the same namespace. */
  | VlanLink
  | MacvlanLink
  | IpvlanLink
  | AdoptedLink
  /** The loopback interface; it is only brought up. */
  | { readonly type: "loopback" };

/** Links with a parent. They have its MTU if none is given, and disappear with it. */
export interface VlanLink {
  readonly type: "vlan";
  readonly name: string;
  readonly parent: string;
  /** 1 to 4094. */
  readonly vlanId: number;
  readonly mtuBytes?: number;
}

/** A macvlan, created in the object's namespace. `parent` is a link of the host. */
export interface MacvlanLink {
  readonly type: "macvlan";
  readonly name: string;
  readonly parent: string;
  readonly mode: "bridge" | "private" | "vepa" | "passthru";
  /**
   * The hardware address. In mode passthru the parent's is used if none is given; otherwise the parent gets this one
   * too.
   */
  readonly mac?: MacAddress;
  readonly mtuBytes?: number;
}

/** An ipvlan, created in the object's namespace. `parent` is a link of the host, whose hardware address it shares. */
export interface IpvlanLink {
  readonly type: "ipvlan";
  readonly name: string;
  readonly parent: string;
  readonly mode: "l2" | "l3" | "l3s";
  /** How ipvlans of one parent reach each other: directly, not at all, or through the switch outside. */
  readonly flag: "bridge" | "private" | "vepa";
  readonly mtuBytes?: number;
}

/** A foreign interface: moved from the host's namespace, where it is called `from`, into the object's, and back. */
export interface AdoptedLink {
  readonly type: "adopted";
  readonly name: string;
  readonly from: string;
  /** The hardware address; the interface keeps its own if none is given. */
  readonly mac?: MacAddress;
  readonly mtuBytes?: number;
}

/**
 * A vxlan device copies multicast, broadcast and frames for unknown addresses to each host that has a forwarding entry
 * with this hardware address.
 */
export const floodMac = "00:00:00:00:00:00" as MacAddress;

/** A token bucket with a queue, which is fair among flows if the kernel has fq_codel. Sizes include Ethernet's header. */
export interface Shaper {
  /** Below 2^32. */
  readonly bytesPerSecond: number;
  /** So much may pass at once. A larger packet is segmented, or else dropped. */
  readonly burstBytes: number;
  readonly queueBytes: number;
}

export type LinkHook = "ingress" | "egress";

/** A tc filter that takes the frames at a hook of its link to a hook of a link in the same namespace. */
export interface Diversion {
  readonly hook: LinkHook;
  readonly to: { readonly link: string; readonly hook: LinkHook };
  /** A `returning` frame has arrived by the filter's own link. One that is not `from-target` has not arrived by `to`. */
  readonly frames: "all" | "returning" | "not-from-target";
}

export interface Route {
  readonly destination: Cidr;
  readonly gateway?: IpAddress;
  readonly link: string;
  readonly source?: IpAddress;
  /** The routing table; the main one (254) if none is given. */
  readonly table?: number;
  /** The largest packet on this route; the link's MTU if none is given. */
  readonly mtuBytes?: number;
  /** Makes the destination an IPv4 address of the namespace that no interface lists. It belongs into `localTable`. */
  readonly isLocal?: true;
}

/** Sends the packets that match all given fields to a routing table of their own. */
export interface Rule {
  /** The packets' family; IPv4 if none is given. */
  readonly family?: 4 | 6;
  /** With 0 the rule is for all packets, marked or not. */
  readonly mark?: number;
  readonly source?: Cidr;
  readonly destination?: Cidr;
  /** The number of the protocol above IP. */
  readonly protocol?: number;
  /** The ports of TCP and UDP, in host order. */
  readonly sourcePort?: number;
  readonly destinationPort?: number;
  /** 0 with an `action`. */
  readonly table: number;
  /** The table's routes with a prefix of at most this length do not count. */
  readonly suppressPrefixLength?: number;
  /** The rule does this instead of a lookup. */
  readonly action?: { readonly kind: "goto"; readonly priority: number } | { readonly kind: "unreachable" };
  /** Rules with lower numbers come first; the main table has 32766. */
  readonly priority: number;
}

/** Anybody's routing rule, as the kernel lists it. */
export interface ListedRule {
  readonly family: 4 | 6;
  readonly priority: number;
  /** Whether it acts on the packets that do not meet all of its conditions. */
  readonly isInverted: boolean;
  readonly source: Cidr | undefined;
  readonly inputLink: string | undefined;
  readonly mark: number | undefined;
  /** Whether its other conditions about the sender hold for a socket of root without a mark, a device or a VRF. */
  readonly matchesUnmarked: boolean;
  /** Its conditions about where a packet goes. */
  readonly packet: Pick<Rule, "destination" | "protocol" | "destinationPort">;
  /** Whether it has conditions that this type lacks, such as a source port. */
  readonly isOpaque: boolean;
  /** Undefined if it does nothing. */
  readonly action:
    | { readonly kind: "lookup"; readonly lookup: Pick<Rule, "table" | "suppressPrefixLength"> }
    | Rule["action"];
}

/**
 * One ESP security association (RFC 4303): transport mode, `rfc4106(gcm(aes))` with an ICV of 64 bits, no mark, no
 * selector, no hard limit, no replay window. States with our `reqid` are ours. (reference: network-data-plane 3.4)
 */
export interface XfrmState {
  readonly source: IpAddress;
  readonly destination: IpAddress;
  /** 32 bits, host order. */
  readonly spi: number;
  readonly reqid: number;
  /** 16 bytes of key and 4 of salt. */
  readonly aeadKey: Secret<Uint8Array>;
}

/**
 * UDP from `source` to `destination` and `portHostOrder` with the mark is encrypted by the state with `spi`
 * (direction out, priority 0, one ESP template in transport mode; reference: network-data-plane 3.5). Replaced in
 * place, so it is never missing.
 */
export interface XfrmPolicy {
  /** The unspecified address stands for all. */
  readonly source: IpAddress;
  readonly destination: IpAddress;
  readonly portHostOrder: number;
  /** The whole mark is compared (mask 0xffffffff). */
  readonly mark: number;
  readonly reqid: number;
  readonly spi: number;
}

/**
 * The names of sets and maps with facts from other nodes begin with this. After a start such sets keep their old
 * content until `sweepPeers`.
 */
export const learntSetPrefix = "learnt";

/**
 * One of our tables: sets, maps and chains with fixed rules, in nft's language. Replaced as a whole, in one transaction.
 * Elements of its named sets and maps are objects of their own and survive the replacement.
 */
export interface NftTable {
  readonly family: "ip" | "ip6" | "inet" | "bridge" | "netdev";
  readonly name: string;
  /** Text between the braces of `table FAMILY NAME { … }`. */
  readonly body: string;
  /** The links that the kernel looks up when it loads the table. The table is loaded again if one of them is new. */
  readonly links?: readonly string[];
  /** Whether the table's owner has all its elements. Unclaimed ones are then dropped when the table is replaced. */
  readonly isWhole?: boolean;
  /**
   * Set for rules on the host that must never be missing: a copy survives a flush, and the table is always repaired at
   * once.
   */
  readonly isGuard?: boolean;
  /** The body of a guard's copy, if it differs. The copy sees the same packets, so it must not log them again. */
  readonly copyBody?: string;
  /**
   * Set if the body has `readyMarker`. The marker is absent while the table is replaced, and with `change` also while
   * its elements change (nftables/ready-marker.ts).
   */
  readonly readyAfter?: "replacement" | "change";
  /** Set if the body has `revisionChain`. New elements in the named sets leave the number as it is. */
  readonly revision?: { readonly ignoresAdditionsTo: readonly string[] };
  /** Completes the elements that the table takes over from the one that it replaces. A listing lacks `roundRobin`. */
  readonly inherit?: (listed: readonly NftElement[]) => readonly NftElement[];
}

/** A set whose elements come from packets and expire can be read only if its declared size is at most this. */
export const maxReadableSetSize = 1024;

/** The names of our tables begin with this. */
export const tablePrefix = "weft";

/**
 * The names of tables that are filled from gossip some time after a start begin with this. Until then they keep their
 * old content, as long as their namespace is claimed.
 */
export const lateTablePrefix = nftTables.services.name;

/** An element of a named set or map in one of our tables. */
export interface NftElement {
  readonly family: NftTable["family"];
  readonly table: string;
  /** Set or map name. */
  readonly set: string;
  /** As nft writes it: `tcp . 8080`, `"br-1234"`. */
  readonly key: string;
  /** The value, for maps only: `172.17.0.2 . 80`, `jump something`. */
  readonly value?: string;
  /** Set by `withRoundRobin`. */
  readonly roundRobin?: RoundRobin;
}

/** Gives packets the numbers below `count` in turn, beginning at a random one. */
export interface RoundRobin {
  readonly count: number;
  readonly field: "mark" | "priority";
}

/**
 * Many elements of one table as one object. Parts are compared by identity first, and groups in several namespaces
 * can share them, so a change only costs the changed parts. No two parts or objects may name the same element.
 */
export interface NftElements {
  readonly family: NftTable["family"];
  readonly table: string;
  readonly name: string;
  readonly parts: ReadonlyMap<string, readonly NftElement[]>;
}

/** The identity of an object: two objects with the same key are two states of the same thing. */
export function objectKey(object: KernelObject): string {
  switch (object.kind) {
    case "netns":
      return `netns ${object.path}`;
    case "link":
      return `link ${nsKey(object.ns)} ${object.link.type === "loopback" ? "lo" : object.link.name}`;
    case "address":
      return `address ${nsKey(object.ns)} ${object.link} ${object.address.address}/${object.address.prefix}`;
    case "route":
      return `route ${nsKey(object.ns)} ${object.route.table ?? 254} ${object.route.destination.address}/${object.route.destination.prefix}`;
    case "rule":
      return `rule ${nsKey(object.ns)} ${object.rule.family ?? 4} ${object.rule.priority} ${describeRule(object.rule)}`;
    case "neighbour":
      return `neighbour ${nsKey(object.ns)} ${object.link} ${object.ip}`;
    case "fdb":
      return `fdb ${nsKey(object.ns)} ${object.link} ${object.mac === floodMac ? `flood ${object.vtep}` : object.mac}`;
    case "bridge-filter":
      return `bridge-filter ${nsKey(object.ns)} ${object.link}`;
    case "shaper":
      return `shaper ${nsKey(object.ns)} ${object.link}`;
    case "diversion":
      return `diversion ${nsKey(object.ns)} ${object.link} ${object.diversion.hook}`;
    case "sysctl":
      return `sysctl ${nsKey(object.ns)} ${object.key}`;
    case "xfrm-state":
      return `xfrm-state ${nsKey(object.ns)} ${object.state.source} ${object.state.destination} ${object.state.spi}`;
    case "xfrm-policy": {
      const { source, destination, portHostOrder, mark } = object.policy;
      return `xfrm-policy ${nsKey(object.ns)} ${source} ${destination} ${portHostOrder} ${mark}`;
    }
    case "nft-table":
      return `nft-table ${nsKey(object.ns)} ${object.table.family} ${object.table.name}`;
    case "nft-element":
      return `nft-element ${nsKey(object.ns)} ${object.element.family} ${object.element.table} ${object.element.set} ${object.element.key}`;
    case "nft-elements":
      return `nft-elements ${nsKey(object.ns)} ${object.group.family} ${object.group.table} ${object.group.name}`;
  }
}

/** A rule without its priority, such as `mark 7 table 7`. */
export function describeRule({
  mark,
  source,
  destination,
  protocol,
  sourcePort,
  destinationPort,
  table,
  suppressPrefixLength,
  action,
}: Rule): string {
  const to = destination && `${destination.address}/${destination.prefix}`;
  const fields = Object.entries({
    mark: mark || undefined,
    from: source && `${source.address}/${source.prefix}`,
    to,
    protocol,
    sport: sourcePort,
    dport: destinationPort,
    table: action === undefined ? table : undefined,
    suppress_prefixlength: suppressPrefixLength,
    action: action?.kind === "goto" ? `goto ${action.priority}` : action?.kind,
  });
  return fields.flatMap(([name, value]) => (value === undefined ? [] : `${name} ${value}`)).join(" ");
}

export function nsKey(ns: Netns): string {
  return ns === "host" ? "host" : ns.path;
}

/** The address of a namespace's name server, and its real ports. */
export interface DnsChains {
  readonly address: IpAddress;
  readonly udpPort: number;
  readonly tcpPort: number;
}
