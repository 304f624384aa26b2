// node bench/idle.ts [HOSTS] [MINUTES]: CPU time and wake-ups of an idle manager and its workers, with a task each, on
// Weft and on Docker 28 at once.
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { plugIn, withDockerd } from "../test/support/dockerd.ts";
import { docker, type Engine, makeSwarm, openWefts } from "./engines.ts";
import { type Row, table, valuesOf } from "./figures.ts";

const [hosts = "3", minutes = "3"] = process.argv.slice(2);
/** By then weftd has finished the collections that follow its start. */
const settleMs = 240_000;
const runMs = Number(minutes) * 60_000;
const flags = ["--dns=127.0.0.1"];

interface Work {
  readonly cpuMs: number;
  readonly wakeups: number;
}

/** The sums of all threads. /proc/PID/stat would only count in steps of 10 ms. */
function workOf(pids: readonly number[]): Work {
  const threads = pids.flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`));
  let [cpuMs, wakeups] = [0, 0];
  for (const thread of threads) {
    cpuMs += Number(readFileSync(`${thread}/schedstat`, "utf8").split(" ")[0]) / 1e6;
    wakeups += Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(readFileSync(`${thread}/status`, "utf8"))?.[1]);
  }
  return { cpuMs, wakeups };
}

/** The average of the processes for each second. */
async function measure(pids: readonly number[], signal: AbortSignal): Promise<Work> {
  const before = workOf(pids);
  await sleep(runMs, undefined, { signal });
  const after = workOf(pids);
  const seconds = (pids.length * runMs) / 1000;
  return { cpuMs: (after.cpuMs - before.cpuMs) / seconds, wakeups: (after.wakeups - before.wakeups) / seconds };
}

async function measureRoles(engine: Engine, signal: AbortSignal) {
  const pids = await Promise.all(engine.hosts.map((_, host) => engine.daemonPid(host)));
  const [manager, worker] = await Promise.all([measure(pids.slice(0, 1), signal), measure(pids.slice(1), signal)]);
  return { engine, manager, worker };
}

/** Starts the remaining dockerds on a lab's switch, and runs `body` with all of them. */
async function withDocker(
  switchNamespace: string,
  started: readonly (Engine["hosts"][number] & { readonly pid: number })[],
  body: (engine: Engine) => Promise<void>,
): Promise<void> {
  if (started.length === Number(hosts)) {
    return await body({
      name: "docker",
      hosts: started,
      switchNamespace,
      daemonPid: async (at) => started[at]?.pid ?? 0,
    });
  }
  const place = started.length + 1;
  let address = "";
  const before = async (host: { readonly namespace: string }) => {
    address = await plugIn({ lab: { switchNamespace } }, host, place);
  };
  await withDockerd({ name: `${switchNamespace}d${place}`, version: "28", flags, before }, async (dockerd) => {
    const pid = Number(readFileSync(`${dockerd.dataRoot}/../pid`, "utf8"));
    await withDocker(switchNamespace, [...started, { ...dockerd, address, pid }], body);
  });
}

async function runTasks(engine: Engine): Promise<void> {
  await makeSwarm(engine);
  const service = ["--no-resolve-image", "--mode", "global", "--network", "bench", "--stop-signal", "KILL"];
  await docker(engine, 0, "service", "create", ...service, "toolbox:latest", "sleep", "100000");
}

const interrupted = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => interrupted.abort());
const { signal } = interrupted;

await using stack = new AsyncDisposableStack();
const wefts = await openWefts(stack, Number(hosts), flags);
await withDocker(wefts[0].switchNamespace, [], async (dockerd) => {
  const engines = [...wefts, dockerd];
  await Promise.all(engines.map(runTasks));
  await sleep(settleMs, undefined, { signal });
  const results = await Promise.all(engines.map((engine) => measureRoles(engine, signal)));

  const rowOf = (role: "manager" | "worker", field: keyof Work, unit: string): Row => {
    const row: Row = { name: `idle ${role} of ${hosts}`, unit, better: "less", weft: [], docker: [] };
    for (const result of results) valuesOf(row, result.engine).push(result[role][field]);
    return row;
  };
  const roles = ["manager", "worker"] as const;
  console.log(table(roles.flatMap((role) => [rowOf(role, "cpuMs", "ms/s"), rowOf(role, "wakeups", "wake-ups/s")])));
});
