/*
 * Keeps apart the connections that reach a task through different nodes. A client may use one source port towards two
 * nodes, and both connections then arrive with the same addresses and ports. So each entry node has a zone of connection
 * tracking, for the original direction only. Replies share one zone, where the kernel finds the clash and gives the
 * second connection another source port.
 */
import { baseChain, nftTables } from "../../kernel/mod.ts";

/** The last two bytes of the sender's hardware address, which are those of its address on the ingress network. */
const entry = "@ll,80,16";

export function zoningChain(link: string): string {
  return baseChain(nftTables.meshTask, "zoning", [`iifname "${link}" ct original zone set ${entry}`]);
}
