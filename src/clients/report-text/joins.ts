// The lines about hosts and LANs on a network, for `weft network update`, `inspect`, `weft deploy` and the dashboard. Pure.
import type { NetworkJoins } from "../../server/api/mod.ts";

export function describeJoins(joins: NetworkJoins | undefined): readonly string[] {
  if (joins === undefined) return [];
  const lines: string[] = [];
  if (joins.connectsHost) {
    lines.push(`The nodes' hosts have joined. They find a service or container as NAME.${joins.domain}.`);
  }
  if (joins.lan.length > 0) lines.push(...describeLan(joins));
  return lines;
}

function describeLan({ lan, domain, routes, nextHops, nameServer }: NetworkJoins): readonly string[] {
  const [best] = nextHops;
  const needed = routes.length === 1 ? "this route" : "these routes";
  const ifLost = "Any node can be the next hop. A floating address outlives its node: see 'weft address add'.";
  return [
    `The machines of ${lan.join(", ")} have joined. Their router, or each machine, needs ${needed}:`,
    ...routes.map((subnet) => `  ip route add ${subnet} via ${best?.address ?? "NODE"}`),
    "A machine that lacks a route cannot answer the network's containers, even if it did before.",
    ...(best?.node === "" ? [] : [ifLost]),
    `Their name server must forward ${domain} to ${nameServer}. For dnsmasq:`,
    `  server=/${domain}/${nameServer}`,
  ];
}
