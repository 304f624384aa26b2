// Throughput, requests and new connections between a client and a server, and their ratios to another pair's.
import { spawn } from "node:child_process";
import { readFile } from "node:fs/promises";
import { eventually } from "../test/support/lab.ts";
import { docker, type Engine, home, must } from "./engines.ts";
import { quantile } from "./figures.ts";
import { inContainer } from "./measure.ts";

export const ports = { throughput: 5201, connections: 5202, control: 5203, requests: 5204 } as const;
export const portRange = `${ports.throughput}-${ports.requests}`;
const seconds = 1;
const nginx = [`${home}/.weft/tools/nginx/usr/sbin/nginx`, "-e", "stderr", "-c", `${home}/bench/nginx.conf`];

export interface Ends {
  /** Words that run a command in the network namespace of each end. */
  readonly client: readonly string[];
  readonly server: readonly string[];
  /** The address that the client calls. */
  readonly address: string;
  /** The published ports are higher than the server's by this number. */
  readonly portOffset?: number;
  /** How many new connections the client has under way. */
  readonly concurrency?: number;
}

/** An amount of work in each second, and in each second of CPU time of both ends. */
interface Rates {
  readonly wall: number;
  readonly cpu: number;
}

/** `requests`: one byte there and back on an open connection. It needs the server's own port numbers. */
export type Kind = "throughput" | "requests" | "connections";
const usualKinds: readonly Kind[] = ["throughput", "connections"];

/** A client and its running servers, with what was measured so far. */
export interface Traffic extends Disposable {
  readonly samples: Readonly<Record<Kind, Rates[]>>;
  measure(kind: Kind): Promise<Rates>;
}

export async function openTraffic({
  client,
  server,
  address,
  portOffset = 0,
  concurrency = 32,
}: Ends): Promise<Traffic> {
  using stack = new DisposableStack();
  const serve = async (port: number, words: readonly string[]) => {
    const [file = "", ...args] = [...server, ...words];
    const child = stack.adopt(spawn(file, args, { stdio: "ignore" }), (one) => one.kill("SIGKILL"));
    const listens = async () => (await must([...server, "ss", "-ltnH", `sport = :${port}`])) !== "";
    await eventually("the server listens", listens);
    return child.pid ?? Number.NaN;
  };
  const iperfPid = await serve(ports.throughput, ["iperf3", "-s", "-p", `${ports.throughput}`]);
  const httpPid = await serve(ports.connections, nginx);
  const iperf = ["iperf3", "-t", `${seconds}`, "-f", "g", "-p", `${ports.throughput + portOffset}`, "-c", address];
  const url = `http://${address}:${ports.connections + portOffset}/`;
  const wrk = ["wrk", "-t", "1", "-c", `${concurrency}`, "-d", `${seconds}`, "-H", "Connection: close", url];
  const qperfPid = await serve(ports.control, ["qperf", "-lp", `${ports.control}`]);
  const qperf = ["qperf", address, "-lp", `${ports.control}`, "-ip", `${ports.requests}`, "-t", `${seconds}`];
  const measure = (kind: Kind) => {
    switch (kind) {
      case "throughput":
        return run(iperfPid, [...client, ...iperf], (text) => Number(/([\d.]+) Gbits\/sec\s+receiver/.exec(text)?.[1]));
      case "requests":
        return run(
          qperfPid,
          [...client, ...qperf, "-uu", "tcp_lat"],
          (text) => 5e5 / Number(/(\d+) ns/.exec(text)?.[1]),
        );
      case "connections":
        return run(httpPid, [...client, ...wrk], (text) => Number(/Requests\/sec:\s*([\d.]+)/.exec(text)?.[1]) / 1000);
    }
  };
  await must([...client, "curl", "-sS", "--retry", "30", "--retry-delay", "1", "--retry-all-errors", "-m", "2", url]);
  const servers = stack.move();
  return {
    samples: { throughput: [], requests: [], connections: [] },
    measure,
    [Symbol.dispose]: () => servers.dispose(),
  };
}

export function openOnOneCore({ client, server, ...others }: Ends): Promise<Traffic> {
  const pinned = ["taskset", "-c", "0"];
  return openTraffic({ client: [...pinned, ...client], server: [...pinned, ...server], ...others });
}

/**
 * Runs a client against the server with this process id. The kernel's work on packets counts for the process that sends
 * them, so the second rate also holds on a machine that has other work.
 */
async function run(pid: number, client: readonly string[], rateIn: (output: string) => number): Promise<Rates> {
  const before = await cpuSeconds(pid);
  const output = await must(["bash", "-c", 'TIMEFORMAT="cpu %U %S"; { time "$@"; } 2>&1', "-", ...client]);
  const [, user, system] = /^cpu (\S+) (\S+)$/m.exec(output) ?? [];
  const spent = Number(user) + Number(system) + (await cpuSeconds(pid)) - before;
  const wall = rateIn(output);
  return { wall, cpu: (wall * seconds) / spent };
}

/** The CPU time of a process and its children, once those have ended. qperf has one for each client. */
async function cpuSeconds(pid: number): Promise<number> {
  const fields = async (file: string) => (await readFile(`/proc/${pid}/${file}`, "utf8")).split(" ");
  await eventually("the server's children have ended", async () => (await fields(`task/${pid}/children`))[0] === "");
  const [[ownNs], stat] = [await fields("schedstat"), await fields("stat")];
  return Number(ownNs) / 1e9 + (Number(stat[15]) + Number(stat[16])) / 100;
}

/** Takes one more sample of each. Every run begins with another one. */
export async function sampleInTurn(all: readonly Traffic[], runIndex: number, kinds = usualKinds): Promise<void> {
  const first = runIndex % all.length;
  for (const kind of kinds) {
    for (const one of [...all.slice(first), ...all.slice(0, first)]) one.samples[kind].push(await one.measure(kind));
  }
}

const shares = ["of none", "by CPU time"];
export const trafficHead = ["Gbit/s", ...shares, "1,000 new connections/s", ...shares];

/** The cells below `trafficHead`. */
export function trafficCells(traffic: Traffic, none: Traffic): readonly string[] {
  return usualKinds.flatMap((kind) => [
    medianRate(traffic, { kind, by: "wall" }),
    ...(["wall", "cpu"] as const).map((by) => medianShare(traffic, { of: none, kind, by })),
  ]);
}

export function medianRate({ samples }: Traffic, { kind, by }: { kind: Kind; by: keyof Rates }): string {
  return median(samples[kind].map((one) => one[by])).toPrecision(3);
}

interface Comparison {
  readonly of: Traffic;
  readonly kind: Kind;
  readonly by: keyof Rates;
}

/** Neighbours in time meet the same load, so each ratio is taken within one run. */
export function sharesOf({ samples }: Traffic, { of, kind, by }: Comparison): readonly number[] {
  return samples[kind].map((one, at) => one[by] / (of.samples[kind][at]?.[by] ?? Number.NaN));
}

export function medianShare(traffic: Traffic, comparison: Comparison): string {
  return median(sharesOf(traffic, comparison)).toFixed(2);
}

function median(values: readonly number[]): number {
  return quantile(values, 0.5);
}

export interface Hosts {
  readonly hosts: readonly { readonly namespace: string; readonly address: string }[];
  readonly switchNamespace: string;
}

export function bareHosts({ hosts: [client, server] }: Hosts): Ends {
  if (client === undefined || server === undefined) throw new RangeError("expected two hosts");
  return { client: inNamespace(client.namespace), server: inNamespace(server.namespace), address: server.address };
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
  const nodeId = await docker(engine, host, "info", "--format", "{{.Swarm.NodeID}}");
  const options = ["--name", name, "--network", network, "--constraint", `node.id==${nodeId}`, ...flags];
  // For a name, dockerd would wait for a registry.
  const image = await docker(engine, host, "image", "inspect", "--format", "{{.Id}}", "toolbox");
  await docker(engine, 0, "service", "create", "-d", "--no-resolve-image", ...options, image, "sleep", "100000");
  const find = async () => (await docker(engine, host, "ps", "-q", "-f", `name=^${name}.1`)) || undefined;
  const id = await eventually(`${name} runs`, find);
  return {
    inside: await inContainer(engine, host, id),
    address: await docker(engine, host, "inspect", "-f", `{{.NetworkSettings.Networks.${network}.IPAddress}}`, id),
  };
}
