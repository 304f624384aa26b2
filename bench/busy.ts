// Three managers beside busy loops, Weft and then Docker: node bench/busy.ts [--seconds 30] [--loops 40,100]
// [--engine weft|docker]. As root, on a machine that nobody else needs meanwhile; needs etcd (tools/setup.sh).
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import * as z from "zod";
import { callDocker } from "../test/support/call-docker.ts";
import "../test/support/etcd.ts";
import { command, eventually } from "../test/support/lab.ts";
import { docker, type Engine, home, openDocker, openWeft } from "./engines.ts";
import { type Row, table } from "./figures.ts";

const { values: options } = parseArgs({
  options: {
    seconds: { type: "string", default: "30" },
    loops: { type: "string", default: "40,100" },
    engine: { type: "string" },
  },
});
const count = z.coerce.number().int().positive();
const loadMs = count.parse(options.seconds) * 1000;
const loopCounts = options.loops.split(",").map((text) => count.parse(text));
const only = z.enum(["weft", "docker"]).optional().parse(options.engine);

const replicas = 6;
const port = 8080;
const writePauseMs = 500;
/** Effects of the load may only show when it is over. */
const settleMs = 5000;

const Nodes = z.array(z.object({ ID: z.string(), ManagerStatus: z.object({ Leader: z.boolean().optional() }) }));

const columns = {
  writes: ["writes", "writes"],
  failedWrites: ["failed writes", "writes"],
  slowestWriteS: ["slowest write", "s"],
  leaderChanges: ["changes of leader", "times"],
  tasksReplaced: ["tasks replaced", "tasks"],
  requests: ["requests through the mesh", "requests"],
  failedRequests: ["failed requests through the mesh", "requests"],
} as const;
type Figures = Partial<Record<keyof typeof columns, number>>;

async function makeManagers(engine: Engine, hasMesh: boolean): Promise<void> {
  const address = engine.hosts[0]?.address ?? "";
  await docker(engine, 0, "swarm", "init", "--advertise-addr", address);
  const token = await docker(engine, 0, "swarm", "join-token", "-q", "manager");
  for (const host of [1, 2]) await docker(engine, host, "swarm", "join", "--token", token, `${address}:2377`);
  const serve = "mkdir /w; echo web >/w/index.html; exec httpd -f -p 80 -h /w";
  const create = ["service", "create", "-d", "--no-resolve-image", "--name", "web", "--stop-grace-period", "0s"];
  const flags = ["--replicas", `${replicas}`, ...(hasMesh ? ["-p", `${port}:80`] : [])];
  await docker(engine, 0, ...create, ...flags, "toolbox", "sh", "-c", serve);
}

async function untilWell(engine: Engine): Promise<void> {
  const shown = (...words: readonly string[]) => docker(engine, 0, ...words).catch(() => "");
  await eventually("three managers run all tasks", async () => {
    const managers = await shown("node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}");
    const isWhole = managers.match(/Ready (Leader|Reachable)/g)?.length === 3;
    return isWhole && (await shown("service", "ls")).includes(`${replicas}/${replicas}`);
  });
}

/** The leader's id as the manager sees it; undefined if it knows none or does not answer. */
async function leaderAt(host: Engine["hosts"][number]): Promise<string | undefined> {
  const nodes = Nodes.safeParse((await callDocker(host, "GET", "/nodes")).body).data;
  return nodes?.find(({ ManagerStatus }) => ManagerStatus.Leader)?.ID;
}

/** Starts a program in a session of its own, which the scheduler treats like each daemon's. It dies with this one. */
function startApart(stack: AsyncDisposableStack, words: readonly string[]): ChildProcess {
  const child = spawn("setpriv", ["--pdeathsig", "KILL", ...words], { detached: true, stdio: ["pipe", "pipe", 2] });
  const ended = once(child, "exit");
  stack.defer(async () => {
    child.kill("SIGKILL");
    await ended;
  });
  return child;
}

/** A client outside the swarm asks each host's published port five times a second. It is not short of CPU itself. */
async function startClient(stack: AsyncDisposableStack, engine: Engine): Promise<readonly string[]> {
  const urls = engine.hosts.map(({ address }) => `http://${address}:${port}/=web`);
  const client = [process.execPath, `${home}/test/faults/visitor-child.ts`, "200", ...urls];
  const favoured = ["sh", "-c", 'echo -15 2>/dev/null >/proc/self/autogroup; exec nice -n -15 "$@"', "sh"];
  const { stdout } = startApart(stack, [
    ...favoured,
    "nsenter",
    `--net=/run/netns/${engine.switchNamespace}`,
    ...client,
  ]);
  const lines: string[] = [];
  if (stdout !== null) createInterface({ input: stdout }).on("line", (line) => lines.push(line));
  await eventually("the mesh answers", () => lines.length >= 9 && lines.slice(-9).every((one) => one === "answered"));
  lines.length = 0;
  return lines;
}

async function measure(engine: Engine, loops: number, hasMesh: boolean, signal: AbortSignal): Promise<Figures> {
  const tasks = async () => (await docker(engine, 0, "service", "ps", "-q", "web")).split("\n");
  const before = await tasks();
  await using clients = new AsyncDisposableStack();
  const requests = hasMesh ? await startClient(clients, engine) : undefined;
  const leaders = await Promise.all(engine.hosts.slice(0, 1).map(leaderAt));
  const writes: { readonly isDone: boolean; readonly ms: number }[] = [];
  {
    await using load = new AsyncDisposableStack();
    // The loops begin together, when their input ends.
    const busy = Array.from({ length: loops }, () => startApart(load, ["sh", "-c", "read _; while :; do :; done"]));
    for (const { stdin } of busy) stdin?.end();
    load.defer(() => void busy.map((child) => child.kill("SIGKILL")));
    for (const end = performance.now() + loadMs; performance.now() < end; await sleep(writePauseMs, 0, { signal })) {
      const host = engine.hosts[writes.length % engine.hosts.length] as Engine["hosts"][number]; // the index is in range
      const start = performance.now();
      const config = { Name: `config-${loops}-${writes.length}`, Data: "eA==" };
      const { status } = await callDocker(host, "POST", "/configs/create", config);
      writes.push({ isDone: status === 201, ms: performance.now() - start });
      leaders.push(await leaderAt(host));
    }
  }
  await sleep(settleMs, 0, { signal });
  await untilWell(engine);
  leaders.push(...(await Promise.all(engine.hosts.slice(0, 1).map(leaderAt))));
  return {
    writes: writes.length,
    failedWrites: writes.filter(({ isDone }) => !isDone).length,
    slowestWriteS: Math.max(...writes.map(({ ms }) => ms)) / 1000,
    leaderChanges: leaders.filter((leader, at) => at > 0 && leader !== undefined && leader !== leaders[at - 1]).length,
    tasksReplaced: (await tasks()).filter((id) => !before.includes(id)).length,
    ...(requests && {
      requests: requests.length,
      failedRequests: requests.filter((line) => line !== "answered").length,
    }),
  };
}

function rowsOf(results: ReadonlyMap<string, Figures>): Row[] {
  return loopCounts.flatMap((loops) =>
    Object.entries(columns).map(([field, [name, unit]]): Row => {
      const of = (engine: Engine["name"]) =>
        Object.entries(results.get(`${engine} ${loops}`) ?? {}).flatMap(([key, value]) => (key === field ? value : []));
      return { name: `${loops} loops: ${name}`, unit, better: "less", weft: of("weft"), docker: of("docker") };
    }),
  );
}

const interrupted = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => interrupted.abort());
const results = new Map<string, Figures>();
try {
  for (const name of ["weft", "docker"] as const) {
    if (only !== undefined && only !== name) continue;
    // dockerd's mesh needs IPVS, which not every kernel has.
    const hasMesh = name === "weft" || (await command(["sh", "-c", "modprobe -q ip_vs"])).code === 0;
    await using engine = await (name === "weft" ? openWeft(3) : openDocker(3));
    await makeManagers(engine, hasMesh);
    await untilWell(engine);
    // Weft's new managers begin to vote some seconds after they have joined.
    await sleep(settleMs, 0, { signal: interrupted.signal });
    for (const loops of loopCounts) {
      results.set(`${name} ${loops}`, await measure(engine, loops, hasMesh, interrupted.signal));
    }
  }
} finally {
  console.log(table(rowsOf(results)));
}
