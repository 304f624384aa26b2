// The CPU time of a shared lab. Its daemons outlive the process that started them, so the runner's measurement misses them.
import { readdirSync, readFileSync } from "node:fs";
import { type Lab, labStatus } from "../../src/clients/lab/mod.ts";
import { launcher } from "../../src/lib/base/installation.ts";
import { isNotShown } from "../../src/lib/base/missing.ts";
import { findProgram } from "../../src/lib/base/programs.ts";

/** The command that starts a shared lab's weftd. tini adopts the shims, so that all of a host's processes stay below it. */
export const measuredLauncher = findProgram("tini") === undefined ? [launcher] : ["tini", "-s", "--", launcher];

const ticksPerSecond = 100;

interface Process {
  readonly pid: number;
  readonly name: string;
  readonly parent: number;
  /** Includes the children that have ended. */
  readonly cpuSeconds: number;
}

/** The format is that of proc_pid_stat(5). The list is empty if the process has ended. */
function readProcess(pid: number): readonly Process[] {
  try {
    const [, name = "", rest = ""] = /^\d+ \((.*)\) (.*)$/s.exec(readFileSync(`/proc/${pid}/stat`, "utf8")) ?? [];
    const fields = rest.split(" ").map(Number);
    const ticks = fields.slice(11, 15).reduce((sum, field) => sum + field, 0);
    return [{ pid, name, parent: fields[1] ?? 0, cpuSeconds: ticks / ticksPerSecond }];
  } catch (error) {
    if (!isNotShown(error)) throw error;
    return [];
  }
}

/** The lab's weftds, with their tini and all that they have started. */
export async function daemonProcessesOf(lab: Lab): Promise<readonly Process[]> {
  const weftds = (await labStatus(lab)).map(({ pid }) => pid);
  const all = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => readProcess(Number(pid)));
  const children = Map.groupBy(all, ({ parent }) => parent);
  const treeOf = (root: Process): readonly Process[] => [root, ...(children.get(root.pid) ?? []).flatMap(treeOf)];

  return all
    .filter(({ pid }) => weftds.includes(pid))
    .flatMap((weftd) => treeOf(all.find(({ pid, name }) => pid === weftd.parent && name === "tini") ?? weftd));
}

export async function cpuSecondsOf(lab: Lab): Promise<number> {
  return (await daemonProcessesOf(lab)).reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
}

export function ownCpuSeconds(): number {
  return readProcess(process.pid)[0]?.cpuSeconds ?? 0;
}
