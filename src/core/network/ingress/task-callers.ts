/*
 * Gives a task's replies over UDP and SCTP the address that was called. A socket that is bound to all addresses would
 * use the one that routes to the client, which connection tracking would not recognise. Rules cannot look into
 * connection tracking before it has seen a packet, so a set repeats its entries, for about as long as they last.
 */
import { familyOf, type IpAddress } from "../../../lib/base/ip.ts";
import {
  baseChain,
  chain,
  hasMark,
  marks,
  type NftLines,
  nftTables,
  type TrackedConnection,
} from "../../kernel/mod.ts";
import { joined } from "../firewall/host-table.ts";
import { nftKeywords } from "../firewall/nft-keywords.ts";

/** The most callers of a task. Only those that exist take memory, about 100 bytes each. */
export const maxCallers = 2 ** 20;
/** The name of the counter of packets whose caller did not fit into the set. */
export const overflowCounter = "callersOverflow";

const tcp = 6;
/** nft also needs this match to know the type of a tracked port. The comparison spares TCP the lookup. */
const datagrams = "meta l4proto != tcp meta l4proto { udp, sctp }";

/** The rule for packets of both directions. It must come after the source port has been translated. */
export const rememberCaller = `${datagrams} ${hasMark("ct", marks.entry)} jump remember`;

/** The set with its chains. A restart of weftd replaces the set, so it begins with the connections that are `open`. */
export function callerRules(address: IpAddress, open: readonly TrackedConnection[]): NftLines {
  const { ip, address: type } = nftKeywords(familyOf(address));
  const known = open.flatMap(({ reply: { protocol, source, destination, sourcePort = 0, destinationPort = 0 } }) =>
    protocol === tcp || source !== address || destination === undefined
      ? []
      : joined(destination, protocol, destinationPort, sourcePort),
  );
  const elements = known.length === 0 ? "" : ` elements = { ${known.join(", ")} };`;
  const caller = `ct reply ${ip} daddr . meta l4proto . ct reply proto-dst . ct reply proto-src`;
  return [
    `set callers { type ${type} . inet_proto . inet_service . inet_service; size ${maxCallers}; flags dynamic,timeout; timeout 3m;${elements} }`,
    `counter ${overflowCounter} { }`,
    chain("remember", [
      `${datagrams} ct status assured update @callers { ${caller} } return`,
      `${datagrams} update @callers { ${caller} timeout 30s } return`,
      `ct direction original counter name ${overflowCounter}`,
    ]),
    baseChain(nftTables.meshTask, "answer", [
      `${datagrams} ${ip} saddr != ${address} ${ip} daddr . meta l4proto . th dport . th sport @callers ${ip} saddr set ${address}`,
    ]),
  ];
}
