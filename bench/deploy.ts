// A change in the last layer of a large image, until it runs on three hosts: `weft deploy` beside Docker's build, push
// and `stack deploy` with a registry on the hosts' network. node bench/deploy.ts [RUNS [MEGABYTES]], as root.
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import { namespacePath } from "../src/clients/lab/model.ts";
import { openPlugins } from "../test/support/buildx.ts";
import { callDocker } from "../test/support/call-docker.ts";
import { withRegistryIn } from "../test/support/lab-registry.ts";
import { underLoad } from "../test/support/requests.ts";
import { type Engine, joinHosts, must, openDocker, openWefts } from "./engines.ts";
import { type Row, table, valuesOf } from "./figures.ts";
import { makeContext } from "./host-images.ts";
import { openInstallation } from "./installed.ts";
import { timed } from "./measure.ts";
import { takePeakMiB } from "./process-usage.ts";

const count = z.coerce.number().int().positive();
const [runs, megabytes] = [count.parse(process.argv[2] ?? 5), count.parse(process.argv[3] ?? 300)];
const hostCount = 3;
const registry = { address: "10.30.10.1", port: 5000 };
const image = `${registry.address}:${registry.port}/page`;

/** dockerd's virtual IPs need IPVS, which this kernel may lack. So only Weft's service has one, and a published port. */
function composeFile({ name }: Engine, version: string): string {
  const page = {
    ...(name === "weft" ? { build: ".", ports: ["8080:80"] } : { image: `${image}:${version}` }),
    command: ["httpd", "-f", "-h", "/www"],
    stop_signal: "SIGKILL",
    healthcheck: { test: "curl -fs localhost", interval: "1m", start_period: "5m", start_interval: "300ms" },
    deploy: {
      replicas: hostCount,
      update_config: { order: "start-first" },
      ...(name === "docker" && { endpoint_mode: "dnsrr" }),
    },
  };
  return JSON.stringify({ services: { page } });
}

await using plugins = await openPlugins();
await using directory = await mkdtempDisposable(join(tmpdir(), "weft-bench-"));
await makeContext(directory.path, megabytes * 1e6);
const layers = "FROM toolbox\nCOPY 0 /0\nCOPY 1 /1\nCOPY 2 /2\nCOPY index.html /www/\n";
await writeFile(join(directory.path, "Dockerfile"), layers);

await using installed = await openInstallation();
const weftCommand = [process.execPath, `${installed.path}/lib/weft.mjs`];

async function deploy(engine: Engine, version: string): Promise<void> {
  const variables = [
    `DOCKER_CONFIG=${plugins.path}`,
    `DOCKER_HOST=unix://${engine.hosts[0]?.socket}`,
    // The installed command has such a cache too.
    `NODE_COMPILE_CACHE=${plugins.path}/compiled`,
  ];
  const run = (...words: readonly string[]) => must(["env", `--chdir=${directory.path}`, ...variables, ...words]);
  await writeFile(join(directory.path, "index.html"), version);
  await writeFile(join(directory.path, "compose.yaml"), composeFile(engine, version));
  if (engine.name === "weft") return void (await run(...weftCommand, "deploy", "--project-name", "shop"));
  await run("docker", "build", "-t", `${image}:${version}`, ".");
  await run("docker", "push", `${image}:${version}`);
  await run("docker", "stack", "deploy", "--detach=false", "-c", "compose.yaml", "shop");
}

const Tasks = z.array(z.object({ ID: z.string(), Status: z.object({ State: z.string() }) }));

async function runningTasks({ hosts }: Engine): Promise<readonly string[]> {
  const { body } = await callDocker({ socket: hosts[0]?.socket ?? "" }, "GET", "/tasks");
  return Tasks.parse(body).flatMap(({ ID, Status }) => (Status.State === "running" ? ID : []));
}

/** Seconds until only new tasks run, and until the commands have ended. */
async function measure(engine: Engine, version: string): Promise<readonly number[]> {
  const before = await runningTasks(engine);
  const deploying = timed(() => deploy(engine, version));
  const replaced = timed(async () => {
    for (let now = before; now.length < hostCount || now.some((id) => before.includes(id)); await sleep(100)) {
      now = await runningTasks(engine);
    }
  });
  return (await Promise.all([replaced, deploying])).map((ms) => ms / 1000);
}

const rowOf = (name: string, unit: string): Row => ({ name, unit, better: "less", weft: [], docker: [] });

await using stack = new AsyncDisposableStack();
const [weft, ...earlier] = await openWefts(stack, hostCount, ["--default-runtime", "runc"]);
await using docker = await openDocker(hostCount, ["--insecure-registry", `${registry.address}:${registry.port}`]);
const engines = [weft, ...earlier, docker];
const first = rowOf("first deployment, until it runs", "s");
const memory = rowOf("largest peak of a daemon's memory in it", "MiB");
const changes = [rowOf("a change, until it runs", "s"), rowOf("a change, until the commands end", "s")];
await withRegistryIn(docker.switchNamespace, registry, async () => {
  for (const engine of engines) {
    await joinHosts(engine);
    const pids = await Promise.all(engine.hosts.map((_, index) => engine.daemonPid(index)));
    for (const pid of pids) takePeakMiB(pid);
    valuesOf(first, engine).push(...(await measure(engine, "first")).slice(0, 1));
    valuesOf(memory, engine).push(Math.max(...pids.map(takePeakMiB)));
  }
  for (let run = 0; run < runs; run++) {
    for (const engine of run % 2 === 0 ? engines : engines.toReversed()) {
      await must(["sync", "--file-system", directory.path]);
      const seconds = await measure(engine, `v${run}`);
      for (const [at, row] of changes.entries()) valuesOf(row, engine).push(seconds[at] ?? Number.NaN);
    }
  }
});
console.log(table([first, memory, ...changes]));
const urls = weft.hosts.map(({ address }) => `http://${address}:8080/`);
const { answered, failed } = await underLoad(namespacePath(weft.switchNamespace), urls, () => deploy(weft, "last"), 1);
console.log(`\nOne more change on Weft under requests: ${answered} answered, ${failed} failed`);
