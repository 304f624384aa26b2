/**
 * Finds problems of services, jobs, managers and containers, for `weft doctor` and the dashboard. It is pure, because
 * the dashboard runs it in the browser at each change, also for a swarm of dockerd.
 */
export { backupProblemOf } from "./backups.ts";
export { describeData, isUnsaved } from "./data.ts";
export { findWorkloadProblems, recentMinutes } from "./find.ts";
export * from "./model.ts";
export { taskErrorKind } from "./task-error.ts";
export { endedWithHost, hasOutsideCause, stoppedByUser } from "./task-messages.ts";
export { type Condition, countTasks, groupTasks, type PlacedTask, type TasksByService } from "./tasks.ts";
