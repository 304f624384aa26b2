import type { ListedTask } from "../api/mod.ts";
import { humanSize } from "../base/human-size.ts";
import type { Command } from "./command.ts";
import { print, table, warn } from "./output.ts";
import { callWeft } from "./weft-api.ts";

export const psCommand: Command = {
  name: "ps",
  summary: "List the tasks on all nodes, with health, CPU and memory",
  details: "Run it on a manager, or point DOCKER_HOST at one.",
  takes: [{ name: "NAME", about: "only this stack, service or task", isOptional: true }],
  options: { json: { about: "print JSON" } },
  example: "weft ps shop",
  run: async ({ words: [name], has }, signal) => {
    const report = await callWeft("GET /weft/tasks", { query: { name, usage: true } }, signal);
    const titles = ["NAME", "NODE", "STATE", "HEALTH", "CPU", "MEMORY"];
    print(table([titles, ...report.tasks.map(rowOf)]), report, has("json"));
    for (const { node, reason } of report.missingNodes) warn(`no statistics from ${node}: ${reason}`);
    return 0;
  },
};

function rowOf({ name, node, state, isStopping, usage }: ListedTask): readonly string[] {
  const figures =
    usage === null
      ? ["-", "-", "-"]
      : [usage.health || "-", `${usage.cpuPercent.toFixed(1)}%`, humanSize(usage.memoryBytes)];
  return [name, node ?? "-", isStopping ? "stopping" : state, ...figures];
}
