// Measures what a cluster costs its manager: real agents over TLS in another process, the manager alone in this one.
// `node bench/manager.ts [nodes] [services] [replicas]` shows the CPU of an idle manager and of single changes; it runs in a machine of
// its own.
import { spawn, spawnSync } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { ServiceSpecSchema } from "../src/lib/wire/gen/swarm_specs_pb.ts";
import { TaskState } from "../src/lib/wire/gen/swarm_types_pb.ts";
import { swarmFeatures } from "../src/server/daemon/testing-features.ts";
import { initRequest, openTestNode } from "../src/swarm/node/testing.ts";

const ip = "127.0.59.1";
const idleMs = 20_000;

interface Figures {
  readonly act: string;
  readonly elapsedMs: number;
  readonly cpuMs: number;
  readonly longestStopMs: number;
}

async function measured(act: string, run: () => Promise<unknown>): Promise<Figures> {
  let longestStopMs = 0;
  let last = performance.now();
  const tickMs = 5;
  const watch = setInterval(() => {
    const now = performance.now();
    longestStopMs = Math.max(longestStopMs, now - last - tickMs);
    last = now;
  }, tickMs);
  const cpu = process.cpuUsage();
  const start = performance.now();
  await run();
  clearInterval(watch);
  const { user, system } = process.cpuUsage(cpu);
  return { act, elapsedMs: performance.now() - start, cpuMs: (user + system) / 1000, longestStopMs };
}

function specOf(name: string, replicas: number, version = 1) {
  return create(ServiceSpecSchema, {
    annotations: { name },
    mode: { case: "replicated", value: { replicas: BigInt(replicas) } },
    task: { runtime: { case: "container", value: { image: "toolbox", env: [`VERSION=${version}`] } }, networks: [] },
    update: { parallelism: 0n, monitor: { seconds: 0n, nanos: 1 } },
  });
}

export async function* measureManager(size: {
  readonly nodes: number;
  readonly services: number;
  readonly replicas: number;
}): AsyncGenerator<Figures> {
  await using manager = await openTestNode(ip, { features: swarmFeatures() });
  const { swarm } = manager;
  await swarm.init({ ...initRequest(ip), availability: "drain" }, new AbortController().signal);
  const token = (await swarm.inspect()).tokens.worker.reveal();
  const words = [`${import.meta.dirname}/manager-agents.ts`, String(size.nodes), `${ip}:2377`, token];
  using agents = spawn(process.execPath, words, { stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface({ input: agents.stdout })[Symbol.asyncIterator]();
  yield await measured(`${size.nodes} nodes join`, () => lines.next());
  yield await measured(`idle, ${size.nodes} nodes, for ${idleMs / 1000} s`, () => sleep(idleMs));

  const services = swarm.control();
  const isRunning = async (name: string, count: number) => {
    for (;;) {
      const tasks = await services.tasksOfService((await services.findService(name)).id);
      const wanted = tasks.filter(({ desiredState }) => desiredState === TaskState.RUNNING);
      if (wanted.length === count && wanted.every(({ status }) => status?.state === TaskState.RUNNING)) return;
      await sleep(20);
    }
  };
  const all = size.services * size.replicas;
  const createAll = async () => {
    for (let n = 0; n < size.services; n++) await services.createService(specOf(`s${n}`, size.replicas));
    for (let n = 0; n < size.services; n++) await isRunning(`s${n}`, size.replicas);
  };
  yield await measured(`${size.services} services of ${size.replicas} tasks are created and run`, createAll);
  yield await measured(`idle, ${size.nodes} nodes, ${all} tasks, for ${idleMs / 1000} s`, () => sleep(idleMs));
  await services.createService(specOf("one", 1));
  await isRunning("one", 1);
  const scale = async (replicas: number) => {
    const { id, meta } = await services.findService("one");
    const options = { rollback: "", registryAuthFrom: "spec" } as const;
    await services.updateService(id, meta?.version?.index ?? 0n, specOf("one", replicas), options);
    await isRunning("one", replicas);
  };
  yield await measured("a service gets one more task", () => scale(2));
  yield await measured("and another", () => scale(3));
  yield await measured("and loses both", () => scale(1));
}

if (process.argv[1] === import.meta.filename) {
  const [nodes = 50, services = 200, replicas = 5] = process.argv.slice(2).map(Number);
  if (process.env["WEFT_BENCH_INSIDE"] === undefined) {
    const script = 'ip link set lo up && exec "$@"';
    const args = [
      "--net",
      "--mount",
      "sh",
      "-c",
      script,
      "sh",
      process.execPath,
      ...process.execArgv,
      ...process.argv.slice(1),
    ];
    const environment = { ...process.env, WEFT_BENCH_INSIDE: "1" };
    process.exitCode = spawnSync("unshare", args, { stdio: "inherit", env: environment }).status ?? 1;
  } else {
    for await (const { act, elapsedMs, cpuMs, longestStopMs } of measureManager({ nodes, services, replicas })) {
      console.log(
        `${act}: ${elapsedMs.toFixed(0)} ms, CPU ${cpuMs.toFixed(0)} ms (${((100 * cpuMs) / elapsedMs).toFixed(1)} %), at most ${longestStopMs.toFixed(1)} ms at a time`,
      );
    }
    console.log(`${(process.memoryUsage().rss / 1e6).toFixed(0)} MB`);
  }
}
