import { timestampMs } from "@bufbuild/protobuf/wkt";
import type { Service, Task } from "../../wire/gen/swarm_objects_pb.ts";
import { TaskState, WeftSchedule_Result } from "../../wire/gen/swarm_types_pb.ts";
import { type Cause, cause } from "../host/check.ts";
import { advise, run } from "../remedy.ts";
import { about, type SwarmCheck, type SwarmResult } from "./check.ts";
import { readSwarmObjects, type SwarmObjects } from "./workloads.ts";

/** docs/services.md states this time. */
const overdueMs = 5 * 60_000;

/** Names the scheduled runs that are late or were lost. Failed tasks are reported as those of any job. */
export const schedulesCheck: SwarmCheck = {
  name: "schedules",
  examine: async ({ swarm, clock }) => findScheduleProblems(await readSwarmObjects(swarm), clock.wall().getTime()),
};

/** Pure. */
export function findScheduleProblems({ services, tasks }: Omit<SwarmObjects, "nodes">, nowMs: number): SwarmResult {
  const jobs = services.filter(({ jobStatus }) => jobStatus?.weftSchedule !== undefined);
  const byService = Map.groupBy(tasks, ({ serviceId }) => serviceId);
  const causes = jobs.flatMap((job) => about(job.id, problemOf(job, byService.get(job.id) ?? [], nowMs)));
  return { seen: `${jobs.length} scheduled jobs`, causes };
}

function problemOf({ id, spec, jobStatus }: Service, tasks: readonly Task[], nowMs: number): Cause | undefined {
  if (jobStatus?.weftSchedule === undefined) return undefined;
  const { nextRunMs, isRunning, result } = jobStatus.weftSchedule;
  const name = spec?.annotations?.name ?? id;
  const lastMs = jobStatus.lastExecution === undefined ? nowMs : timestampMs(jobStatus.lastExecution);
  const lastRun = `its run of ${new Date(lastMs).toISOString()}`;
  const inspect = advise`see its tasks: ${run`docker service ps --no-trunc ${name}`}`;
  const runNow = advise`run it now: ${run`docker service update --detach --force ${name}`}`;
  const missed = (evidence: string, remedy: typeof inspect) =>
    cause("WEFT616", "warning", { what: `job ${name} does not keep its schedule`, evidence: [evidence], remedy });

  const waiting = tasks.find(
    ({ desiredState, status, meta }) =>
      desiredState <= TaskState.COMPLETE &&
      (status?.state ?? TaskState.NEW) < TaskState.STARTING &&
      meta?.createdAt !== undefined &&
      nowMs - timestampMs(meta.createdAt) > overdueMs,
  );
  if (waiting) return missed(`${lastRun} waits: ${waiting.status?.err || waiting.status?.message}`, inspect);
  if (nowMs - nextRunMs > overdueMs) {
    const reason = isRunning ? `, but ${lastRun} has not ended` : "";
    return missed(`it was due at ${new Date(nextRunMs).toISOString()}${reason}`, inspect);
  }
  if (lastMs - nowMs > overdueMs)
    return missed(`${lastRun} is in the future: a manager's clock is or was wrong`, runNow);
  if (result === WeftSchedule_Result.INTERRUPTED) return missed("a node was lost or drained during its run", runNow);
  return undefined;
}
