// Rules of the host table against sources that do not belong on a masqueraded bridge. They need no bridge filtering, and
// leave traffic between the members of a network alone.
import type { IpFamily } from "../../base/ip.ts";
import { nftKeywords } from "./nft-keywords.ts";

/** The mark of a packet from a masqueraded bridge whose source the host does not route to that bridge. */
export const forgedMark = 0x08000000;

/**
 * The chain that sets `mark`. Other chains drop by it, because this hook also sees bridged frames, and Linux before 5.19
 * checks the reverse path only here. A route of the administrator's allows a container to forward for a subnet. Policy
 * routing can hide the route to a bridge's own subnet, so the bridges' subnets pass anyway: they are masqueraded.
 */
export function markForgedChain(family: IpFamily, mark: string): string {
  return `  chain markForged {
    type filter hook prerouting priority mangle; policy accept;
    ct state established,related accept
    iifname != @translated accept
    fib saddr . iif oif exists accept
    iifname @bridges meta protocol . ${nftKeywords(family).ip} saddr @subnets accept
    meta mark set meta mark or ${mark}
  }`;
}
