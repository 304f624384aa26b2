/**
 * Checks that overlay packets reach other hosts and come back. This module decides which hosts are probed, when, and
 * which endpoints are blocked. `task-traffic.ts` decides what follows for their traffic. Peers come from the overlay driver.
 */

export type { EchoListener } from "./echo-socket.ts";
export { openEchoSocket } from "./echo-socket.ts";
export { MemberGuard } from "./member-guard.ts";
export { DataPathMonitor } from "./monitor.ts";
export { type ProbePath, ProbePaths } from "./probe-paths.ts";
export { ownNamespaceOn } from "./source-challenge.ts";
