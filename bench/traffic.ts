// Throughput and new connections between a client and a server, and their ratios to another pair's.
import { spawn } from "node:child_process";
import { readFile } from "node:fs/promises";
import { eventually } from "../test/support/lab.ts";
import { docker, type Engine, home, must } from "./engines.ts";
import { quantile } from "./figures.ts";
import { inContainer } from "./measure.ts";

export const ports = { throughput: 5201, connections: 5202 } as const;
const seconds = 1;

export interface Ends {
  /** Words that run a command in the network namespace of each end. */
  readonly client: readonly string[];
  readonly server: readonly string[];
  /** The address that the client calls. */
  readonly address: string;
  /** The published ports are higher than the server's by this number. */
  readonly portOffset?: number;
}

/** An amount of work in each second, and in each second of CPU time of both ends. */
interface Rates {
  readonly wall: number;
  readonly cpu: number;
}

const kinds = ["throughput", "connections"] as const;
type Kind = (typeof kinds)[number];

/** A client and its running servers, with what was measured so far. */
export interface Traffic extends Disposable {
  readonly samples: Readonly<Record<Kind, Rates[]>>;
  measure(kind: Kind): Promise<Rates>;
}

export async function openTraffic({ client, server, address, portOffset = 0 }: Ends): Promise<Traffic> {
  using stack = new DisposableStack();
  const serve = async (port: number, words: readonly string[]) => {
    const [file = "", ...args] = [...server, ...words, `${port}`];
    const child = stack.adopt(spawn(file, args, { stdio: "ignore" }), (one) => one.kill("SIGKILL"));
    const listens = async () => (await must([...server, "ss", "-ltnH", `sport = :${port}`])) !== "";
    await eventually("the server listens", listens);
    return child.pid ?? Number.NaN;
  };
  const iperfPid = await serve(ports.throughput, ["iperf3", "-s", "-p"]);
  const httpPid = await serve(ports.connections, [process.execPath, `${home}/bench/http-server.ts`]);
  const iperf = ["iperf3", "-t", `${seconds}`, "-f", "g", "-p", `${ports.throughput + portOffset}`, "-c", address];
  const url = `http://${address}:${ports.connections + portOffset}/`;
  const wrk = ["wrk", "-t", "1", "-c", "32", "-d", `${seconds}`, "-H", "Connection: close", url];
  const measure = (kind: Kind) =>
    kind === "throughput"
      ? run(iperfPid, [...client, ...iperf], (output) => Number(/([\d.]+) Gbits\/sec\s+receiver/.exec(output)?.[1]))
      : run(httpPid, [...client, ...wrk], (output) => Number(/Requests\/sec:\s*([\d.]+)/.exec(output)?.[1]) / 1000);
  await must([...client, "curl", "-sS", "--retry", "30", "--retry-delay", "1", "--retry-all-errors", "-m", "2", url]);
  // The server's code is not compiled yet in the first run, which would hide the kernel's share.
  await measure("connections");
  const servers = stack.move();
  return { samples: { throughput: [], connections: [] }, measure, [Symbol.dispose]: () => servers.dispose() };
}

/**
 * Runs a client against the server with this process id. The kernel's work on packets counts for the process that sends
 * them, so the second rate also holds on a machine that has other work.
 */
async function run(pid: number, client: readonly string[], rateIn: (output: string) => number): Promise<Rates> {
  const serverSeconds = async () => Number((await readFile(`/proc/${pid}/schedstat`, "utf8")).split(" ")[0]) / 1e9;
  const before = await serverSeconds();
  const output = await must(["bash", "-c", 'TIMEFORMAT="cpu %U %S"; { time "$@"; } 2>&1', "-", ...client]);
  const [, user, system] = /^cpu (\S+) (\S+)$/m.exec(output) ?? [];
  const spent = Number(user) + Number(system) + (await serverSeconds()) - before;
  const wall = rateIn(output);
  return { wall, cpu: (wall * seconds) / spent };
}

/** Takes one more sample of each. Every run begins with another one. */
export async function sampleInTurn(all: readonly Traffic[], runIndex: number): Promise<void> {
  const first = runIndex % all.length;
  for (const kind of kinds) {
    for (const one of [...all.slice(first), ...all.slice(0, first)]) one.samples[kind].push(await one.measure(kind));
  }
}

const shares = ["of none", "by CPU time"];
export const trafficHead = ["Gbit/s", ...shares, "1,000 new connections/s", ...shares];

/** The cells below `trafficHead`. Neighbours in time meet the same load, so each ratio is taken within one run. */
export function trafficCells({ samples }: Traffic, none: Traffic): readonly string[] {
  const median = (values: readonly number[]) => quantile(values, 0.5);
  return kinds.flatMap((kind) => [
    median(samples[kind].map(({ wall }) => wall)).toPrecision(3),
    ...(["wall", "cpu"] as const).map((by) =>
      median(samples[kind].map((one, at) => one[by] / (none.samples[kind][at]?.[by] ?? Number.NaN))).toFixed(2),
    ),
  ]);
}

export function printTable(head: readonly string[], lines: readonly (readonly string[])[]): void {
  for (const cells of [head, head.map(() => "---"), ...lines]) process.stdout.write(`| ${cells.join(" | ")} |\n`);
}

/** Words that run a command in a host's namespace, or in the switch's. */
export function inNamespace(name: string): readonly string[] {
  return ["nsenter", `--net=/run/netns/${name}`];
}

interface TaskOptions {
  readonly name: string;
  readonly host: number;
  readonly network: string;
  readonly flags?: readonly string[];
}

/** Starts a service whose only task sleeps. Returns the words that enter it, and its address on the network. */
export async function startTask(engine: Engine, { name, host, network, flags = [] }: TaskOptions) {
  const options = ["--name", name, "--network", network, "--constraint", `node.hostname==host${host + 1}`, ...flags];
  await docker(engine, 0, "service", "create", "-d", "--no-resolve-image", ...options, "toolbox", "sleep", "100000");
  const find = async () => (await docker(engine, host, "ps", "-q", "-f", `name=^${name}.1`)) || undefined;
  const id = await eventually(`${name} runs`, find);
  return {
    inside: await inContainer(engine, host, id),
    address: await docker(engine, host, "inspect", "-f", `{{.NetworkSettings.Networks.${network}.IPAddress}}`, id),
  };
}
