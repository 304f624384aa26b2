import { conditionOf, type Evidence } from "../../lib/problems/mod.ts";
import type { Service, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { evidenceOf } from "../../swarm/shared/mod.ts";

/** Says why a service has no running task, such as "it is scaled to 0". Pure. */
export function whyNoTaskRuns(service: Service, tasks: readonly Task[], nowMs: number): string {
  const evidence = evidenceOf(service, { tasks, nodes: [] });
  if (evidence.service.replicas === 0) return "it is scaled to 0";

  const starting = evidence.tasks.find(({ condition }) => condition === "starting");
  if (starting !== undefined) return `${starting.name} is ${starting.task.state}`;

  if (evidence.service.mode.endsWith("-job")) {
    const isScheduled = service.jobStatus?.weftSchedule !== undefined;
    return `it is a ${isScheduled ? "scheduled job" : "job"}, and ${lastRunOf(evidence)}`;
  }

  if (evidence.tasks.length === 0) return "no node has a task of it";
  const hasCompleted = conditionOf(evidence, nowMs).reason === "complete";
  return hasCompleted ? "its command has completed, and is not restarted" : "its tasks have ended";
}

function lastRunOf({ service, tasks }: Evidence): string {
  const ofRun = tasks.filter(({ task }) => task.revision === service.revision);
  if (ofRun.length === 0) return "its next run has not begun";

  const slots = [...Map.groupBy(ofRun, ({ name }) => name).values()];
  const hasCompleted = slots.every(([newest]) => newest?.task.state === "complete");
  return hasCompleted ? "its last run has completed" : "its last run has not completed";
}
