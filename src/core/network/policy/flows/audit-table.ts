/*
 * The table in an audited container. It reports what bridges cannot tell, once a minute for each sender and port:
 *
 *   calls to its own addresses   They pass no bridge, but they do when its service gets a second replica.
 *   multicast and broadcast      A bridge copies them to everybody, but only a group's members take them in.
 */
import { baseChain, chain, flowLogGroup, type NftTable, nftLines, nftTables } from "../../../kernel/mod.ts";

export const auditPrefixes = { ownCall: "own", multicast: "multicast" } as const;

function reportLines(prefix: string): readonly string[] {
  const families = [
    { ip: "ip", type: "ipv4_addr" },
    { ip: "ip6", type: "ipv6_addr" },
  ];
  const kinds = families.flatMap(({ ip, type }) => [
    {
      set: `${prefix}_ports_${ip}`,
      type: `${type} . inet_proto . inet_service`,
      match: "meta l4proto { tcp, udp, sctp }",
      key: `${ip} saddr . meta l4proto . th dport`,
    },
    {
      set: `${prefix}_others_${ip}`,
      type: `${type} . inet_proto`,
      match: "meta l4proto != { tcp, udp, sctp }",
      key: `${ip} saddr . meta l4proto`,
    },
  ]);
  const [limit, log] = ["limit rate 20/second burst 500 packets", `log prefix "${prefix}" group ${flowLogGroup}`];
  return [
    // The limit keeps the sets from filling up.
    ...kinds.map(({ set, type }) => `set ${set} { type ${type}; size 2048; flags dynamic,timeout; timeout 1m; }`),
    chain(
      `report_${prefix}`,
      kinds.map(({ set, match, key }) => `${match} ${key} != @${set} ${limit} add @${set} { ${key} } ${log}`),
    ),
  ];
}

export const auditTable: NftTable = {
  family: "inet",
  name: nftTables.audit.name,
  isWhole: true,
  body: nftLines([
    ...Object.values(auditPrefixes).flatMap(reportLines),
    baseChain(nftTables.audit, "input", [
      "meta l4proto { igmp, ipv6-icmp } accept",
      `meta pkttype { broadcast, multicast } goto report_${auditPrefixes.multicast}`,
      "iif != lo accept",
      "ip daddr 127.0.0.0/8 accept",
      "ip6 daddr ::1 accept",
      `tcp flags & (syn | ack) == syn goto report_${auditPrefixes.ownCall}`,
      `meta l4proto { udp, sctp } ct direction original goto report_${auditPrefixes.ownCall}`,
    ]),
  ]),
};
