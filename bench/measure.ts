// How the parts of the benchmark measure: both engines in turn, servers beside, commands inside containers.
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { docker, type Engine, titleOf } from "./engines.ts";
import { median, type Row, valuesOf } from "./figures.ts";

const say = (line: string) => process.stderr.write(`${line}\n`);

/** Milliseconds. */
export async function timed(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}

/** Runs `measure` on the engines in turn, the order changing each time; `hasWarmUp`: once before, not counted. */
export async function interleaved(
  row: Omit<Row, "weft" | "docker">,
  engines: readonly Engine[],
  count: number,
  measure: (engine: Engine, run: number) => Promise<number>,
  hasWarmUp = true,
): Promise<Row> {
  const done: Row = { ...row, weft: [], docker: [] };
  if (hasWarmUp) for (const engine of engines) await measure(engine, -1);
  for (let run = 0; run < count; run++) {
    for (const engine of run % 2 === 0 ? engines : [...engines].reverse())
      valuesOf(done, engine).push(await measure(engine, run));
  }
  const medians = engines.map((engine) => `${titleOf(engine)} ${median(valuesOf(done, engine)).toFixed(2)}`);
  say(`${row.name}: ${medians.join(", ")} ${row.unit}`);
  return done;
}

/** Words that run a command in a container's network namespace. */
export const inContainer = async (engine: Engine, host: number, name: string) => [
  "nsenter",
  "-t",
  await docker(engine, host, "inspect", "-f", "{{.State.Pid}}", name),
  "-n",
];
/** A server process beside the measurement, ended after it. */
export async function withServer<T>(words: readonly string[], body: (pid: number) => Promise<T>): Promise<T> {
  const [file, ...args] = words;
  const child = spawn(file as string, args, { stdio: "ignore" });
  try {
    await sleep(400);
    return await body(child.pid ?? Number.NaN);
  } finally {
    child.kill("SIGKILL");
  }
}
