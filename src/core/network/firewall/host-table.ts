import type { IpFamily } from "../../../lib/base/ip.ts";
import {
  addMark,
  baseChain,
  chain,
  dropUnlessReady,
  hasMark,
  hex,
  type KernelObject,
  marks,
  type Netns,
  type NftLines,
  nftLines,
  nftTables,
  readyMarker,
  removeMark,
} from "../../kernel/mod.ts";
import { aliasDeclarations, aliasRange, isForProxy } from "./client-aliases.ts";
import { isFromBridge, markForgedChain } from "./forged-sources.ts";
import { hairpinRules } from "./hairpin.ts";
import { dropUnhidden, hideOutsideClient, isRelayed } from "./hidden-clients.ts";
import { limitedPortRules } from "./limited-ports.ts";
import { nftKeywords } from "./nft-keywords.ts";
import {
  exitLink,
  inheritObeying,
  obeyingInput,
  obeyingPostrouting,
  obeyingPrerouting,
  obeyingSets,
} from "./obey-input.ts";

/** Sets and maps of the host table. Everything that changes with networks, endpoints and ports is an element of one. */
type HostSet =
  /** All bridges of ours. Only IPv6 has another kind of link here, the mesh's uplink. */
  | "bridges"
  /** `br . br` for every bridge: traffic that leaves through the bridge it came from. */
  | "own"
  /** `br . br` for bridges whose containers may talk to each other. */
  | "icc"
  | "internal"
  | "masquerading"
  /** Bridges that Weft has created. Router advertisements from them do not reach the host. */
  | "created"
  /** Those of them that masquerade, in any family. Forged sources do not leave them (forged-sources.ts). */
  | "translated"
  /**
   * `ip . subnet`. The first part is always the same: libnftables reads a whole set of plain intervals for each
   * change, but not one with two parts.
   */
  | "subnets"
  /** `address . protocol . port` of containers, reachable through a published port. */
  | "published"
  /**
   * `address . address` of containers with published ports. A container that calls its own port needs another source
   * address.
   */
  | "self"
  /** Published on a loopback address: never reachable from outside. */
  | "loopback"
  /** Maps: `protocol . port` or `address . protocol . port` on the host to `address . port` of a container. */
  | "everywhere"
  | "addressed"
  /** For limited-ports.ts. */
  | "limited"
  | "limitedTo"
  | "learntLimited"
  | "learntLimitedTo"
  | "limitedRelayed"
  | "learntAnyInterface"
  /** Bridges whose containers can be reached by routing, on all ports. */
  | "unprotected"
  /** Bridges whose containers answer pings from anywhere. Their published ports are in `direct`. */
  | "routed"
  /** `interface . bridge`: traffic from this interface may go directly to published ports. */
  | "trusted"
  /** `address . protocol . port` of containers, reachable without translation. */
  | "direct"
  /**
   * `address . address . protocol . port`: linked containers, for bridges whose containers may not talk to each
   * other.
   */
  | "linked"
  /** Map: bridge to the source address of its outgoing traffic. */
  | "sources"
  /** Published ports that obey the host's input rules: `protocol . port` or `address . protocol . port`. */
  | "obeying"
  | "obeyingAt"
  /** The same for the mesh. After a restart, these must stay for as long as those of `learntMesh`. */
  | "learntObeying"
  /** For return-hops.ts. */
  | "returnHops"
  /** For hairpin.ts: the public addresses of all nodes and of this one. */
  | "public"
  | "ownPublic"
  /** Has the table's protocol while iptables' FORWARD drops packets with `marks.isolated` (forward-rule.ts). */
  | "deferred"
  /** UDP ports of this swarm's tunnels, to which containers must not send. */
  | "tunnels"
  /** Addresses of the routing mesh's sandbox. */
  | "meshes"
  /** `ip . subnet` of the ingress network. */
  | "ingress"
  /** For client-aliases.ts. */
  | "learntAliased"
  /**
   * The mesh's published ports: a map from `protocol . port` to `address . port` of its sandbox, and a set. Filled
   * from gossip.
   */
  | "learntMesh"
  | "learntMeshPorts";

interface HostTableOptions {
  readonly obeysInput: boolean;
  readonly writesHeaders?: boolean;
  readonly directRouting?: boolean;
}

/**
 * The host's table for one family. Chains are fixed and all data is in sets and maps, so an endpoint or port costs one
 * element. In `forward`, traffic that does not concern containers is accepted first, so a host that routes for others
 * is not affected. `ct status dnat` with the published set keeps the LAN from routing directly to a container, like
 * Docker 28's raw rules. The priority is just before `filter`, where foreign chains read the mark. Every packet of the
 * host passes `guard`, so it compares addresses, and looks into sets only for what concerns loopback.
 */
export function hostTable(
  family: IpFamily,
  { obeysInput, writesHeaders = false, directRouting = false }: HostTableOptions,
): KernelObject {
  const { ip, address } = nftKeywords(family);
  const icmp = family === 4 ? "icmp" : "ipv6-icmp";
  const loopback = family === 4 ? "127.0.0.0/8" : "::1";
  // Link-local sources are never translated, because replies could not find the way back (reference:
  // network-data-plane 9.3). Traffic from ::1 cannot leave the loopback interface, so it is relayed
  // (portmapping/relay.ts).
  const untranslated = family === 4 ? [] : ["ip6 saddr fe80::/10 return", "ip6 daddr ::1 return"];
  const isForged = `meta mark & ${hex(marks.forged.value | marks.bypass.value)} == ${hex(marks.forged.value)} iifname @translated`;
  // Programs such as dhcpcd read advertisements whatever `accept_ra` says.
  const noRouters = family === 6 && "icmpv6 type nd-router-advert iifname @created drop";
  const hairpin = family === 4 ? hairpinRules({ passesInput: obeysInput && writesHeaders }) : undefined;
  const limited = limitedPortRules(family, { obeysInput, untranslated });
  const body = nftLines([
    "set bridges { type ifname; }",
    "set own { type ifname . ifname; }",
    "set icc { type ifname . ifname; }",
    "set internal { type ifname; }",
    "set masquerading { type ifname; }",
    "set created { type ifname; }",
    "set translated { type ifname; }",
    `set subnets { type ether_type . ${address}; flags interval; }`,
    `set published { type ${address} . inet_proto . inet_service; }`,
    `set self { type ${address} . ${address}; }`,
    `set loopback { type ${address} . inet_proto . inet_service; }`,
    "set unprotected { type ifname; }",
    "set routed { type ifname; }",
    "set trusted { type ifname . ifname; }",
    `set direct { type ${address} . inet_proto . inet_service; }`,
    "set deferred { type ether_type; }",
    "set tunnels { type inet_service; }",
    `set linked { type ${address} . ${address} . inet_proto . inet_service; }`,
    `map sources { type ifname : ${address}; }`,
    `map everywhere { type inet_proto . inet_service : ${address} . inet_service; }`,
    `map addressed { type ${address} . inet_proto . inet_service : ${address} . inet_service; }`,
    ...(obeysInput ? obeyingSets(family) : []),
    `set meshes { type ${address}; }`,
    `set ingress { type ether_type . ${address}; flags interval; }`,
    `map learntMesh { type inet_proto . inet_service : ${address} . inet_service; }`,
    `set learntMeshPorts { type ${address} . inet_proto . inet_service; }`,
    ...(family === 4 ? aliasDeclarations : []),
    hairpin?.declarations ?? false,
    limited.declarations,
    readyMarker,
    baseChain(nftTables.host, "guard", [
      `${ip} daddr ${loopback} goto toLoopback`,
      `${ip} saddr ${loopback} iifname @bridges drop`,
    ]),
    chain("toLoopback", [
      "iifname @bridges drop",
      `iifname != "lo" ${ip} daddr . meta l4proto . th dport @loopback drop`,
    ]),
    markForgedChain(family, hairpin?.marking),
    baseChain(nftTables.host, "prerouting", [
      hairpin?.beforeInput ?? false,
      ...(obeysInput ? obeyingPrerouting(family) : []),
      "fib daddr type local jump publish",
      hairpin?.prerouting ?? false,
      ...limited.prerouting,
    ]),
    baseChain(nftTables.host, "output", ["fib daddr type local jump publish", ...limited.output]),
    chain("publish", [
      ...untranslated,
      `dnat ${ip} to ${ip} daddr . meta l4proto . th dport map @addressed`,
      `dnat ${ip} to meta l4proto . th dport map @everywhere`,
      `dnat ${ip} to meta l4proto . th dport map @learntMesh`,
    ]),
    baseChain(nftTables.host, "postrouting", [
      `${isRelayed} ${hideOutsideClient(family)}`,
      hairpin?.postrouting ?? false,
      `ct status dnat ${ip} daddr @meshes goto toMesh`,
      `${ip} saddr . ${ip} daddr @self masquerade`,
      "ct status dnat iifname . oifname @own masquerade",
      "iifname . oifname @own accept",
      obeysInput && obeyingPostrouting(family),
      `${isFromBridge} meta protocol . ${ip} saddr @subnets snat ${ip} to iifname map @sources`,
      `${ip} saddr ${loopback} oifname @bridges masquerade`,
    ]),
    chain("toMesh", meshPostrouting(family)),
    baseChain(nftTables.host, "outgoing", [
      "iifname != @masquerading accept",
      "iifname . oifname @own accept",
      `meta protocol . ${ip} saddr @subnets masquerade`,
      // The first packet decides, so a connection that misses its subnet would never be translated.
      dropUnlessReady,
    ]),
    baseChain(nftTables.host, "forward", [
      `${isForged} iifname . oifname != @own drop`,
      "iifname != @bridges oifname != @bridges accept",
      `${hasMark("meta", marks.bypass)} goto allow`,
      "udp dport @tunnels iifname @bridges oifname != @bridges drop",
      "ct status assured goto allow",
      // Containers do not know the MTU of the host's route, and their peers may never get an ICMP error.
      "tcp flags & syn == syn iifname . oifname != @own tcp option maxseg size set rt mtu",
      "ct state established,related goto allow",
      // NAT skips a packet of a connection that is no longer tracked, so it would leave with its private address.
      `ct state invalid iifname @translated oifname != @bridges meta protocol . ${ip} saddr @subnets drop`,
      "iifname . oifname @icc goto allow",
      `${ip} saddr . ${ip} daddr . meta l4proto . th dport @linked goto allow`,
      "iifname @internal drop",
      "oifname @internal drop",
      `ct status dnat oifname @bridges ${ip} daddr . meta l4proto . th dport @published goto allow`,
      `ct status dnat oifname @bridges ${ip} daddr . meta l4proto . th dport @learntMeshPorts goto allow`,
      "oifname != @bridges goto allow",
      "oifname @unprotected goto allow",
      `oifname @routed meta l4proto ${icmp} goto allow`,
      `${ip} daddr . meta l4proto . th dport @direct goto allow`,
      `iifname . oifname @trusted ${ip} daddr . meta l4proto . th dport @published goto allow`,
      "goto refuse",
    ]),
    baseChain(nftTables.host, "unmark", [dropUnhidden, ...unmarkingRules]),
    chain("refuse", refusalRules(directRouting)),
    chain("defer", [`${addMark("meta", marks.isolated)} accept`]),
    baseChain(nftTables.host, "toTunnels", [
      `meta l4proto udp ${family === 4 ? isFromBridge : ""} iifname @bridges udp dport @tunnels drop`,
      `${isForged} meta pkttype host drop`,
      noRouters,
    ]),
    chain("allow", [`${addMark("meta", marks.forward)} accept`]),
    obeysInput && obeyingInput(family, { otherMatches: limited.obeying, beforeCopy: hairpin?.afterInput ?? [] }),
  ]);
  return {
    kind: "nft-table",
    ns: "host",
    table: {
      family: ip,
      name: nftTables.host.name,
      body,
      readyAfter: "replacement",
      ...(obeysInput && { inherit: inheritObeying }),
    },
  };
}

/** The operator's rules in POSTROUTING may compare a packet's whole mark, or save it for routing the replies. */
const unmarkingRules: NftLines = [
  "meta mark 0 accept",
  ...[marks.forward, marks.isolated, marks.closed].map(
    (mark) => `${hasMark("meta", mark)} ${removeMark("meta", mark)} accept`,
  ),
];

/**
 * Rules for a packet to a container that nothing has allowed. As with Docker 28, the operator's rules in iptables can
 * accept it, unless it was routed to a network that allows no direct routing.
 */
function refusalRules(directRouting: boolean): NftLines {
  return [
    "meta protocol != @deferred drop",
    directRouting && "goto defer",
    "ct status dnat goto defer",
    "iifname . oifname @own goto defer",
    "iifname . oifname @trusted goto defer",
    "oifname @routed goto defer",
    "drop",
  ];
}

/**
 * Rules for the mesh's clients on this host. The bridge's address becomes their source, because nobody else could
 * answer them. Outside clients with an address of a bridge or of the ingress subnet are hidden: the mesh's sandbox would
 * send their answers into that network. For HTTP proxies they get an alias instead, and cannot bring their own. So that
 * no router can pose as an outside client, other sources from a bridge are hidden too.
 */
function meshPostrouting(family: IpFamily): NftLines {
  const { ip } = nftKeywords(family);
  // A container's packet has no interface here if it was bridged, and another one if it has passed the input rules.
  const isFromOutside = `iif != 0 iifname != "${exitLink}"`;
  const aliasRules = [
    `${isForProxy} ${isFromOutside} meta protocol . ip saddr @subnets goto aliasClient`,
    `${isForProxy} meta protocol . ip saddr @ingress goto aliasClient`,
    `ip saddr ${aliasRange} ${isForProxy} goto aliasClient`,
  ];
  const hasBridgeAddress = `meta protocol . ${ip} saddr @subnets`;
  const hide = hideOutsideClient(family);
  return [
    "fib saddr type local masquerade",
    `iifname @bridges ${hasBridgeAddress} masquerade`,
    `iifname @bridges ${hide}`,
    ...(family === 4 ? aliasRules : []),
    `${isFromOutside} ${hasBridgeAddress} ${hide}`,
    `${hasBridgeAddress} masquerade`,
    `meta protocol . ${ip} saddr @ingress ${hide}`,
  ];
}

/** One element of the host table of `family`. */
export function hostElement(family: IpFamily, set: HostSet, key: string, value?: string): KernelObject {
  const ns: Netns = "host";
  const element = { family: nftKeywords(family).ip, table: nftTables.host.name, set, key };
  return { kind: "nft-element", ns, element: value === undefined ? element : { ...element, value } };
}

/** An interface name as nft writes it. */
export function quoted(name: string): string {
  return `"${name}"`;
}

/** `address . port` or `address . protocol . port`, in the order of the sets above. */
export function joined(...parts: readonly (string | number)[]): string {
  return parts.join(" . ");
}
