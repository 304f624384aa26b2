/**
 * The operations on network policy: check a connection, switch its mode, get rules from the flow log, and wait
 * until all nodes enforce a change. `network/policy` has the meaning of rules and enforces them.
 */

export { type CheckReport, checkConnection } from "./check.ts";
export { PolicyControl } from "./control.ts";
