/*
 * The chains by which only VXLAN devices send to the members' data port. Whatever else leaves with this host's address
 * would be taken for a frame of the network that it names. Pure.
 *
 * They go by the destination, and never by the VNI: rules see only the first segment of a packet (UDP_SEGMENT), and a
 * first fragment may end before the VNI.
 */
import { familyOf } from "../../../../../lib/base/ip.ts";
import { baseChain, chain, type NftLines, nftTables, underlayDevice } from "../../../../kernel/mod.ts";
import { nftKeywords } from "../../../firewall/nft-keywords.ts";
import type { DataPath } from "../../../model/data-path-address.ts";

/** The set of all addresses at which members are known to receive. */
export const destinationSet = "destinations";

/** A device's packets to its own IPv4 group have no input interface, so only the groups of protocols are closed there. */
const groups = { 4: "224.0.0.0/24", 6: "ff00::/8" } as const;

/** A device's packet costs one comparison of a name. */
export function localSenderRules({ address, portHostOrder }: DataPath): NftLines {
  const family = familyOf(address);
  const { ip, address: type } = nftKeywords(family);
  const toMember = `${ip} daddr @${destinationSet}`;
  const refuse = "counter name localSenders drop";
  return [
    `set ${destinationSet} { type ${type}; }`,
    "counter localSenders { }",
    // Only this hook tells a process with a forged source from a guest whose frames this host bridges.
    baseChain(nftTables.members, "sending", [
      `udp dport ${portHostOrder} meta skuid >= 0 ${toMember} fib saddr type != local ${refuse}`,
    ]),
    baseChain(nftTables.members, "leaving", [`udp dport ${portHostOrder} goto toDataPort`]),
    chain("toDataPort", [
      // At this hook, a tunnel's packet has the device that has wrapped it as its input interface.
      'meta iifkind "vxlan" accept',
      `oifname { "lo", "${underlayDevice}" } goto withoutDevice`,
      "fib daddr type broadcast goto withoutDevice",
      `${ip} daddr ${groups[family]} goto withoutDevice`,
      // A packet that this host only routes keeps its source, and the member checks that.
      `${toMember} fib saddr type local goto withoutDevice`,
    ]),
    // A process has sent the packet, or this host has forwarded it and translated its source.
    chain("withoutDevice", [`meta skuid >= 0 ${refuse}`, `iif != 0 ${refuse}`]),
  ];
}
