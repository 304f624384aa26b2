// node bench/idle-managers.ts [RUNS]: CPU time and memory of three idle managers, on Weft and on Docker 28 at once.
import { setTimeout as sleep } from "node:timers/promises";
import { command, eventually } from "../test/support/lab.ts";
import { type Engine, etcdDirectory, joinHosts, must, openDocker, openWefts } from "./engines.ts";
import { table } from "./figures.ts";
import { Samples, type Turn } from "./host-samples.ts";
import { cpuMsOf, usageOf } from "./process-usage.ts";

const managers = 3;
const settleMs = 45_000;
const runMs = 30_000;

/** The process ids of a manager: its daemon, and for Weft its etcd. */
async function processesOf(engine: Engine, host: number): Promise<readonly number[]> {
  const daemon = await engine.daemonPid(host);
  if (engine.name === "docker") return [daemon];
  const findEtcd = async () => Number((await command(["pgrep", "-P", `${daemon}`, "-x", "etcd"])).stdout) || undefined;
  return [daemon, await eventually("etcd runs", findEtcd)];
}

async function measure(samples: Samples, turn: Turn): Promise<void> {
  const hosts = await Promise.all(turn.engine.hosts.map((_, host) => processesOf(turn.engine, host)));
  const before = new Map(hosts.flat().map((pid) => [pid, cpuMsOf(pid)]));
  await sleep(runMs, undefined, { signal: samples.signal });
  const add = (heading: { readonly name: string; readonly target?: number }, pids: readonly number[]) => {
    const usedMs = pids.reduce((sum, pid) => sum + cpuMsOf(pid) - (before.get(pid) ?? Number.NaN), 0);
    if (pids.length > 0) samples.add(turn, { ...heading, unit: "ms/s" }, (1000 * usedMs) / runMs);
  };
  const etcds = hosts.flatMap((pids) => pids.slice(1));
  add({ name: "idle CPU of three managers", target: 1.5 }, hosts.flat());
  add({ name: "the first manager's part" }, hosts[0] ?? []);
  add({ name: "etcd's part" }, etcds);

  const addMemory = (heading: { readonly name: string; readonly target?: number }, pids: readonly number[]) => {
    const residentMiB = pids.reduce((sum, pid) => sum + usageOf(pid).residentMiB, 0);
    if (pids.length > 0) samples.add(turn, { ...heading, unit: "MiB" }, residentMiB);
  };
  addMemory({ name: "memory of three managers", target: 1.3 }, hosts.flat());
  addMemory({ name: "etcd's part of the memory" }, etcds);
}

const interrupted = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => interrupted.abort());
await must([`${etcdDirectory}/etcd`, "--version"]);
process.env["PATH"] = `${etcdDirectory}:${process.env["PATH"]}`;

await using stack = new AsyncDisposableStack();
const wefts = await openWefts(stack, managers, ["--dns=127.0.0.1"]);
await using dockerd = await openDocker(managers);
const samples = new Samples([...wefts, dockerd], Number(process.argv[2] ?? "3"), interrupted.signal);
for (const engine of samples.engines) await joinHosts(engine, "manager");
await sleep(settleMs, undefined, { signal: samples.signal });
for (let run = 0; run < samples.runs; run++) {
  await Promise.all(samples.engines.map((engine) => measure(samples, { engine, run })));
}
console.log(table(samples.rows()));
