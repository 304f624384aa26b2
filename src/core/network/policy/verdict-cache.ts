// Lets the segments of established TCP connections pass with one lookup. A verdict depends only on the two addresses and
// the server's port, so one entry serves all such connections, in both directions. It counts only for the revision of the
// table that allowed it. It expires after a second, so that the flow log sees a long connection again.
import type { IpFamily } from "../../../lib/base/ip.ts";
import { chain, hasMark, hex, loadRevision, marks } from "../../kernel/mod.ts";
import { nftKeywords } from "../firewall/nft-keywords.ts";

/** Only one packet in so many makes an entry, so a client that calls many ports once is mostly spared that cost. */
const sampling = 16;

/** Most packets are of this kind, and need none of the hook's rules before their evaluation. */
export const isOpenTcp = "meta l4proto tcp ct state established meta pkttype host";

/** For each tuple of connection tracking, matches the segments of connections in which it leads to the server. */
const leadsToServer = {
  original: `ct mark & ${hex(marks.reversed.value)} == 0`,
  // The evaluation drops a SYN in such a connection.
  reply: `${hasMark("ct", marks.reversed)} tcp flags & syn == 0`,
} as const;

/**
 * The cache's set and chains, and the rules that lead established TCP there. If the set is full, packets are evaluated as usual.
 * @param evaluation the chain that returns only for a packet that may pass.
 */
export function verdictCache(family: IpFamily, evaluation: string) {
  const { ip, address } = nftKeywords(family);
  const type = `classid . ${address} . ${address} . inet_service`;
  const clear = "meta priority set none";

  const chains = Object.entries(leadsToServer).map(([tuple, isClientFirst]) => {
    const key = `meta priority . ct ${tuple} ${ip} saddr . ct ${tuple} ${ip} daddr . ct ${tuple} proto-dst`;
    return chain(`cached_${tuple}${family}`, [
      loadRevision,
      // nft needs the protocol to know the type of a tracked port.
      `meta l4proto tcp ${key} @passed${family} ${clear} accept`,
      `${clear} jump ${evaluation}`,
      `numgen random mod ${sampling} != 0 accept`,
      loadRevision,
      // The evaluation may just have found that the connection is reversed.
      `meta l4proto tcp ${isClientFirst} add @passed${family} { ${key} }`,
      clear,
    ]);
  });

  return {
    declarations: [`set passed${family} { type ${type}; size 16384; flags dynamic,timeout; timeout 1s; }`, ...chains],
    rules: Object.entries(leadsToServer).map(
      ([tuple, match]) => `meta nfproto ipv${family} ${isOpenTcp} ${match} goto cached_${tuple}${family}`,
    ),
  };
}
