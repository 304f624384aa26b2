import type { FlowsReport } from "../../api/contract/mod.ts";
import { EngineError } from "../../base/errors.ts";
import { slotOf } from "../observe/containers.ts";
import { type DockerApi, orRefusal } from "../observe/docker-api.ts";
import { lastLogLines } from "../observe/task-log.ts";
import type { Problem } from "./next-steps.ts";

const maxLines = 10;

interface Inspected {
  readonly State: {
    readonly Health?: { readonly Log?: readonly { readonly ExitCode: number; readonly Output: string }[] };
  };
}

/** The lines that explain a failure: the task's log, its health check, and the connections that a policy has refused. */
export async function describeFailure(api: DockerApi, { name, reason, task }: Problem): Promise<readonly string[]> {
  const heading = `${name} failed: ${reason}`;
  if (task?.NodeID === undefined || task.Status.State === "rejected") return [heading];
  const details = await Promise.all([
    lastLogLines(api, task).then(quote),
    failedCheck(api, `${name}.${slotOf(task)}.${task.ID}`),
    refusedConnections(api, { name, since: task.CreatedAt }),
  ]);
  return [heading, ...details.flat()];
}

async function failedCheck(api: DockerApi, container: string): Promise<readonly string[]> {
  const found = await orRefusal(api.call<Inspected>("GET", `/containers/${container}/json`));
  const log = (found instanceof EngineError ? undefined : found.State.Health?.Log) ?? [];
  // The very last check may have been killed with the container.
  const last = log.slice(-2).findLast(({ Output }) => Output !== "") ?? log.at(-1);
  if (last === undefined || last.ExitCode === 0) return [];
  const lines = last.Output.split(/\r?\n/).filter((line) => line !== "");
  return [`  its health check has failed with status ${last.ExitCode}`, ...quote(lines.slice(-maxLines))];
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
