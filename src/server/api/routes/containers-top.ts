import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { EngineError, invalid, messageOf } from "../../../lib/base/errors.ts";
import { environmentFor } from "../../../lib/base/program-environment.ts";
import type { ApiModules, Route } from "../modules.ts";

export const containerTopRoutes: readonly Route[] = [{ method: "GET", path: "/containers/{id}/top", handle: top }];

const run = promisify(execFile);

/**
 * Runs the host's `ps` and keeps the container's processes. The table cannot be built here, because users choose the
 * options of `ps`.
 */
async function top(call: Call, modules: ApiModules): Promise<Reply> {
  const record = modules.containers.find(call.params["id"] ?? "");
  const pids = new Set(await modules.containers.usage.pids(record.id));
  const args = (call.query.text("ps_args") || "-ef").split(/\s+/);
  const processes = selectProcesses(await runPs(args, pids, call.gone), pids);
  modules.events.publish({
    type: "container",
    action: "top",
    id: record.id,
    attributes: { ...record.spec.labels, image: record.spec.image, name: record.name },
    scope: "local",
    timeMs: modules.clock.wall().getTime(),
  });
  return json(processes);
}

/** The output of `ps`, which has at least these processes if the arguments allow it. */
export async function runPs(args: readonly string[], pids: ReadonlySet<number>, signal: AbortSignal): Promise<string> {
  const ps = (...more: readonly string[]) =>
    run("ps", [...args, ...more], { env: environmentFor("ps"), maxBuffer: 16 * 1024 * 1024, signal });
  try {
    // compat: without -q, arguments such as `-o pid,comm` would select only root's processes. ps refuses -q with some
    // options, such as `f`.
    return (await ps(`-q${[...pids].sort((a, b) => a - b).join()}`).catch(() => ps())).stdout;
  } catch (cause) {
    // compat: the message is the first line of the errors that ps prints.
    const [output = ""] = String((cause as { readonly stderr?: unknown }).stderr ?? "").split("\n");
    throw new EngineError("internal", `ps: ${output === "" ? messageOf(cause) : output}`, { cause });
  }
}

/**
 * Keeps the lines whose PID is one of `pids`.
 * @throws {EngineError} `invalid` when there is no PID column.
 */
function selectProcesses(
  output: string,
  pids: ReadonlySet<number>,
): { readonly Titles: readonly string[]; readonly Processes: readonly (readonly string[])[] } {
  const [header = "", ...lines] = output.split("\n").filter((line) => line.trim() !== "");
  const titles = header.trim().split(/\s+/);
  const column = titles.indexOf("PID");
  if (column < 0) throw invalid("Couldn't find PID field in ps output");
  const rows = lines.map((line) => {
    const fields = line.trim().split(/\s+/);
    // The command is the last column and may contain spaces.
    return [...fields.slice(0, titles.length - 1), fields.slice(titles.length - 1).join(" ")];
  });
  return { Titles: titles, Processes: rows.filter((row) => pids.has(Number(row[column]))) };
}
