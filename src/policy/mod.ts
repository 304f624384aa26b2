/**
 * The operations on network policy: check a connection, switch its mode, get rules from the flow log, and wait
 * until all nodes enforce a change. `network/policy` has the meaning of rules and enforces them.
 */

export type { CheckReport, CheckStep } from "./check.ts";
export { type CheckRequest, type ModeReport, type ModeTarget, PolicyControl } from "./control.ts";
export { handlePolicyQuery } from "./node-queries.ts";
export type { NodeStatus } from "./nodes.ts";
export type { SuggestedLabels, Suggestion } from "./suggest.ts";
