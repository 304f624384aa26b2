// The parts of `./weft bench host` about running containers: exec, logs, names, and a host that only runs health checks.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { command, eventually } from "../test/support/lab.ts";
import { docker, type Engine, home, must } from "./engines.ts";
import { quantile } from "./figures.ts";
import type { Samples } from "./host-samples.ts";
import { inContainer, withServer } from "./measure.ts";

const inRow = 20;
const startedContainers = 30;
const checkedContainers = 30;
/** Longer than the interval of the checks, so that every container is healthy. */
const settleMs = 15_000;
const idleMs = 20_000;
/** Longer than the 5 s after which weftd stores the names that a container has looked up. */
const lookUpSeconds = 6;
const dnsperfTimeoutMs = 5000;

/** Runs containers on all engines until the result is disposed. `words` follow `docker run -d --name NAME`. */
export async function runContainers(
  { engines, signal }: Samples,
  names: readonly string[],
  words: (engine: Engine) => readonly string[],
): Promise<AsyncDisposable> {
  await using stack = new AsyncDisposableStack();
  for (const engine of engines) {
    // A network of the user's, because only those have the engine's name server.
    await docker(engine, 0, "network", "create", "bench");
    stack.defer(async () => {
      await docker(engine, 0, "rm", "-f", ...names);
      await docker(engine, 0, "network", "rm", "bench");
    });
    for (const name of names) {
      signal.throwIfAborted();
      await docker(engine, 0, "run", "-d", "--name", name, "--network", "bench", ...words(engine));
    }
  }
  return stack.move();
}

export const sleeper = ["toolbox", "sleep", "100000"];

async function repeat(engine: Engine, ...words: readonly string[]): Promise<void> {
  for (let i = 0; i < inRow; i++) await docker(engine, 0, ...words);
}

/** Runs a docker command whose output is large, and checks its length. */
async function discardOutput(engine: Engine, words: string, expectedBytes: number): Promise<void> {
  const bytes = await must(["sh", "-c", `docker -H unix://${engine.hosts[0]?.socket} ${words} | wc -c`]);
  if (Number(bytes) !== expectedBytes) throw new Error(`${words} gave ${bytes} bytes, expected ${expectedBytes}`);
}

export async function execs(samples: Samples): Promise<void> {
  await using _ = await runContainers(samples, ["shell"], () => sleeper);
  for (const turn of samples.turns()) {
    await samples.time(turn, { name: `${inRow} times docker exec true`, target: 0.9 }, () =>
      repeat(turn.engine, "exec", "shell", "true"),
    );
    await samples.time(turn, { name: "500 MB out of docker exec", target: 1 }, () =>
      discardOutput(turn.engine, "exec shell dd if=/dev/zero bs=1000000 count=500", 500e6),
    );
  }
}

export async function logs(samples: Samples): Promise<void> {
  // The container stays, because a busy dockerd drops the last output of one that has ended.
  // Its log is larger than what Weft keeps by default.
  const talk = ["--log-opt=max-size=1g", "toolbox", "sh", "-c", "seq 2000000; sleep 100000"];
  await using _ = await runContainers(samples, ["talker"], () => talk);
  for (const engine of samples.engines) {
    while ((await docker(engine, 0, "logs", "--tail=1", "talker")) !== "2000000") {
      await sleep(1000, undefined, { signal: samples.signal });
    }
  }
  // `--since 0s` means the current second.
  await sleep(1000);
  for (const turn of samples.turns()) {
    await samples.time(turn, { name: "docker logs --since 0s, two million lines", target: 0.1 }, () =>
      discardOutput(turn.engine, "logs --since 0s talker", 0),
    );
    await samples.time(turn, { name: "docker logs, two million lines", target: 0.8 }, () =>
      discardOutput(turn.engine, "logs talker", 14_888_896),
    );
  }
}

/** Look-ups at a dnsmasq on the gateway of the engine's host: of a new name each time, and of the same one. */
export async function outsideNames(samples: Samples): Promise<void> {
  const gatewayOf = (engine: Engine) => engine.hosts[0]?.address.replace(/\d+$/, "1") ?? "";
  await using _ = await runContainers(samples, ["client"], (engine) => ["--dns", gatewayOf(engine), ...sleeper]);
  await using directory = await mkdtempDisposable(join(tmpdir(), "weft-bench-"));
  const [distinct, repeated] = [join(directory.path, "distinct"), join(directory.path, "repeated")];
  await writeFile(repeated, "www.example.test A\n");
  for (const turn of samples.turns()) {
    const { engine, run } = turn;
    await writeFile(distinct, Array.from({ length: 300_000 }, (_, i) => `host${i}.run${run}.test A\n`).join(""));
    const inClient = await inContainer(engine, 0, "client");
    const server = [
      ...["nsenter", `--net=/run/netns/${engine.switchNamespace}`, `${home}/.weft/tools/dnsmasq/usr/sbin/dnsmasq`],
      ...["--keep-in-foreground", "--conf-file=/dev/null", "--pid-file", "--no-resolv", "--no-hosts"],
      ...["--bind-interfaces", `--listen-address=${gatewayOf(engine)}`, "--address=/test/192.0.2.1", "--local-ttl=60"],
    ];
    await withServer(server, async () => {
      const dig = [...inClient, "dig", "+short", "+time=1", "+tries=1", "@127.0.0.11", `ready${run}.test`];
      await eventually("the name server answers", async () => (await command(dig)).stdout.startsWith("192.0.2.1"));
      for (const [questions, heading] of [
        [distinct, { name: "look-ups of new outside names", target: 0.9 }],
        [repeated, { name: "look-ups of one outside name" }],
      ] as const) {
        let output = "";
        const dnsperf = ["dnsperf", "-s", "127.0.0.11", "-d", questions, "-l", `${lookUpSeconds}`, "-q", "20"];
        const { daemonCpuSeconds } = await samples.cost(turn, heading.name, async () => {
          output = await must([...inClient, ...dnsperf]);
        });
        if (/SERVFAIL|REFUSED/.test(output)) throw new Error(`${engine.name} failed queries: ${output}`);
        const count = Number(/Queries completed:\s*(\d+)/.exec(output)?.[1]);
        samples.add(turn, { ...heading, unit: "queries/s", better: "more" }, count / lookUpSeconds);
        samples.add(turn, { name: `${heading.name}: daemon's CPU time`, unit: "µs" }, (1e6 * daemonCpuSeconds) / count);
      }
    });
  }
}

/** Asks for the container "client" 200 times a second during `act`. Returns the 99th percentile, in milliseconds. */
export async function whileResolving(engine: Engine, act: () => Promise<unknown>): Promise<number> {
  await using directory = await mkdtempDisposable(join(tmpdir(), "weft-bench-"));
  const questions = join(directory.path, "questions");
  await writeFile(questions, "client A\n");
  const [program = "", ...words] = await inContainer(engine, 0, "client");
  const dnsperf = ["dnsperf", "-s", "127.0.0.11", "-d", questions, "-Q", "200", "-l", "3600", "-v"];
  const child = spawn(program, [...words, ...dnsperf], { stdio: ["ignore", "pipe", "inherit"] });
  const output = text(child.stdout);
  await once(child, "spawn");
  try {
    await act();
  } finally {
    child.kill("SIGINT");
  }
  const times = [...(await output).matchAll(/^> NOERROR .* ([\d.]+)$/gm)].map(([, seconds]) => Number(seconds) * 1000);
  const lost = [...(await output).matchAll(/^> T /gm)].map(() => dnsperfTimeoutMs);
  return quantile([...times, ...lost], 0.99);
}

/** Look-ups of a container's name while other containers start on its network: in a row, and all at once. */
export async function namesDuringStarts(samples: Samples): Promise<void> {
  await using _ = await runContainers(samples, ["client"], () => sleeper);
  const names = Array.from({ length: startedContainers }, (_, i) => `started${i}`);
  for (const turn of samples.turns()) {
    const { engine } = turn;
    const start = (name: string) => docker(engine, 0, "run", "-d", "--name", name, "--network", "bench", ...sleeper);
    const orders = {
      "in a row": async () => {
        for (const name of names) await start(name);
      },
      "at once": () => Promise.all(names.map(start)),
    };
    for (const [order, startAll] of Object.entries(orders)) {
      const name = `DNS while ${startedContainers} containers start ${order}, 99th percentile`;
      try {
        samples.add(turn, { name, unit: "ms", target: 1 }, await whileResolving(engine, startAll));
      } finally {
        await docker(engine, 0, "rm", "-f", ...names);
      }
    }
  }
}

/** Containers with a health check every 5 s and a line of output a second. Both engines are measured at the same time. */
export async function idleHost(samples: Samples): Promise<void> {
  const { engines, signal } = samples;
  const names = Array.from({ length: checkedContainers }, (_, i) => `checked${i}`);
  const check = ["--health-cmd", "true", "--health-interval", "5s"];
  const talk = ["sh", "-c", "while :; do echo a line of the log; sleep 1; done"];
  await using _ = await runContainers(samples, names, () => [...check, "toolbox", ...talk]);
  await sleep(settleMs, undefined, { signal });
  const name = `${checkedContainers} containers with health checks and logs`;
  for (let run = 0; run < samples.runs; run++) {
    const measure = async (engine: Engine) => {
      const turn = { engine, run };
      const cost = await samples.cost(turn, name, () => sleep(idleMs, undefined, { signal }));
      const share = (cpuSeconds: number) => (1000 * cpuSeconds) / cost.seconds;
      samples.add(turn, { name: `${name}: daemon`, unit: "ms/s", target: 1 }, share(cost.daemonCpuSeconds));
      samples.add(turn, { name: `${name}: CPU time`, unit: "ms/s" }, share(cost.cpuSeconds));
    };
    await Promise.all(engines.map(measure));
  }
  for (const turn of samples.turns()) {
    const heading = { name: `${inRow} times docker ps with them`, unit: "s", target: 1 };
    samples.add(turn, heading, (await samples.cost(turn, heading.name, () => repeat(turn.engine, "ps"))).seconds);
  }
}
