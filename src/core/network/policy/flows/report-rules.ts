/*
 * The nftables rules that report connections to the flow log, and the prefixes by which the reports are recognized.
 * The limits are in the kernel, so a flood costs weftd no more than ordinary load.
 *
 *   first connection of a source, destination and port in a minute: always reported, within the sender's own limit
 *   further ones: each up to 100 a second, then one in 32, then one in 1024, with that number as its weight
 *   a connection that goes on: once a minute with the weight 0, so that one which is older than the table is seen too
 */
import { chain, flowLogGroup, hex, marks } from "../../../kernel/mod.ts";

/** `audited`: the connection passes, but would be refused if the rules were enforced. */
export const flowVerdicts = ["allowed", "audited", "refused"] as const;
export type FlowVerdict = (typeof flowVerdicts)[number];

/** The label that decides: the caller's `weft.allow.to`, or the callee's `weft.allow.from` or `weft.allow.clients`. */
export const flowSides = ["to", "from", "clients"] as const;
export type FlowSide = (typeof flowSides)[number];

const reversedMark = hex(marks.reversed.value);

/** The meaning of a logged packet's prefix. */
export type FlowReport =
  | {
      readonly kind: "connection";
      readonly verdict: FlowVerdict;
      readonly side: FlowSide;
      /** The number of connections that this packet stands for. */
      readonly weight: number;
      /** `reply`: the packet goes from the server to the client. */
      readonly direction: "original" | "reply";
      /** Set for a bridge's copy of a packet to a group, which its receiver may not have joined. */
      readonly isMulticast?: true;
    }
  /** The sender has called more different ports and addresses than are reported. */
  | {
      readonly kind: "overflow";
      readonly verdict: FlowVerdict;
      readonly side: FlowSide;
      readonly direction: "original" | "reply";
    };

const sampling = 32;
const weights = [1, sampling, sampling * sampling] as const;
const families = [
  { set: "4", header: "ip", type: "ipv4_addr" },
  { set: "6", header: "ip6", type: "ipv6_addr" },
] as const;

const reports = new Map<string, FlowReport>();

/** The report that a logged packet's prefix stands for; undefined if it is not ours. */
export function parseFlowPrefix(prefix: string): FlowReport | undefined {
  return reports.get(prefix);
}

function log(report: FlowReport): string {
  const prefix = Object.values(report).join(" ");
  reports.set(prefix, report);
  return `log prefix "${prefix}" group ${flowLogGroup}`;
}

/** @param report the statements that report a packet with a weight, and leave the chain. */
function sampled(report: (weight: number) => string): readonly string[] {
  return weights.flatMap((weight) => [
    ...(weight === 1 ? [] : [`numgen random mod ${sampling} != 0 return`]),
    `limit rate 100/second burst 500 packets ${report(weight)}`,
  ]);
}

/** Matches the first packet of a connection. */
const isNew = `ct status & confirmed == 0 ct mark & ${reversedMark} == 0`;

/** One rule for each way in which a packet can belong to its connection. */
function inBothDirections(statement: (direction: "original" | "reply") => string): readonly string[] {
  return [
    `ct mark & ${reversedMark} == 0 ct direction original ${statement("original")}`,
    `ct mark & ${reversedMark} == 0 ct direction reply ${statement("reply")}`,
    `ct mark & ${reversedMark} != 0 ct direction original ${statement("reply")}`,
    `ct mark & ${reversedMark} != 0 ct direction reply ${statement("original")}`,
  ];
}

function reportChains({ verdict, side, name, isMulticast }: Outcome, index: number): readonly string[] {
  const logged = (weight: number, direction: "original" | "reply" = "original") =>
    log({ kind: "connection", verdict, side, weight, direction, ...(isMulticast && { isMulticast }) });
  const chains = [
    chain(
      `${name}_open`,
      inBothDirections((direction) => logged(0, direction)),
    ),
    chain(
      `${name}_sampled`,
      sampled((weight) => `${logged(weight)} return`),
    ),
  ];
  const further = `${isNew} goto ${name}_sampled`;
  // Only the first copy finds the connection new, and protocols without ports, such as VRRP, have no place in the sets.
  const portless =
    isMulticast === true &&
    `meta l4proto != { tcp, udp, sctp } numgen random mod 4 == 0 limit rate 10/second goto ${name}_open`;
  // Clients can have any number of addresses, so they get no place in the sets.
  if (side === "clients") return [...chains, chain(name, [further, `limit rate 2/second goto ${name}_open`])];
  const byFamily = families.map(({ set, header }) => {
    const sender = `ct original ${header} saddr`;
    const receiver = `${isMulticast === true ? "" : "ct original "}${header} daddr`;
    const key = `meta priority . ${sender} . ${receiver} . meta l4proto . ct original proto-dst`;
    const hasPorts = "meta l4proto { tcp, udp, sctp }";
    const withinLimit = `update @report_senders${set} { meta priority . ${sender} limit rate 20/second burst 500 packets }`;
    return {
      test: `${hasPorts} ${key} != @report_seen${set} goto ${name}_unseen`,
      note: `${hasPorts} ${withinLimit} add @report_seen${set} { ${key} } goto ${name}_first`,
    };
  });
  return [
    ...chains,
    chain(`${name}_first`, [`${isNew} ${logged(1)} return`, `goto ${name}_open`]),
    chain(`${name}_unseen`, [
      ...byFamily.map(({ note }) => note),
      ...inBothDirections((direction) => `limit rate 10/second ${log({ kind: "overflow", verdict, side, direction })}`),
    ]),
    chain(name, [`meta priority set ${index + 1}`, ...byFamily.map(({ test }) => test), further, portless]),
  ];
}

interface Outcome {
  readonly verdict: FlowVerdict;
  readonly side: FlowSide;
  readonly name: string;
  /** Set for the copies of a packet to a group. They share one connection, and each has its receiver's address. */
  readonly isMulticast?: true;
}

const outcomes: readonly Outcome[] = flowVerdicts.flatMap((verdict): readonly Outcome[] => [
  ...flowSides.map((side) => ({ verdict, side, name: `report_${verdict}_${side}` })),
  { verdict, side: "from", name: `report_${verdict}_multicast`, isMulticast: true },
]);

/**
 * Sets and chains for the body of an `inet` table, whose rules jump to `report_VERDICT_SIDE` with every packet. These
 * chains return, and overwrite `meta priority`.
 */
export const flowReportRules: string = [
  ...families.flatMap(({ set, type }) => [
    `set report_seen${set} { type classid . ${type} . ${type} . inet_proto . inet_service; size 32768; flags dynamic,timeout; timeout 1m; }`,
    `set report_senders${set} { type classid . ${type}; size 16384; flags dynamic,timeout; timeout 1m; }`,
  ]),
  ...outcomes.flatMap(reportChains),
].join("\n");

/** The same chains without rules, for a second table that sees the same packets. */
export const silentReportRules: string = outcomes.map(({ name }) => chain(name, [])).join("\n");
