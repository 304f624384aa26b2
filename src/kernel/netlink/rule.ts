import { MessageBuilder } from "./codec.ts";
import { flags } from "./socket.ts";

const RTM_NEWRULE = 32;
const RTM_DELRULE = 33;
/** linux/fib_rules.h */
const FRA = { PRIORITY: 6, FWMARK: 10, TABLE: 15 } as const;
const FR_ACT_TO_TBL = 1;
const AF_INET = 2;
const AF_INET6 = 10;

/** Routes packets with a mark through their own table. */
export interface RuleRequest {
  readonly family?: 4 | 6;
  readonly mark: number;
  readonly table: number;
  readonly priority: number;
}

/** Fails with EEXIST if the rule exists. */
export function newRule(rule: RuleRequest): MessageBuilder {
  return ruleMessage(RTM_NEWRULE, flags.create | flags.exclusive, rule);
}

export function deleteRule(rule: RuleRequest): MessageBuilder {
  return ruleMessage(RTM_DELRULE, 0, rule);
}

/** struct fib_rule_hdr: family, dst and src prefix, tos, table, two reserved, action (u8 each), flags (u32). */
function ruleMessage(type: number, extraFlags: number, { family, mark, table, priority }: RuleRequest): MessageBuilder {
  return new MessageBuilder(type, flags.request | flags.acknowledge | extraFlags)
    .raw(Uint8Array.of(family === 6 ? AF_INET6 : AF_INET, 0, 0, 0, 0, 0, 0, FR_ACT_TO_TBL, 0, 0, 0, 0))
    .u32(FRA.PRIORITY, priority)
    .u32(FRA.FWMARK, mark)
    .u32(FRA.TABLE, table);
}
