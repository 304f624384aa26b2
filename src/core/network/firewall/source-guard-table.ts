// The source guard: a table of the bridge family that lets a container's port pass only frames with the container's own
// addresses. Rules that trust a source address belong behind it.
import { createHash } from "node:crypto";
import { familyOf, type IpAddress, ipFromBytes, ipToBytes, type MacAddress, macToBytes } from "../../../lib/base/ip.ts";
import {
  baseChain,
  chain,
  type KernelObject,
  type Netns,
  type NftLines,
  type NftTable,
  nftLines,
  nftTables,
  type TableLayout,
} from "../../kernel/mod.ts";
import type { Endpoint } from "../model/model.ts";
import { joined, quoted } from "./host-table.ts";

/** The mode decides which frames the guard lets through a port. */
export type PortMode =
  /** Only the endpoint's own addresses. */
  | "strict"
  /** Any address, but no claim to the IPv4 or hardware address of a strict or trusted port. */
  | "router"
  /** Everything. For the routing mesh, which forwards with its clients' addresses. */
  | "trusted"
  /** Everything but router advertisements to the host. */
  | "open";

const tableName = nftTables.sourceGuard.name;

/** The table for one namespace. */
export function guardTable(ns: Netns): NftTable {
  const body = nftLines([
    portChecks(ns, { table: nftTables.sourceGuard }),
    "set open { type ifname; }",
    baseChain(nftTables.sourceGuard, "input", [
      "meta protocol ip accept",
      "iifname != @open accept",
      "meta protocol ip6 icmpv6 type nd-router-advert drop",
      "meta protocol { vlan, 0x88a8 } drop",
    ]),
  ]);
  return { family: "bridge", name: tableName, body };
}

interface PortCheckOptions {
  readonly table: TableLayout<"prerouting">;
  /** Rules for a listed port's frames, other than those from its IPv4 address on the network. */
  readonly furtherChecks?: NftLines;
}

/**
 * The sets and chains for all modes but `open`. On the host they see other programs' bridges too, so they look only at
 * listed ports. In an overlay's namespace they also drop tagged frames from other hosts.
 *
 * Tags are dropped because a frame with VLAN 0 skips br_netfilter, and its receiver takes it as untagged. `meta protocol`
 * is the type behind a frame's first tag.
 *
 * `@th,64,128` is the target of a neighbour advertisement (RFC 4861 s4.4). nft 1.0.2 has no name for it, and cannot
 * combine it with the port in one key. So a map gives a number for it first.
 */
export function portChecks(ns: Netns, { table, furtherChecks = [] }: PortCheckOptions): string {
  const listed = "iifname != @ports accept";
  const untagged = "ether type != ip ether type != { ip6, arp } drop";
  const fromTunnel = 'iifname "vxlan*" ether type ip accept';
  const isOwnIpv4 = "iifname . ether saddr . ip saddr @own4";
  // `own4` has the endpoint's address on the network, and link-local ones. Only the first may skip the further checks.
  const fromEndpoint = `ether type ip ip saddr != 169.254.0.0/16 ${isOwnIpv4} accept`;

  // Most ports of the host are not listed, and most ports of an overlay are.
  const firstRules = ns === "host" ? [listed, untagged, fromEndpoint] : [fromTunnel, fromEndpoint, untagged, listed];

  return nftLines([
    "set ports { type ifname; }",
    "set routers { type ifname; }",
    "set own4 { type ifname . ether_addr . ipv4_addr; }",
    "set own6 { type ifname . ether_addr . ipv6_addr; }",
    "map targetIds { typeof @th,64,128 : meta priority; }",
    "set ownTargets { type ifname . classid; }",
    "set protected4 { type ipv4_addr; }",
    "set protectedMacs { type ether_addr; }",
    baseChain(table, "prerouting", [
      ...firstRules,
      ...furtherChecks,
      `${isOwnIpv4} accept`,
      "iifname . ether saddr . arp saddr ip @own4 iifname . arp saddr ether . arp saddr ip @own4 accept",
      "icmpv6 type { nd-router-advert, nd-redirect } drop",
      "iifname @routers goto router",
      "icmpv6 type nd-neighbor-advert jump advertisement",
      "iifname . ether saddr . ip6 saddr @own6 accept",
      "drop",
    ]),
    chain("advertisement", [
      "meta priority set @th,64,128 map @targetIds iifname . meta priority @ownTargets meta priority set none return",
      "drop",
    ]),
    chain("router", ["ether saddr @protectedMacs drop", "arp saddr ip @protected4 drop"]),
  ]);
}

/** The elements for an endpoint whose veth pair has the end `port` on a bridge in `ns`. */
export function portElements(
  endpoint: Endpoint,
  { ns, port, mode }: { readonly ns: Netns; readonly port: string; readonly mode: PortMode },
): readonly KernelObject[] {
  const { mac } = endpoint;
  if (mac === undefined) return [];
  const element = (set: string, ...key: readonly string[]): KernelObject => ({
    kind: "nft-element",
    ns,
    element: { family: "bridge", table: tableName, set, key: joined(...key) },
  });
  const name = quoted(port);
  const { 4: ipv4, 6: ipv6 } = addressesOf(endpoint, mac);
  const checked = [element("ports", name), ...ipv4.map((address) => element("own4", name, mac, address))];
  const protectedFromRouters = [element("protectedMacs", mac), ...ipv4.map((one) => element("protected4", one))];
  switch (mode) {
    case "strict":
      return [
        ...checked,
        ...protectedFromRouters,
        ...ipv6.map((address) => element("own6", name, mac, address)),
        ...ipv6.flatMap((address) => {
          const { key, value } = targetId(address);
          const numbered = { family: "bridge", table: tableName, set: "targetIds", key, value } as const;
          return [{ kind: "nft-element", ns, element: numbered } as const, element("ownTargets", name, value)];
        }),
      ];
    case "router":
      return [...checked, element("routers", name)];
    case "trusted":
      return protectedFromRouters;
    case "open":
      return [element("open", name)];
  }
}

/** The number depends on the address alone, because endpoints on two bridges may share the element. */
function targetId(address: IpAddress): { readonly key: string; readonly value: string } {
  const bytes = Buffer.from(ipToBytes(address));
  const hash = createHash("sha256").update(bytes).digest();
  // nft lists a priority as two numbers, and has names for some whose halves are 0 or 0xffff.
  const half = (offset: number) => (1 + (hash.readUInt32BE(offset) % 0xfffe)).toString(16);
  return { key: `0x${bytes.toString("hex")}`, value: `${half(0)}:${half(4)}` };
}

/** All addresses of the endpoint's interface. With IPv6 the kernel adds a link-local one. */
function addressesOf({ ipv4, ipv6, request }: Endpoint, mac: MacAddress): Record<4 | 6, readonly IpAddress[]> {
  const given = [ipv4?.address, ipv6?.address, ...(request.linkLocal ?? [])].filter((one) => one !== undefined);
  const inFamily = (family: 4 | 6) => given.filter((address) => familyOf(address) === family);
  return { 4: inFamily(4), 6: inFamily(6).length === 0 ? [] : [...inFamily(6), linkLocalOf(mac)] };
}

/** RFC 4291 appendix A. */
function linkLocalOf(mac: MacAddress): IpAddress {
  const [first = 0, ...rest] = macToBytes(mac);
  const identifier = [first ^ 0x02, ...rest.slice(0, 2), 0xff, 0xfe, ...rest.slice(2)];
  return ipFromBytes(Uint8Array.of(0xfe, 0x80, 0, 0, 0, 0, 0, 0, ...identifier));
}
