// The longest wait of a container for a name while its daemon is away or busy, the rate of local names, and the memory.
// `node bench/name-waits.ts [weft] [docker]` measures these engines, or both. WEFT_BENCH_BESIDE adds earlier commits.
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { readFile, rm, utimes, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import dnsPacket from "dns-packet";
import { startHost } from "../src/clients/lab/mod.ts";
import { socketsByPath } from "../src/core/kernel/mod.ts";
import { recordedResolver } from "../src/core/network/mod.ts";
import { cacheDirectory } from "../src/lib/base/installation.ts";
import { parseIp } from "../src/lib/base/ip.ts";
import { processStat } from "../src/lib/base/process-memory.ts";
import { queryOnce } from "../test/support/container-queries.ts";
import { withDockerd } from "../test/support/dockerd.ts";
import { buildDaemon, unpackRelease } from "../test/support/earlier-release.ts";
import { eventually, restart, withLab } from "../test/support/lab.ts";
import { earlierCommits, home, must } from "./engines.ts";
import { addedMiB, memoryOf } from "./shop/processes.ts";

const outside = { name: "outside.example", address: "192.0.2.9" };
const awayMs = 3000;
/** As the C library does, a client asks again after this time. */
const attemptMs = 5000;
/** By then weftd has collected the garbage of its start. */
const calmMs = 25_000;

interface Daemon {
  docker(...args: readonly string[]): Promise<string>;
  pid(): Promise<number>;
  /** The signal that ends it and leaves its containers running. */
  readonly restartSignal: NodeJS.Signals;
  start(): Promise<void>;
  /** Makes the next start an upgrade. */
  changeProgram?(): Promise<void>;
  /** The process that answers, if that is not the daemon. */
  resolverPid?(): number | undefined;
}

type Figures = ReadonlyMap<string, string>;

async function end(daemon: Daemon, signal: NodeJS.Signals): Promise<void> {
  const pid = await daemon.pid();
  process.kill(pid, signal);
  while ((processStat(pid)?.[0] ?? "Z") !== "Z") await sleep(10);
}

async function awayFor(daemon: Daemon, signal: NodeJS.Signals, ms: number): Promise<void> {
  await end(daemon, signal);
  await sleep(ms);
  await daemon.start();
}

const situations: Readonly<Record<string, (daemon: Daemon) => Promise<unknown>>> = {
  "nothing happens": () => sleep(awayMs),
  "killed, and started a second later": (daemon) => awayFor(daemon, "SIGKILL", 1000),
  restarted: (daemon) => awayFor(daemon, daemon.restartSignal, 0),
  async upgraded(daemon) {
    await daemon.changeProgram?.();
    await awayFor(daemon, daemon.restartSignal, 0);
  },
  "stopped for 3 s": (daemon) => awayFor(daemon, daemon.restartSignal, awayMs),
  async "hung for 3 s"(daemon) {
    const pid = await daemon.pid();
    process.kill(pid, "SIGSTOP");
    await sleep(awayMs);
    process.kill(pid, "SIGCONT");
  },
  async "busy with 50,000 exposed ports"(daemon) {
    await daemon.docker("rm", await daemon.docker("create", "--expose=1-50000", "toolbox"));
  },
};

/** The outside name server runs on the client's loopback, so that both engines reach it in the same way. */
function serveOutsideName(pid: number): Disposable {
  const request = { type: "udp", address: parseIp("127.0.0.1"), portHostOrder: 53 } as const;
  const socket = createSocket("udp4").bind({ fd: socketsByPath.openSocket({ path: `/proc/${pid}/ns/net` }, request) });
  socket.on("message", (bytes, from) => {
    const { id, questions } = dnsPacket.decode(bytes);
    const answers = [{ type: "A" as const, name: outside.name, data: outside.address }];
    socket.send(
      dnsPacket.encode({ type: "response", id, flags: dnsPacket.RECURSION_AVAILABLE, questions, answers }),
      from.port,
      from.address,
    );
  });
  return { [Symbol.dispose]: () => void socket.close() };
}

/** Asks for the name again and again until `act` has ended. A lookup lasts until it has an address, which may be never. */
async function longestWaitMs(pid: number, name: string, act: Promise<unknown>): Promise<number> {
  let isDone = false;
  const ended = act.finally(() => (isDone = true));
  const hasAddress = async () => /^\d/.test(await queryOnce(pid, name, AbortSignal.timeout(attemptMs)).catch(String));

  let longestMs = 0;
  while (!isDone) {
    const beganMs = performance.now();
    while (!(await hasAddress())) {
      if (isDone && performance.now() - beganMs > 2 * attemptMs)
        return await ended.then(() => Number.POSITIVE_INFINITY);
      await sleep(10);
    }
    longestMs = Math.max(longestMs, performance.now() - beganMs);
    await sleep(10);
  }
  await ended;
  return longestMs;
}

async function localRate(pid: number): Promise<string> {
  const questions = `${cacheDirectory}/bench-name-waits.txt`;
  await writeFile(questions, "client A\n");
  const dnsperf = ["dnsperf", "-s", "127.0.0.11", "-d", questions, "-l", "2", "-c", "4", "-q", "200"];
  const output = await must(["nsenter", `--net=/proc/${pid}/ns/net`, ...dnsperf]);
  return Number(/Queries per second:\s*([\d.]+)/.exec(output)?.[1]).toFixed(0);
}

/** The pages that the daemon and its resolver share count once. */
async function memoryMiB(daemon: Daemon): Promise<string> {
  const pid = await daemon.pid();
  const added = addedMiB(pid, daemon.resolverPid?.());
  return `${(memoryOf([{ pid }]).allMiB + added).toFixed(0)} (${added.toFixed(0)} for the resolver)`;
}

async function measure(daemon: Daemon): Promise<Figures> {
  await daemon.docker("network", "create", "app");
  const flags = ["--name=client", "--network=app", "--dns=127.0.0.1", "--stop-signal=KILL"];
  await daemon.docker("run", "-d", ...flags, "toolbox", "sleep", "1d");
  const pid = Number(await daemon.docker("inspect", "-f", "{{.State.Pid}}", "client"));
  using _server = serveOutsideName(pid);

  const figures = new Map<string, string>();
  await longestWaitMs(pid, "client", sleep(calmMs));
  figures.set("memory of the daemon and the resolver, MiB", await memoryMiB(daemon));
  for (const [situation, cause] of Object.entries(situations)) {
    const act = cause(daemon).then(() => sleep(1000));
    const waitsMs = await Promise.all(["client", outside.name].map((name) => longestWaitMs(pid, name, act)));
    figures.set(`${situation}: local / outside name, ms`, waitsMs.map((ms) => ms.toFixed(0)).join(" / "));
  }
  figures.set("local names a second", await localRate(pid));
  figures.set("memory after that, MiB", await memoryMiB(daemon));
  return figures;
}

async function measureWeft(commit?: string): Promise<Figures> {
  await using tree = commit === undefined ? undefined : await unpackRelease(commit, ["weftd"]);
  const launcher = tree && ["env", `WEFTD_PROGRAM=${await buildDaemon(tree)}`, `${tree.path}/weftd`];

  let figures: Figures = new Map();
  await withLab("wwaits", 1, async (lab) => {
    const host = lab.host(1);
    if (launcher !== undefined) await restart(lab, 1, { launcher });
    figures = await measure({
      docker: (...args) => lab.ok(1, ...args),
      pid: async () => Number(await readFile(host.pidFile, "utf8")),
      restartSignal: "SIGUSR2",
      start: () => startHost(host, () => {}, { launcher }),
      changeProgram: () => utimes(`${cacheDirectory}/resolver.mjs`, new Date(), new Date()),
      resolverPid: () => recordedResolver(host.execRoot)?.pid,
    });
  });
  return figures;
}

async function measureDocker(): Promise<Figures> {
  let figures: Figures = new Map();
  await withDockerd({ name: "wwaitsdk", version: "28", flags: ["--live-restore"] }, async (dockerd) => {
    const pid = async () => Number(await readFile(`${dirname(dockerd.socket)}/pid`, "utf8"));
    const first = await pid();
    const words = (await readFile(`/proc/${first}/cmdline`, "utf8")).split("\0").slice(0, -1);

    // A later dockerd needs the mounts of the first, whose shell would start it again too early.
    using stack = new DisposableStack();
    const inside = (target: number) => [`--target=${target}`, "--mount", "--net", "--uts"];
    const holder = stack.adopt(spawn("nsenter", [...inside(first), "sleep", "1d"]), (child) => child.kill());
    process.kill(Number(processStat(first)?.[1]), "SIGKILL");

    const tools = `${home}/.weft/tools/docker-28/usr`;
    const env = { ...process.env, PATH: `${tools}/sbin:${tools}/bin:${process.env["PATH"]}` };
    const start = async () => {
      // dockerd takes the zombie of its killed predecessor for a running one.
      await rm(`${dirname(dockerd.socket)}/pid`, { force: true });
      spawn("nsenter", [...inside(holder.pid ?? 0), ...words], { env, stdio: "ignore", detached: true }).unref();
      await eventually("dockerd answers", async () => (await dockerd.docker("version")).code === 0);
    };
    figures = await measure({ docker: dockerd.ok, pid, restartSignal: "SIGTERM", start });
  });
  return figures;
}

const chosen = process.argv.length > 2 ? process.argv.slice(2) : ["weft", "docker"];
const columns = new Map<string, Figures>();
if (chosen.includes("weft")) columns.set("weft", await measureWeft());
for (const commit of earlierCommits) columns.set(commit, await measureWeft(commit));
if (chosen.includes("docker")) columns.set("docker 28", await measureDocker());

const rows = new Set([...columns.values()].flatMap((figures) => [...figures.keys()]));
console.log(`| | ${[...columns.keys()].join(" | ")} |\n|---|${"---|".repeat(columns.size)}`);
for (const row of rows) console.log(`| ${row} | ${[...columns.values()].map((one) => one.get(row)).join(" | ")} |`);
