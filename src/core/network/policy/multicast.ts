/*
 * Multicast and broadcast under `weft.allow.from`. A bridge copies such a packet for each port, and each copy passes the
 * filter table, which does not see the port. So this table writes the receiver's address into the copy's destination.
 * The filter table decides and reports by that address, and puts the group's back. Where rules may not write
 * headers, this table is left out, and bridge-table.ts drops all such packets to a container that limits its callers.
 */
import { type Cidr, familyOf, lastAddress } from "../../../lib/base/ip.ts";
import { baseChain, type NftElement, type NftTable, nftLines, nftTables } from "../../kernel/mod.ts";
import { vethName } from "../drivers/bridge/desired.ts";
import { joined, quoted } from "../firewall/host-table.ts";
import type { LocalMember } from "./members.ts";

export const multicastTable: NftTable = {
  family: "bridge",
  name: nftTables.policyMulticast.name,
  isWhole: true,
  body: nftLines([
    "map receivers4 { type ifname : ipv4_addr; }",
    "map receivers6 { type ifname : ipv6_addr; }",
    "set broadcasts { type ifname . ipv4_addr; }",
    baseChain(nftTables.policyMulticast, "forward", [
      "meta pkttype != broadcast meta pkttype != multicast accept",
      // These manage groups and neighbours, and are no calls.
      "meta l4proto { igmp, ipv6-icmp } accept",
      "ip daddr { 224.0.0.0/4, 255.255.255.255 } ip daddr set oifname map @receivers4",
      "ether type ip oifname . ip daddr @broadcasts ip daddr set oifname map @receivers4",
      "ip6 daddr ff00::/8 ip6 daddr set oifname map @receivers6",
    ]),
  ]),
};

export function multicastElements({ id, addresses }: LocalMember, subnets: readonly Cidr[]): readonly NftElement[] {
  const [table, port] = [{ family: multicastTable.family, table: multicastTable.name }, quoted(vethName(id))];
  return [
    ...addresses.map((value) => ({ ...table, set: `receivers${familyOf(value)}`, key: port, value })),
    ...subnets
      .filter(({ address }) => familyOf(address) === 4)
      .map((subnet) => ({ ...table, set: "broadcasts", key: joined(port, lastAddress(subnet)) })),
  ];
}
