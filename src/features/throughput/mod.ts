/**
 * Measures the rate of one TCP connection between two nodes, plain and through an overlay, and explains a slow overlay.
 * A manager asks both nodes (`measure.ts`). Each gives a socket to a process of its own (`handlers.ts`, `transfer.ts`).
 */
export { measureThroughput } from "./measure.ts";
