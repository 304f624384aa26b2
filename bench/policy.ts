// Measures what an overlay and its network policy cost between two hosts: ./weft bench RUNS policy. Each condition has an
// overlay of its own with a client and a server, and all are measured in turn.
import { docker, type Engine, joinHosts, openWeft } from "./engines.ts";
import { quantile } from "./figures.ts";
import { timed } from "./measure.ts";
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
    measured.push({ index, condition, traffic, change: [] as number[] });
  }
  for (let run = 0; run < runs; run++) await sampleInTurn([bare, ...measured.map(({ traffic }) => traffic)], run);
  // The changes come last, because the daemons collect their garbage afterwards.
  for (let run = 0; run < runs; run++) {
    for (const { index, condition, change } of measured) {
      change.push(await changeMs(engine, index, condition.from === 0 ? 0 : condition.from - 1 + (run % 2)));
    }
  }
  const none = measured[0]?.traffic ?? bare;
  printTable(
    ["rules", ...trafficHead, "change in force, ms"],
    [
      ["host to host, without an overlay", ...trafficCells(bare, none), ""],
      ...measured.map(({ condition, traffic, change }) => [
        condition.name,
        ...trafficCells(traffic, none),
        quantile(change, 0.5).toFixed(0),
      ]),
    ],
  );
}
