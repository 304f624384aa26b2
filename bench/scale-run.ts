// ./weft bench scale: runs scale.ts for one engine after the other, so that each has the whole machine.
import { parseArgs } from "node:util";
import { messageOf } from "../src/lib/base/errors.ts";
import { type Engine, earlierCommits, openDocker, openWeft } from "./engines.ts";
import { quantile, type Row, table, valuesOf } from "./figures.ts";
import { type HostFigures, measureScale, type ScaleFigures } from "./scale.ts";

const { values: options } = parseArgs({
  options: {
    hosts: { type: "string", default: "20" },
    tasks: { type: "string", default: "400" },
    engine: { type: "string" },
    mesh: { type: "boolean", default: false },
    minutes: { type: "string", default: "8" },
    idle: { type: "string", default: "60" },
    runs: { type: "string", default: "2" },
  },
});
const hosts = Number(options.hosts);
const workload = {
  tasks: Number(options.tasks),
  hasMesh: options.mesh,
  startTimeoutMs: Number(options.minutes) * 60_000,
  idleMs: Number(options.idle) * 1000,
};

type Contender = Pick<Engine, "name" | "commit">;
type Results = (readonly [Contender, ScaleFigures])[];

const contenders: readonly Contender[] = [
  { name: "weft" },
  ...earlierCommits.map((commit) => ({ name: "weft", commit }) as const),
  { name: "docker" },
];

function open({ name, commit }: Contender): Promise<Engine & AsyncDisposable> {
  return name === "weft" ? openWeft(hosts, ["--default-runtime", "runc"], { commit }) : openDocker(hosts);
}

function rowsOf(results: Results): Row[] {
  const row = (
    name: string,
    unit: string,
    read: (figures: ScaleFigures) => number | undefined,
    target?: number,
  ): Row => {
    const made: Row = { name, unit, better: "less", weft: [], docker: [], ...(target === undefined ? {} : { target }) };
    for (const [contender, figures] of results) {
      const value = read(figures);
      if (value !== undefined) valuesOf(made, contender).push(value);
    }
    return made;
  };
  const sum = (field: keyof HostFigures) => (figures: ScaleFigures) =>
    figures.hosts.reduce((total, host) => total + host[field], 0);
  const manager = (field: keyof HostFigures) => (figures: ScaleFigures) => figures.hosts[0]?.[field];
  const worker = (field: keyof HostFigures) => (figures: ScaleFigures) =>
    quantile(
      figures.hosts.slice(1).map((host) => host[field]),
      0.5,
    );
  return [
    row("docker swarm join, median", "ms", ({ joinMs }) => quantile(joinMs, 0.5), 1),
    row("all tasks run after", "s", ({ startMs }) => startMs && startMs / 1000, 0.7),
    row("nodes declared down", "times", ({ nodesDown }) => nodesDown),
    row("tasks replaced", "tasks", ({ tasksReplaced }) => tasksReplaced),
    row("CPU of all daemons until then", "s", (figures) => sum("startCpuMs")(figures) / 1000),
    row("sent by all hosts until then", "MB", (figures) => sum("startSentBytes")(figures) / 1e6),
    row("idle CPU, manager", "ms/s", manager("idleCpuMsPerSecond"), 1.2),
    row("idle CPU, worker", "ms/s", worker("idleCpuMsPerSecond"), 1),
    row("idle traffic, worker", "bytes/s", worker("idleBytesPerSecond")),
    row("idle traffic, worker", "packets/s", worker("idlePacketsPerSecond")),
    row("memory, manager", "MiB", manager("residentMiB"), 1.1),
    row("memory, worker", "MiB", worker("residentMiB"), 1.1),
  ];
}

async function main(signal: AbortSignal): Promise<boolean> {
  if (hosts < 2) throw new RangeError(`--hosts is ${hosts}: expected at least 2, a manager and a worker`);
  if (options.mesh && options.engine === "docker") throw new RangeError("--mesh runs Weft alone: leave out --engine");
  const only = options.mesh ? "weft" : options.engine;
  const chosen = contenders.filter(({ name }) => only === undefined || only === name);
  const results: Results = [];
  try {
    for (let run = 0; run < Number(options.runs); run++) {
      // The engine that runs first can be slower by over a tenth, so the order alternates.
      for (const contender of run % 2 === 0 ? chosen : chosen.toReversed()) {
        await using engine = await open(contender);
        results.push([contender, await measureScale(engine, workload, signal)]);
      }
    }
  } finally {
    // One engine's figures are still of use if the other fails.
    if (results.length > 0) console.log(table(rowsOf(results)));
  }
  return results.every(([, { startMs }]) => startMs !== undefined);
}

// All daemons start at once, and share the processors.
process.env["WEFT_LAB_PATIENCE_S"] ??= "180";
const interrupted = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => interrupted.abort());
try {
  process.exitCode = (await main(interrupted.signal)) ? 0 : 1;
} catch (error) {
  console.error(`weft bench scale: ${messageOf(error)}`);
  process.exitCode = 1;
}
