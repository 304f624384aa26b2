import { allVisible, shell } from "../../lib/base/foreign-text.ts";
import { humanSize } from "../../lib/base/human-size.ts";
import { concerns, describeMissingNodes } from "../../lib/problems/mod.ts";
import type { Finding, ListedTask } from "../../server/api/mod.ts";
import { keepsFailing, rateText, taskStateOf } from "../report-text/mod.ts";
import type { Command } from "./command.ts";
import { print, table, warn } from "./output.ts";
import { withProjectNames } from "./project-names.ts";
import { callWeft } from "./weft-api.ts";

export const psCommand: Command = {
  name: "ps",
  summary: "List the tasks on all nodes, with health, CPU, memory and traffic",
  details: "Run it on a manager, or point DOCKER_HOST at one.",
  takes: [{ name: "NAME", about: "only this stack, service or task", isOptional: true }],
  options: { json: { about: "print JSON" } },
  example: "weft ps shop",
  run: async ({ words, has }, signal) => {
    const failures = readFailures(signal);
    // It is awaited below, unless the tasks cannot be listed.
    failures.catch(() => {});
    const report = await withProjectNames(
      words,
      ([name]) => callWeft("GET /weft/tasks", { query: { name, usage: true } }, signal),
      signal,
    );
    const titles = ["NAME", "NODE", "STATE", "HEALTH", "CPU", "MEMORY", "SENT", "RECEIVED"];
    print(table([titles, ...report.tasks.map(rowOf)]), report, has("json"));
    for (const line of describeMissingNodes(report.missingNodes)) warn(line);
    for (const name of new Set(report.tasks.filter(keepsFailing).map(({ service }) => service)))
      warn(`tasks of ${name} have failed repeatedly: see '${shell`docker service logs --tail 50 ${name}`}'`);
    for (const finding of await failures) {
      const isAboutTasks = report.tasks.some(({ service }) => concerns(finding, service));
      if (isAboutTasks) warn(`${finding.what} [${finding.code}]: see weft doctor`);
    }
    return 0;
  },
};

/** The doctor's findings about calls, routes and lookups. A task's own state shows none of it. */
async function readFailures(signal: AbortSignal): Promise<readonly Finding[]> {
  const query = { check: ["calls", "HTTP routes", "failed-lookups"], measure: false };
  return allVisible(await callWeft("GET /weft/doctor", { query }, signal)).findings;
}

function rowOf(task: ListedTask): readonly string[] {
  const { name, node, usage } = task;
  const figures =
    usage === null
      ? ["-", "-", "-"]
      : [usage.health || "-", `${usage.cpuPercent.toFixed(1)}%`, humanSize(usage.memoryBytes)];
  const rates = [usage?.rates?.sent, usage?.rates?.received].map(rateText);
  return [name, node ?? "-", taskStateOf(task).text, ...figures, ...rates];
}
