// Rules of the host table against sources that do not belong on a masqueraded bridge. They need no bridge filtering, and
// leave traffic between the members of a network alone.
import type { IpFamily } from "../../../lib/base/ip.ts";
import { addMark, baseChain, chain, marks, type NftLines, nftLines, nftTables } from "../../kernel/mod.ts";
import { nftKeywords } from "./nft-keywords.ts";

/** Spares other packets, above all VXLAN's, the lookup in a set of bridges. */
export const isFromBridge = 'meta iifkind "bridge"';

/**
 * The chain that sets `marks.forged`. Other chains drop by it, because this hook also sees bridged frames, and Linux before 5.19
 * checks the reverse path only here. A route of the administrator's allows a container to forward for a subnet. Policy
 * routing can hide the route to a bridge's own subnet, so the bridges' subnets pass anyway: they are masqueraded.
 * @param otherMarks rules for new connections. A chain of their own would slow down every packet.
 */
export function markForgedChain(family: IpFamily, otherMarks: NftLines = []): string {
  const hook = baseChain(nftTables.host, "markForged", [
    "ct state established,related accept",
    ...otherMarks,
    `${isFromBridge} iifname @translated goto checkSource`,
  ]);
  const check = chain("checkSource", [
    "fib saddr . iif oif exists accept",
    `iifname @bridges meta protocol . ${nftKeywords(family).ip} saddr @subnets accept`,
    addMark("meta", marks.forged),
  ]);
  return nftLines([hook, check]);
}
