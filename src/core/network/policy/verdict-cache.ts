// Lets the packets of a busy TCP connection pass with one lookup. An entry counts only for the revision of the table that
// allowed it. It expires after a second, so that the flow log sees the connection again.
import type { IpFamily } from "../../../lib/base/ip.ts";
import { chain, loadRevision } from "../../kernel/mod.ts";
import { nftKeywords } from "../firewall/nft-keywords.ts";

/** Only one packet in so many makes an entry, so most short connections are spared that cost. */
const sampling = 16;

/**
 * The chain `cachedFAMILY` for TCP segments without SYN, and its set. If the set is full, packets are evaluated as usual.
 * @param evaluation the chain that returns only for a packet that may pass.
 */
export function verdictCache(family: IpFamily, evaluation: string): readonly string[] {
  const { ip, address } = nftKeywords(family);
  const key = `meta priority . ${ip} saddr . ${ip} daddr . th sport . th dport`;
  const type = `classid . ${address} . ${address} . inet_service . inet_service`;
  const clear = "meta priority set none";
  return [
    `set passed${family} { type ${type}; size 16384; flags dynamic,timeout; timeout 1s; }`,
    chain(`cached${family}`, [
      loadRevision,
      `${key} @passed${family} ${clear} accept`,
      `${clear} jump ${evaluation}`,
      `numgen random mod ${sampling} != 0 accept`,
      loadRevision,
      `add @passed${family} { ${key} }`,
      clear,
    ]),
  ];
}
