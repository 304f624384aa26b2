// Measures what encryption costs: traffic across hosts over a plain and an encrypted overlay of either engine, all in turn.
// encryption.ts RUNS [OUT]; in the virtual machine, whose kernel has ESP. Rows are written as JSON as they come.
import { writeFile } from "node:fs/promises";
import { installAppArmor, isEmulated } from "../test/full-kernel/support.ts";
import { plugIn, withDockerd } from "../test/support/dockerd.ts";
import { eventually, withLab } from "../test/support/lab.ts";
import { docker, type Engine, joinHosts, must } from "./engines.ts";
import { quantile, type Row, table } from "./figures.ts";
import { inContainer, withServer } from "./measure.ts";

const say = (line: string) => process.stderr.write(`${line}\n`);
const seconds = isEmulated ? 8 : 3;

const networks = ["plain", "sealed"] as const;
type Network = (typeof networks)[number];

const gigabits = (json: string) =>
  (JSON.parse(json) as { end: { sum_received: { bits_per_second: number } } }).end.sum_received.bits_per_second / 1e9;
function microseconds(text: string): number {
  const match = /latency\s*=\s*([\d.]+)\s*(us|ms|ns)/.exec(text);
  return Number(match?.[1]) * ({ us: 1, ms: 1000, ns: 0.001 }[match?.[2] ?? "us"] ?? 1);
}

interface Measure {
  readonly name: string;
  readonly unit: string;
  readonly better: Row["better"];
  /** Words that run a command at the server and at the client, and the server's address. */
  readonly take: (server: readonly string[], client: readonly string[], address: string) => Promise<number>;
}

const measures: readonly Measure[] = [
  {
    name: "TCP throughput",
    unit: "Gbit/s",
    better: "more",
    take: async (server, client, address) =>
      withServer([...server, "iperf3", "-s", "-1"], async () => {
        await listens(server, 5201);
        return gigabits(await must([...client, "iperf3", "-J", "-t", String(seconds), "-c", address]));
      }),
  },
  {
    name: "TCP request/response, one way",
    unit: "us",
    better: "less",
    take: async (server, client, address) =>
      withServer([...server, "qperf"], async () => {
        await listens(server, 19765);
        return microseconds(await must([...client, "qperf", address, "-t", String(seconds), "tcp_lat"]));
      }),
  },
];

/** A program takes its time to start under emulation. */
async function listens(at: readonly string[], port: number): Promise<void> {
  await eventually(`somebody listens on ${port}`, async () =>
    (await must([...at, "ss", "-ltnH", `sport = :${port}`])).includes("LISTEN"),
  );
}

async function prepare(engine: Engine): Promise<void> {
  await joinHosts(engine);
  for (const network of networks) {
    const options = network === "sealed" ? ["--opt", "encrypted"] : [];
    await docker(engine, 0, "network", "create", "-d", "overlay", "--attachable", ...options, network);
    for (const host of [0, 1]) await runContainer(engine, host, network);
    const target = await addressOf(engine, network);
    await eventually(`${engine.name}'s containers reach each other`, () =>
      docker(engine, 0, "exec", network, "ping", "-c", "1", "-W", "2", target).then(
        () => true,
        () => false,
      ),
    );
  }
}

/** dockerd gives up on an attachment after twenty seconds; the next time it has it. */
async function runContainer(engine: Engine, host: number, network: string): Promise<void> {
  await eventually(`${engine.name} runs a container`, async () => {
    try {
      await docker(engine, host, "run", "-d", "--name", network, "--network", network, "toolbox", "sleep", "100000");
      return true;
    } catch (error) {
      say(`${engine.name}: ${error instanceof Error ? error.message : String(error)}`);
      await docker(engine, host, "rm", "-f", network);
      return false;
    }
  });
}

const addressOf = (engine: Engine, network: string) =>
  docker(engine, 1, "inspect", "-f", `{{(index .NetworkSettings.Networks "${network}").IPAddress}}`, network);

async function measureAll(engines: readonly Engine[], runs: number, out: string): Promise<readonly Row[]> {
  const conditions = engines.flatMap((engine) => networks.map((network) => ({ engine, network })));
  const rows: Row[] = [];
  for (const { name, unit, better, take } of measures) {
    const own = Object.fromEntries(
      networks.map((network) => [network, { name: `${name}, ${network}`, unit, better, weft: [], docker: [] }]),
    ) as unknown as Record<Network, Row>;
    rows.push(...networks.map((network) => own[network]));
    for (let run = 0; run < runs; run++) {
      // Each time another is the first.
      const turn = [...conditions.slice(run % conditions.length), ...conditions.slice(0, run % conditions.length)];
      for (const { engine, network } of turn) {
        const [server, client] = [await inContainer(engine, 1, network), await inContainer(engine, 0, network)];
        const value = await take(server, client, await addressOf(engine, network));
        own[network][engine.name].push(value);
        say(`${name}, ${engine.name}, ${network}: ${value.toPrecision(3)} ${unit}`);
        if (out !== "") await writeFile(out, JSON.stringify(rows));
      }
    }
  }
  return rows;
}

/** Encrypted against plain, of each engine. */
function costs(rows: readonly Row[]): string {
  const lines = ["| encrypted/plain | weft | docker 28 |", "|---|---|---|"];
  for (const { name } of measures) {
    const [plain, sealed] = networks.map((network) => rows.find((row) => row.name === `${name}, ${network}`));
    const ratio = (engine: "weft" | "docker") =>
      (quantile(sealed?.[engine] ?? [], 0.5) / quantile(plain?.[engine] ?? [], 0.5)).toFixed(2);
    lines.push(`| ${name} | ${ratio("weft")} | ${ratio("docker")} |`);
  }
  return lines.join("\n");
}

async function main(runs: number, out: string): Promise<void> {
  // dockerd wants it where the kernel has AppArmor.
  if (isEmulated) await installAppArmor();
  await withLab("wbenchenc", 2, async (lab) => {
    await withDockerd({ name: "wbenchdk1", version: "28" }, async (one) => {
      await withDockerd({ name: "wbenchdk2", version: "28" }, async (two) => {
        const { switchNamespace } = lab.lab;
        const daemonPid = async () => Number.NaN;
        const hosts = await Promise.all(
          [one, two].map(async (dockerd, at) => ({
            socket: dockerd.socket,
            namespace: dockerd.namespace,
            address: await plugIn(lab, dockerd, at + 1),
          })),
        );
        const engines: readonly Engine[] = [
          { name: "weft", hosts: lab.hosts, switchNamespace, daemonPid },
          { name: "docker", hosts, switchNamespace, daemonPid },
        ];
        for (const engine of engines) await prepare(engine);
        const rows = await measureAll(engines, runs, out);
        process.stdout.write(`${table(rows)}\n\n${costs(rows)}\n`);
      });
    });
  });
}

const [runs = "5", out = ""] = process.argv.slice(2);
await main(Number(runs), out);
