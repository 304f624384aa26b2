/**
 * Finds out what is wrong on this host or in its swarm, with evidence and a remedy. The doctor reads what the other modules and the
 * kernel know, and changes nothing.
 */
export { type CauseCode, causes } from "./causes.ts";
export { closedPortsOfService } from "./closed-ports.ts";
export type { Doctor } from "./doctor.ts";
export type * from "./model.ts";
export type { Problem, Survey } from "./survey.ts";
