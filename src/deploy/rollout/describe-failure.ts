import type { FlowsReport } from "../../api/contract/mod.ts";
import { EngineError } from "../../base/errors.ts";
import { type DockerApi, orRefusal } from "../observe/docker-api.ts";
import { lastLogLines } from "../observe/task-log.ts";
import { type FailedCheck, taskProbes } from "../observe/task-probes.ts";
import type { Problem } from "./next-steps.ts";

const maxLines = 10;

/** The lines that explain a failure: the task's log, its health check, and the connections that a policy has refused. */
export async function describeFailure(api: DockerApi, { name, reason, task }: Problem): Promise<readonly string[]> {
  const heading = `${name} failed: ${reason}`;
  if (task?.NodeID === undefined || task.Status.State === "rejected") return [heading];
  const details = await Promise.all([
    lastLogLines(api, task).then(quote),
    taskProbes(api, name).failedCheck(task).then(describeCheck),
    refusedConnections(api, { name, since: task.CreatedAt }),
  ]);
  return [heading, ...details.flat()];
}

function describeCheck(check: FailedCheck | undefined): readonly string[] {
  if (check === undefined) return [];
  return [`  its health check has failed with status ${check.exitCode}`, ...quote(check.lines.slice(-maxLines))];
}

async function refusedConnections(
  api: DockerApi,
  query: { readonly name: string; readonly since: string },
): Promise<readonly string[]> {
  const report = await orRefusal(api.call<FlowsReport>("GET", `/weft/flows?refused=1&${new URLSearchParams(query)}`));
  const refused = report instanceof EngineError ? [] : report.flows.filter(({ verdict }) => verdict === "refused");
  return refused.slice(0, maxLines).map(({ from, to, port, protocol, side }) => {
    const rule = `weft.allow.${side} of ${(side === "to" ? from : to).name}`;
    return `  network policy has refused ${from.name} -> ${to.name} ${port === 0 ? "" : `${port}/`}${protocol}: see ${rule}`;
  });
}

function quote(lines: readonly string[]): readonly string[] {
  return lines.map((line) => `  | ${line}`);
}
