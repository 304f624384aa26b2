/*
 * Hairpin NAT for the nodes' public IPv4 addresses, which many routers and providers lack. A container that calls a
 * published port at such an address is served by its own host. The server sees that address as the client, as it would
 * through a router. The rules are part of the host's table, and see only a connection's first packet.
 */
import { addMark, chain, hasMark, marks, nftLines } from "../../kernel/mod.ts";

export const hairpinRules = {
  declarations: nftLines([
    "set public { type ipv4_addr; }",
    "set ownPublic { type ipv4_addr; }",
    "set exclusive { type inet_proto . inet_service; }",
    chain("hairpin", [
      "meta l4proto . th dport @exclusive return",
      addMark("ct", marks.hairpin),
      "ip daddr @ownPublic dnat ip to meta l4proto . th dport map @everywhere",
      "dnat ip to meta l4proto . th dport map @learntMesh",
    ]),
  ]),
  prerouting: "ip daddr @public iifname @bridges fib daddr type != local jump hairpin",
  postrouting: `${hasMark("ct", marks.hairpin)} ct status dnat ct original ip daddr @public snat ip to ct original ip daddr`,
} as const;
