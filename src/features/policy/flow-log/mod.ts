/**
 * The flow log: who has called whom, for a week and live. Each host keeps what its own kernel reports through
 * `network/flows`, and a manager adds up all nodes when somebody asks. This module decides nothing about packets.
 */

export { flowJson } from "./flow-json.ts";
export { type AuditReport, type Flow, type FlowPeer, type FlowsReport, maxNameLength } from "./model.ts";
export type { Flows } from "./swarm-flows.ts";
