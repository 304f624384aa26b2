import { ipFromBytes, ipToBytes } from "../../../lib/base/ip.ts";
import type { ListedRule, Rule } from "../model.ts";
import { MessageBuilder, type NetlinkMessage, splitPayload } from "./codec.ts";
import { flags } from "./socket.ts";

const RTM_NEWRULE = 32;
const RTM_DELRULE = 33;
const RTM_GETRULE = 34;
/** linux/fib_rules.h */
const FRA = {
  DST: 1,
  SRC: 2,
  IIFNAME: 3,
  GOTO: 4,
  PRIORITY: 6,
  FWMARK: 10,
  TUN_ID: 12,
  SUPPRESS_IFGROUP: 13,
  SUPPRESS_PREFIXLEN: 14,
  TABLE: 15,
  FWMASK: 16,
  OIFNAME: 17,
  L3MDEV: 19,
  UID_RANGE: 20,
  IP_PROTO: 22,
  SPORT_RANGE: 23,
  DPORT_RANGE: 24,
  DSCP: 25,
  FLOWLABEL: 26,
} as const;
const FR_ACT = { lookup: 1, goto: 2, nop: 3, unreachable: 7 } as const;
const FIB_RULE_INVERT = 2;
const FIB_RULE_UNRESOLVED = 4;
const unset = 0xffffffff;
const AF_INET = 2;
const AF_INET6 = 10;

/** Fails with EEXIST if the rule exists. */
export function newRule(rule: Rule): MessageBuilder {
  return ruleMessage(RTM_NEWRULE, flags.create | flags.exclusive, rule);
}

export function deleteRule(rule: Rule): MessageBuilder {
  return ruleMessage(RTM_DELRULE, 0, rule);
}

/** Requests the rules of all families. */
export function dumpRules(): MessageBuilder {
  return new MessageBuilder(RTM_GETRULE, flags.request | flags.dump).raw(new Uint8Array(12));
}

/** struct fib_rule_hdr: family, dst and src prefix, tos, table, two reserved, action (u8 each), flags (u32). */
function ruleMessage(type: number, extraFlags: number, rule: Rule): MessageBuilder {
  const { family, mark, source, destination, protocol, sourcePort, destinationPort, table, priority } = rule;
  const message = new MessageBuilder(type, flags.request | flags.acknowledge | extraFlags)
    .raw(
      Uint8Array.of(
        family === 6 ? AF_INET6 : AF_INET,
        destination?.prefix ?? 0,
        source?.prefix ?? 0,
        0,
        0,
        0,
        0,
        FR_ACT[rule.action?.kind ?? "lookup"],
        0,
        0,
        0,
        0,
      ),
    )
    .u32(FRA.PRIORITY, priority);
  if (mark !== undefined) message.u32(FRA.FWMARK, mark);
  if (source !== undefined) message.bytes(FRA.SRC, ipToBytes(source.address));
  if (destination !== undefined) message.bytes(FRA.DST, ipToBytes(destination.address));
  if (protocol !== undefined) message.u8(FRA.IP_PROTO, protocol);
  // A range is its first and its last port, u16 each.
  if (sourcePort !== undefined) message.u32(FRA.SPORT_RANGE, sourcePort * 0x10001);
  if (destinationPort !== undefined) message.u32(FRA.DPORT_RANGE, destinationPort * 0x10001);
  if (rule.suppressPrefixLength !== undefined) message.u32(FRA.SUPPRESS_PREFIXLEN, rule.suppressPrefixLength);
  if (rule.action?.kind === "goto") message.u32(FRA.GOTO, rule.action.priority);
  return message.u32(FRA.TABLE, table);
}

/** Decodes a rule, with the fields that ours have. @throws {DecodeError} */
export function decodeRule(message: NetlinkMessage): Rule {
  const { fixed, attributes } = splitPayload(message, "fib_rule_hdr", 12);
  const [mark, from, to] = [FRA.FWMARK, FRA.SPORT_RANGE, FRA.DPORT_RANGE].map((type) => attributes.u32(type));
  const source = attributes.sized(FRA.SRC, 4, 16);
  const destination = attributes.sized(FRA.DST, 4, 16);
  const protocol = attributes.u8(FRA.IP_PROTO);
  const suppressPrefixLength = attributes.u32(FRA.SUPPRESS_PREFIXLEN) ?? unset;
  const target = attributes.u32(FRA.GOTO);
  return {
    ...(fixed.getUint8(0) === AF_INET6 && { family: 6 }),
    ...(protocol !== undefined && { protocol }),
    ...(mark !== undefined && { mark }),
    ...(source !== undefined && { source: { address: ipFromBytes(source), prefix: fixed.getUint8(2) } }),
    ...(destination !== undefined && { destination: { address: ipFromBytes(destination), prefix: fixed.getUint8(1) } }),
    ...(from !== undefined && { sourcePort: from & 0xffff }),
    ...(to !== undefined && { destinationPort: to & 0xffff }),
    ...(suppressPrefixLength !== unset && { suppressPrefixLength }),
    ...(target !== undefined && { action: { kind: "goto", priority: target } }),
    ...(fixed.getUint8(7) === FR_ACT.unreachable && { action: { kind: "unreachable" } }),
    table: attributes.u32(FRA.TABLE) ?? fixed.getUint8(4),
    priority: attributes.u32(FRA.PRIORITY) ?? 0,
  };
}

/** Decodes anybody's rule. Undefined for those of other families than IPv4 and IPv6. @throws {DecodeError} */
export function decodeListedRule(message: NetlinkMessage): ListedRule | undefined {
  const { fixed, attributes } = splitPayload(message, "fib_rule_hdr", 12);
  if (fixed.getUint8(0) !== AF_INET && fixed.getUint8(0) !== AF_INET6) return undefined;

  const rule = decodeRule(message);
  const { family = 4, priority, source, mark, destination, protocol, destinationPort } = rule;
  const ruleFlags = fixed.getUint32(8, true);
  const has = (type: number) => attributes.bytes(type) !== undefined;
  // A range of user ids is its first and its last one, u32 each.
  const isForRoot =
    attributes
      .bytes(FRA.UID_RANGE)
      ?.subarray(0, 4)
      .every((byte) => byte === 0) ?? true;
  const needsMark = ((mark ?? 0) & (attributes.u32(FRA.FWMASK) ?? unset)) !== 0;
  const hasPortRange = (attributes.u32(FRA.DPORT_RANGE) ?? 0) >>> 16 !== (destinationPort ?? 0);
  const hasTos = fixed.getUint8(3) !== 0;
  return {
    family,
    priority,
    isInverted: (ruleFlags & FIB_RULE_INVERT) !== 0,
    source,
    inputLink: attributes.string(FRA.IIFNAME),
    mark,
    matchesUnmarked: isForRoot && !needsMark && ![FRA.OIFNAME, FRA.L3MDEV, FRA.TUN_ID].some(has),
    packet: {
      ...(destination !== undefined && { destination }),
      ...(protocol !== undefined && { protocol }),
      ...(destinationPort !== undefined && { destinationPort }),
    },
    isOpaque: hasPortRange || hasTos || [FRA.SPORT_RANGE, FRA.SUPPRESS_IFGROUP, FRA.DSCP, FRA.FLOWLABEL].some(has),
    action: (ruleFlags & FIB_RULE_UNRESOLVED) === 0 ? actionOf(rule, fixed.getUint8(7)) : undefined,
  };
}

/** `blackhole` and `prohibit` differ from `unreachable` only in the error that the sender gets. */
function actionOf({ table, suppressPrefixLength, action }: Rule, code: number): ListedRule["action"] {
  if (code === FR_ACT.nop) return undefined;
  if (code !== FR_ACT.lookup) return action ?? { kind: "unreachable" };
  return { kind: "lookup", lookup: { table, ...(suppressPrefixLength !== undefined && { suppressPrefixLength }) } };
}
