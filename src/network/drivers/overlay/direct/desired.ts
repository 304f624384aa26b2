/*
 * The kernel objects of one network's direct path. Pure.
 *
 *   container ── bridge ─┬─ vxlan0
 *                        └─ direct0 ── veth on the host ── uplink ── the same on the other host
 *
 * A packet crosses the link with the containers' IP addresses and the hosts' hardware addresses. It passes both bridges
 * like any other, so policy, the source guard and the flow log need not know of it.
 *
 * A probe takes the same path and back. Between the veth and the bridge, its source is the other host's hardware address.
 */
import { type Cidr, formatCidr, type IpAddress, type MacAddress, parseMac } from "../../../../base/ip.ts";
import {
  baseChain,
  chain,
  deviceChain,
  type KernelObject,
  maxReadableSetSize,
  type Netns,
  type NftElement,
  type NftTable,
  nftLines,
  nftTables,
} from "../../../../kernel/mod.ts";
import { joined, quoted } from "../../../firewall/host-table.ts";
import type { Network } from "../../../model.ts";
import { vethName } from "../../bridge/desired.ts";
import { overlayNamespace, type Subnet, subnetsOf } from "../desired.ts";
import { parseOverlayOptions } from "../options.ts";
import { probeAddresses, probePorts, replyLifetimeMs } from "./probe.ts";
import type { Uplink } from "./uplink.ts";

export interface Layout {
  readonly ns: Netns;
  readonly bridge: string;
  readonly subnet: Cidr;
  readonly vni: number;
  readonly mtuBytes: number;
  readonly veth: string;
  readonly hostTable: string;
}

/** Only the first subnet has a direct path. */
export function layoutOf(network: Network, netnsDirectory: string): Layout {
  const { bridge, pool, vni } = subnetsOf(network)[0] as Subnet; // the network has an endpoint
  return {
    ns: overlayNamespace(network, netnsDirectory),
    bridge,
    subnet: pool.subnet,
    vni,
    mtuBytes: parseOverlayOptions(network.spec.options).mtuBytes,
    veth: vethName(network.id),
    hostTable: `${nftTables.directHost.name}${network.id.slice(0, 10)}`,
  };
}

const port = "direct0";
/** The bridge sends frames with this destination to the host. */
export const vethMac = parseMac("02:77:65:66:74:01");
/** They arrive with this one, so that the host's IP stack ignores them even if its table is missing. */
const unusedMac = parseMac("02:77:65:66:74:00");
/** The set of the hosts whose last reply is recent. The kernel fills it and lets it expire, also without weftd. */
export const workingSet = "working";
/** The explicit type excludes tagged frames, which would reach other VLANs of the link. */
const isTcp = "ether type ip ip protocol tcp";

export function linkObjects({ ns, bridge, mtuBytes, veth }: Layout): readonly KernelObject[] {
  const peer = { ns: "host", name: veth, mac: vethMac } as const;
  const link = { type: "veth", name: port, mtuBytes, master: bridge, isBound: true, hairpin: true, peer } as const;
  return [
    { kind: "link", ns, link },
    { kind: "sysctl", ns: "host", key: `net.ipv6.conf.${veth}.disable_ipv6`, value: "1" },
  ];
}

/** The table in the overlay's namespace, which chooses the path. */
export function bridgeTable({ subnet, vni }: Pick<Layout, "subnet" | "vni">): NftTable {
  const body = nftLines([
    "set local { type ether_addr . ipv4_addr; }",
    "map hosts { type ether_addr . ipv4_addr : ether_addr; }",
    "map macs { type ipv4_addr : ether_addr; }",
    `set ${workingSet} { type ether_addr; size ${maxReadableSetSize}; flags dynamic,timeout; timeout ${replyLifetimeMs}ms; }`,
    baseChain(nftTables.direct, "choosing", [
      `iifname "${port}" goto arriving`,
      `${isTcp} ether saddr . ip saddr @local ether daddr set ether daddr . ip daddr map @hosts goto toHost`,
      `ether daddr ${vethMac} drop`,
    ]),
    chain("toHost", [
      `ether daddr @${workingSet} ether daddr set ${vethMac} accept`,
      "ether daddr set ip daddr map @macs accept",
      "drop",
    ]),
    chain("arriving", [
      `${isTcp} ip saddr != ${probeAddresses(subnet).source} accept`,
      `${isTcp} tcp sequence ${vni} goto probe`,
      "drop",
    ]),
    chain("probe", [
      `ether daddr ${vethMac} accept`,
      `tcp dport ${probePorts.request} tcp dport set ${probePorts.reply} ether daddr set ${vethMac} accept`,
      `tcp dport ${probePorts.reply} update @${workingSet} { ether saddr }`,
      "drop",
    ]),
    baseChain(nftTables.direct, "leaving", [
      `ether daddr ${vethMac} oifname "${port}" ether daddr set ${unusedMac} accept`,
      `ether daddr != ${vethMac} oifname != "${port}" accept`,
      "drop",
    ]),
  ]);
  return { family: "bridge", name: nftTables.direct.name, body, isWhole: true };
}

/** The table on the host. Rules hold links by index, so the body changes when one is created again. */
export function hostTable(
  { subnet, veth, hostTable: name }: Pick<Layout, "subnet" | "veth" | "hostTable">,
  { uplink, vethIndex }: { readonly uplink: Uplink; readonly vethIndex: number },
): NftTable {
  const { source, destination } = probeAddresses(subnet);
  const isProbe = `ip saddr ${source} ip daddr ${destination}`;
  const send = `ether saddr set ${uplink.mac} fwd to ${uplink.index}`;
  const body = nftLines([
    "map local { type ipv4_addr : ether_addr; }",
    "map hosts { type ipv4_addr : ether_addr; }",
    "map sources { type ether_addr . ipv4_addr : ether_addr; }",
    "set nodes { type ether_addr; }",
    deviceChain(nftTables.directHost, { name: "sending", device: quoted(veth) }, [
      `${isTcp} ether daddr set ip daddr map @hosts ${send}`,
      `${isTcp} ${isProbe} ether saddr @nodes ether daddr set ether saddr ${send}`,
      "drop",
    ]),
    deviceChain(nftTables.directHost, { name: "receiving", device: quoted(uplink.name) }, [
      `${isTcp} ip daddr ${formatCidr(subnet)} meta pkttype host goto fromLink`,
    ]),
    chain("fromLink", [
      "ether saddr set ether saddr . ip saddr map @sources goto deliver",
      `${isProbe} ether saddr @nodes fwd to ${vethIndex}`,
      // The host would send these to its default gateway.
      `${isProbe} drop`,
      `ether saddr @nodes ip saddr ${formatCidr(subnet)} drop`,
    ]),
    chain("deliver", [`ether daddr set ip daddr map @local fwd to ${vethIndex}`, "drop"]),
  ]);
  return { family: "netdev", name, body, isWhole: true, isGuard: true };
}

/** An endpoint on the direct path. */
export interface Member {
  readonly ip: IpAddress;
  readonly mac: MacAddress;
  /** Undefined for this host. */
  readonly host: { readonly mac: MacAddress; readonly vtep: IpAddress } | undefined;
}

export interface MemberElements {
  readonly inBridge: readonly NftElement[];
  readonly onHost: readonly NftElement[];
}

export function memberElements(layout: Layout, { ip, mac, host }: Member): MemberElements {
  const bridge = { family: "bridge", table: nftTables.direct.name } as const;
  const netdev = { family: "netdev", table: layout.hostTable } as const;
  if (host === undefined) {
    return {
      inBridge: [{ ...bridge, set: "local", key: joined(mac, ip) }],
      onHost: [{ ...netdev, set: "local", key: ip, value: mac }],
    };
  }
  return {
    inBridge: [
      { ...bridge, set: "hosts", key: joined(mac, ip), value: host.mac },
      { ...bridge, set: "macs", key: ip, value: mac },
    ],
    onHost: [
      { ...netdev, set: "hosts", key: ip, value: host.mac },
      { ...netdev, set: "sources", key: joined(host.mac, ip), value: mac },
    ],
  };
}

export function nodeElements(layout: Layout, macs: Iterable<MacAddress>): readonly NftElement[] {
  return Array.from(new Set(macs), (key) => ({ family: "netdev", table: layout.hostTable, set: "nodes", key }));
}

export function tableObjects(
  table: NftTable,
  { ns, parts }: { readonly ns: Netns; readonly parts: ReadonlyMap<string, readonly NftElement[]> },
): readonly KernelObject[] {
  return [
    { kind: "nft-table", ns, table },
    { kind: "nft-elements", ns, group: { family: table.family, table: table.name, name: "members", parts } },
  ];
}
