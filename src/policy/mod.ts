/**
 * The operations on network policy: check a connection, switch its mode, get rules from the flow log, and wait
 * until all nodes enforce a change. `network/policy` has the meaning of rules and enforces them.
 */

export type { LockReport, ModeReport, NetworkReport } from "./changes.ts";
export { type CheckReport, type CheckStep, checkConnection } from "./check.ts";
export { type CheckRequest, type ModeTarget, PolicyControl } from "./control.ts";
export type { PolicyEntry, PolicyList } from "./list.ts";
export { policyHandlers } from "./node-handlers.ts";
export type { NodeStatus } from "./nodes.ts";
export type { SuggestedLabels, Suggestion } from "./suggest.ts";
export type { ServiceChange } from "./warnings.ts";
