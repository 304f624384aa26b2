// Measures what an overlay and its network policy cost between two hosts: ./weft bench RUNS policy. Each condition has an
// overlay of its own with a client and a server, and all are measured in turn. The part policy-change times changes of
// the server's rules instead.
import { setTimeout as sleep } from "node:timers/promises";
import { docker, type Engine, joinHosts, openWeft, openWefts } from "./engines.ts";
import { type Row, table, valuesOf } from "./figures.ts";
import { interleaved, timed } from "./measure.ts";
import { cpuMsOf } from "./process-usage.ts";
import {
  bareHosts,
  type Ends,
  openTraffic,
  ports,
  printTable,
  sampleInTurn,
  startTask,
  trafficCells,
  trafficHead,
} from "./traffic.ts";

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
  return [...others, `${peer}:${ports.throughput}-${ports.connections}`].join();
}

async function startPair(engine: Engine, index: number, { from, to }: Condition): Promise<Ends> {
  const [network, server, client] = [`net${index}`, `s${index}`, `c${index}`];
  await docker(engine, 0, "network", "create", "-d", "overlay", network);
  const label = (side: string, peer: string, count: number) =>
    count === 0 ? [] : ["--label", `weft.allow.${side}=${rules(peer, count)}`];
  const serving = await startTask(engine, { name: server, host: 1, network, flags: label("from", client, from) });
  const calling = await startTask(engine, { name: client, host: 0, network, flags: label("to", server, to) });
  return { client: calling.inside, server: serving.inside, address: serving.address };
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
  using servers = new DisposableStack();
  const bare = servers.use(await openTraffic(bareHosts(engine)));
  const measured = [];
  for (const [index, condition] of conditions.entries()) {
    const traffic = servers.use(await openTraffic(await startPair(engine, index, condition)));
    measured.push({ condition, traffic });
  }
  for (let run = 0; run < runs; run++) await sampleInTurn([bare, ...measured.map(({ traffic }) => traffic)], run);
  const none = measured[0]?.traffic ?? bare;
  printTable(
    ["rules", ...trafficHead],
    [
      ["host to host, without an overlay", ...trafficCells(bare, none)],
      ...measured.map(({ condition, traffic }) => [condition.name, ...trafficCells(traffic, none)]),
    ],
  );
}

async function daemonsCpuMs(engine: Engine): Promise<number> {
  const pids = await Promise.all(engine.hosts.map((_, host) => engine.daemonPid(host)));
  return pids.reduce((sum, pid) => sum + cpuMsOf(pid), 0);
}

export async function benchPolicyChange(runs: number): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const engines = await openWefts(stack);
  for (const engine of engines) {
    await joinHosts(engine);
    for (const [index, condition] of conditions.entries()) await startPair(engine, index, condition);
  }

  const rows: Row[] = [];
  for (const [index, { name, from }] of conditions.entries()) {
    const heading = { name: `a change is in force, ${name}`, unit: "ms", better: "less" } as const;
    const cpu: Row = { ...heading, name: "CPU time of both daemons for it", weft: [], docker: [] };
    const change = async (engine: Engine, run: number) => {
      const before = await daemonsCpuMs(engine);
      const tookMs = await changeMs(engine, index, from === 0 ? 0 : from - 1 + (run % 2));
      // Daemons go on for a moment after their response, and the next run must not pay for it.
      await sleep(300);
      valuesOf(cpu, engine).push((await daemonsCpuMs(engine)) - before);
      return tookMs;
    };
    rows.push(await interleaved(heading, engines, runs, change, false), cpu);
  }
  console.log(table(rows));
}
