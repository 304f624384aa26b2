// Measures what network policy costs between two hosts: ./weft bench RUNS policy. Each condition has an overlay of its own
// with a client and a server, and all are measured in turn.
import { readFile } from "node:fs/promises";
import { eventually } from "../test/support/lab.ts";
import { docker, type Engine, home, joinHosts, must, openWeft } from "./engines.ts";
import { quantile } from "./figures.ts";
import { inContainer, timed, withServer } from "./measure.ts";

const [firstPort, lastPort] = [5201, 5299];

interface Condition {
  readonly name: string;
  /** The number of rules of the server, and of the client. */
  readonly from: number;
  readonly to: number;
}

const conditions: readonly Condition[] = [
  { name: "none", from: 0, to: 0 },
  { name: "10 rules at the server", from: 10, to: 0 },
  { name: "10,000 rules at the server", from: 10_000, to: 0 },
  { name: "10 rules at both ends", from: 10, to: 10 },
  { name: "10,000 rules at both ends", from: 10_000, to: 10_000 },
];

/** The ports of the measurement, and single ports that no packet has. */
function rules(peer: string, count: number): string {
  const others = Array.from({ length: count - 1 }, (_, index) => `${peer}:${10_000 + 2 * index}`);
  return [...others, `${peer}:${firstPort}-${lastPort}`].join();
}

interface Pair {
  readonly server: readonly string[];
  readonly client: readonly string[];
  readonly address: string;
}

async function startPair(engine: Engine, index: number, { from, to }: Condition): Promise<Pair> {
  const [network, server, client] = [`net${index}`, `s${index}`, `c${index}`];
  await docker(engine, 0, "network", "create", "-d", "overlay", network);
  const start = async (name: string, host: number, label: string | undefined) => {
    const options = ["--name", name, "--network", network, "--constraint", `node.hostname==host${host + 1}`];
    const labels = label === undefined ? [] : ["--label", label];
    await docker(
      engine,
      0,
      "service",
      "create",
      "-d",
      "--no-resolve-image",
      ...options,
      ...labels,
      "toolbox",
      "sleep",
      "100000",
    );
    return eventually(
      `${name} runs`,
      60_000,
      async () => (await docker(engine, host, "ps", "-q", "-f", `name=${name}.1`)) || undefined,
    );
  };
  const serving = await start(server, 1, from === 0 ? undefined : `weft.allow.from=${rules(client, from)}`);
  const calling = await start(client, 0, to === 0 ? undefined : `weft.allow.to=${rules(server, to)}`);
  return {
    server: await inContainer(engine, 1, serving),
    client: await inContainer(engine, 0, calling),
    address: await docker(engine, 1, "inspect", "-f", `{{.NetworkSettings.Networks.${network}.IPAddress}}`, serving),
  };
}

/** An amount of work in each second, and in each second of processor time of both ends. */
interface Rates {
  readonly wall: number;
  readonly cpu: number;
}

const seconds = 2;

/**
 * Runs a client against the server with this process id. The kernel's work on packets counts for the process that sends
 * them, so the second rate also holds on a machine that has other work.
 */
async function measure(pid: number, client: readonly string[], rateIn: (output: string) => number): Promise<Rates> {
  const serverSeconds = async () => Number((await readFile(`/proc/${pid}/schedstat`, "utf8")).split(" ")[0]) / 1e9;
  const before = await serverSeconds();
  const output = await must(["bash", "-c", 'TIMEFORMAT="cpu %U %S"; { time "$@"; } 2>&1', "-", ...client]);
  const [, user, system] = /^cpu (\S+) (\S+)$/m.exec(output) ?? [];
  const spent = Number(user) + Number(system) + (await serverSeconds()) - before;
  const wall = rateIn(output);
  return { wall, cpu: (wall * seconds) / spent };
}

function listens(server: readonly string[], port: number): Promise<boolean> {
  return eventually(
    "the server listens",
    60_000,
    async () => (await must([...server, "ss", "-ltnH", `sport = :${port}`])) !== "",
  );
}

function gigabits({ server, client, address }: Pair): Promise<Rates> {
  return withServer([...server, "iperf3", "-s", "-p", `${firstPort}`], async (pid) => {
    await listens(server, firstPort);
    const iperf = ["iperf3", "-t", `${seconds}`, "-f", "g", "-p", `${firstPort}`, "-c", address];
    return measure(pid, [...client, ...iperf], (output) => Number(/([\d.]+) Gbits\/sec\s+receiver/.exec(output)?.[1]));
  });
}

/** Ended connections keep their client's port for a minute, so each run has a server port of its own. */
function thousandsOfConnections({ server, client, address }: Pair, run: number): Promise<Rates> {
  const port = firstPort + 1 + (run % (lastPort - firstPort));
  return withServer([...server, process.execPath, `${home}/bench/http-server.ts`, `${port}`], async (pid) => {
    await listens(server, port);
    const wrk = [
      ...client,
      "wrk",
      "-t",
      "1",
      "-c",
      "32",
      "-d",
      `${seconds}`,
      "-H",
      "Connection: close",
      `http://${address}:${port}/`,
    ];
    // The server's code is not compiled yet in the first run, which would hide the kernel's share.
    await must(wrk);
    return measure(pid, wrk, (output) => Number(/Requests\/sec:\s*([\d.]+)/.exec(output)?.[1]) / 1000);
  });
}

/** The time of `docker service update`, which returns when both hosts enforce the change. */
function changeMs(engine: Engine, index: number, count: number): Promise<number> {
  const label = count === 0 ? `unrelated=${Math.random()}` : `weft.allow.from=${rules(`c${index}`, count)}`;
  return timed(() =>
    docker(engine, 0, "service", "update", "-d", "--no-resolve-image", "--label-add", label, `s${index}`),
  );
}

export async function benchPolicy(runs: number): Promise<void> {
  await using engine = await openWeft();
  await joinHosts(engine);
  const measured = [];
  for (const [index, condition] of conditions.entries()) {
    const samples = { throughput: [] as Rates[], connections: [] as Rates[], change: [] as number[] };
    measured.push({ index, condition, pair: await startPair(engine, index, condition), ...samples });
  }
  for (let run = 0; run < runs; run++) {
    const first = run % measured.length;
    const turn = [...measured.slice(first), ...measured.slice(0, first)];
    for (const { pair, throughput } of turn) throughput.push(await gigabits(pair));
    for (const { pair, connections } of turn) connections.push(await thousandsOfConnections(pair, run));
    for (const { index, condition, change } of turn) {
      change.push(await changeMs(engine, index, condition.from === 0 ? 0 : condition.from - 1 + (run % 2)));
    }
  }
  const [none] = measured;
  const median = (values: readonly number[]) => quantile(values, 0.5);
  // Neighbours in time meet the same load on the machine, so the ratio is taken within each run.
  const columns = (rates: readonly Rates[], plain: readonly Rates[] = []) => [
    median(rates.map(({ wall }) => wall)).toPrecision(3),
    ...(["wall", "cpu"] as const).map((kind) =>
      median(rates.map((one, run) => one[kind] / (plain[run]?.[kind] ?? Number.NaN))).toFixed(2),
    ),
  ];
  const lines = measured.map(({ condition, throughput, connections, change }) => [
    condition.name,
    ...columns(throughput, none?.throughput),
    ...columns(connections, none?.connections),
    median(change).toFixed(0),
  ]);
  const shares = ["of none", "by processor time"];
  const head = ["rules", "Gbit/s", ...shares, "1,000 new connections/s", ...shares, "change in force, ms"];
  for (const cells of [head, head.map(() => "---"), ...lines]) process.stdout.write(`| ${cells.join(" | ")} |\n`);
}
