// Services: how soon virtual IPs and names follow what happens to tasks, and what an update costs the clients. Docker's virtual
// IPs need a kernel with IPVS.

import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../src/lib/base/testing-eventually.ts";
import { command } from "../test/support/lab.ts";
import { underLoad } from "../test/support/requests.ts";
import { docker, type Engine } from "./engines.ts";
import type { Row } from "./figures.ts";
import { interleaved } from "./measure.ts";

/** An image of a registry that refuses at once: dockerd asks each time, and waits long for one that is silent. */
export const image = "localhost:1/weft-examples:latest";
/** Under emulation the programs take minutes to start. */
const isEmulated = process.env["FULL_KERNEL"] !== undefined;
const replicas = isEmulated ? 2 : 4;
const updated = isEmulated ? 4 : 10;
const config = `daemon off; user root; pid /tmp/pid; error_log stderr; worker_processes 1; events { worker_connections 4096; }
http { access_log off; client_body_temp_path /tmp/b; proxy_temp_path /tmp/p; fastcgi_temp_path /tmp/f; uwsgi_temp_path /tmp/u;
scgi_temp_path /tmp/s; server { listen 80 backlog=4096; location / { return 200 $hostname; } } }`;

async function until(what: string, isSo: () => Promise<boolean>): Promise<void> {
  await eventually(what, () => isSo().catch(() => false), {
    timeoutMs: isEmulated ? 600_000 : 120_000,
    pauseMs: () => 100,
  });
}

async function serve(engine: Engine, name: string, count: number, ...options: readonly string[]): Promise<void> {
  const common = ["-d", "--name", name, "--network", "bench", "--replicas", String(count), "--no-resolve-image"];
  const command = ["sh", "-c", `echo '${config}' >/tmp/c && exec nginx -c /tmp/c`];
  await docker(engine, 0, "service", "create", ...common, "--stop-signal", "SIGQUIT", ...options, image, ...command);
}

const isServed = (engine: Engine, name: string, count: number) =>
  until(`${name} has ${count} replicas`, async () => {
    const shown = await docker(engine, 0, "service", "ls", "--filter", `name=${name}`, "--format", "{{.Replicas}}");
    return shown === `${count}/${count}`;
  });

/** Measures what the engines can do here and tells each row as soon as it is there; one that fails is told and left out. */
export async function services(
  engines: readonly Engine[],
  runs: number,
  tell: (row: Row) => Promise<void> | void = () => {},
): Promise<Row[]> {
  const rows: Row[] = [];
  const add = async (row: Row["name"], unit: string, better: Row["better"], measured: Measured) => {
    try {
      const { among, count = runs, measure } = measured;
      const done = await interleaved({ name: row, unit, better }, among, count, measure, false);
      rows.push(done);
      await tell(done);
    } catch (error) {
      process.stderr.write(`${row}: left out: ${error instanceof Error ? error.message : String(error)}\n`);
    }
  };
  const hasIpvs = (await command(["modprobe", "-q", "ip_vs"])).code === 0;
  const balancing = engines.filter(({ name }) => hasIpvs || name === "weft");
  for (const engine of engines) await prepare(engine, balancing.includes(engine));
  for (const mode of ["vip", "dnsrr"] as const) {
    // Where Docker has its virtual IPs, there is nothing that only the names could tell.
    const among = mode === "vip" ? balancing : hasIpvs ? [] : engines;
    if (among.length === 0) continue;
    await add(`${mode}: from a task running to the first answer by its service's name`, "ms", "less", {
      among,
      measure: (engine, run) => firstAnswer(engine, mode, run),
    });
    await add(`${mode}: from a task's death to the last request sent that failed`, "ms", "less", {
      among,
      measure: (engine) => lastMisdirected(engine, mode),
    });
    await add(`${mode}: failed requests in a rolling update of ${updated} tasks`, "requests", "less", {
      among,
      count: Math.min(runs, 2),
      measure: (engine, run) => rollingUpdate(engine, mode, run),
    });
  }
  return rows;
}

interface Measured {
  readonly among: readonly Engine[];
  readonly count?: number;
  readonly measure: (engine: Engine, run: number) => Promise<number>;
}

/** The services that are asked, and the client that asks. */
async function prepare(engine: Engine, isBalancing: boolean): Promise<void> {
  if (isBalancing) await serve(engine, "vip", replicas);
  if (!isEmulated) await serve(engine, "dnsrr", replicas, "--endpoint-mode", "dnsrr");
  await docker(engine, 0, "run", "-d", "--name", "client", "--network", "bench", image, "sleep", "100000");
  for (const name of [...(isBalancing ? ["vip"] : []), ...(isEmulated ? [] : ["dnsrr"])]) {
    await isServed(engine, name, replicas);
    await until("the name answers", async () => {
      await docker(engine, 0, "exec", "client", "curl", "-sf", "--max-time", "2", `http://${name}/`);
      return true;
    });
  }
}

const clientNamespace = async (engine: Engine) =>
  `/proc/${await docker(engine, 0, "inspect", "-f", "{{.State.Pid}}", "client")}/ns/net`;

type Mode = "vip" | "dnsrr";

async function firstAnswer(engine: Engine, mode: Mode, run: number): Promise<number> {
  const name = `first-${mode}-${run}`;
  let runningAt = 0;
  const url = `http://${name}/`;
  const report = await underLoad(
    await clientNamespace(engine),
    [url],
    async () => {
      await serve(engine, name, 1, "--endpoint-mode", mode);
      await isServed(engine, name, 1);
      const task = await docker(engine, 0, "service", "ps", "-q", name);
      const at = await docker(engine, 0, "inspect", "-f", "{{json .Status.Timestamp}}", task);
      runningAt = Date.parse(JSON.parse(at));
      await sleep(isEmulated ? 15_000 : 3000);
    },
    2,
  );
  await docker(engine, 0, "service", "rm", name);
  if (report.firstAnswerAt === 0) throw new Error(`${engine.name}: ${url} never answered`);
  return report.firstAnswerAt - runningAt;
}

async function lastMisdirected(engine: Engine, mode: Mode): Promise<number> {
  await isServed(engine, mode, replicas);
  const [victim = ""] = (
    await docker(engine, 1, "ps", "-q", "--filter", `label=com.docker.swarm.service.name=${mode}`)
  ).split("\n");
  let killedAt = 0;
  const report = await underLoad(await clientNamespace(engine), [`http://${mode}/`], async () => {
    await sleep(1000);
    killedAt = Date.now();
    await docker(engine, 1, "kill", victim);
    await sleep(4000);
  });
  await isServed(engine, mode, replicas);
  return Math.max(0, report.lastFailedSentAt - killedAt);
}

async function rollingUpdate(engine: Engine, mode: Mode, run: number): Promise<number> {
  const name = `many-${mode}-${run}`;
  await serve(engine, name, updated, "--endpoint-mode", mode, "--update-monitor", "500ms");
  await isServed(engine, name, updated);
  const report = await underLoad(await clientNamespace(engine), [`http://${name}/`], async () => {
    await docker(engine, 0, "service", "update", "-d", "--env-add", "V=2", name);
    const state = () =>
      docker(engine, 0, "service", "inspect", "-f", "{{if .UpdateStatus}}{{.UpdateStatus.State}}{{end}}", name);
    await until("updated", async () => (await state()) === "completed");
    await sleep(1000);
  });
  await docker(engine, 0, "service", "rm", name);
  process.stderr.write(
    `${engine.name}: ${report.answered} answered, ${report.failed} failed ${report.failures[0] ?? ""}\n`,
  );
  return report.failed;
}
