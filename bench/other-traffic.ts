// Measures what policy, egress and a floating address cost containers that use none of them: ./weft bench RUNS
// other-traffic. Each feature has a swarm of two hosts, where idle services use it on both. All are measured in turn.
import { docker, type Engine, home, joinHosts, must, openWeft } from "./engines.ts";
import { inContainer } from "./measure.ts";
import {
  type Ends,
  inNamespace,
  openTraffic,
  ports,
  printTable,
  sampleInTurn,
  startTask,
  type Traffic,
  trafficCells,
  trafficHead,
} from "./traffic.ts";

const floatingAddress = "10.30.10.50";
const portOffsets = { mesh: 1000, published: 2000 } as const;

const features: Readonly<Record<string, (engine: Engine) => Promise<unknown>>> = {
  none: (engine) => startIdleTasks(engine, []),
  policy: (engine) =>
    startIdleTasks(engine, ["weft.allow.from=none", "weft.allow.to=internet:443", "weft.allow.clients=192.0.2.0/24"]),
  egress: (engine) => startIdleTasks(engine, [`weft.egress=${engine.hosts[0]?.address}`]),
  "floating address": async (engine) => {
    await startIdleTasks(engine, []);
    const host = `DOCKER_HOST=unix://${engine.hosts[0]?.socket}`;
    await must(["env", host, process.execPath, `${home}/src/clients/cli/main.ts`, "address", "add", floatingAddress]);
  },
};

/** One on each host, with a port in the mesh. */
async function startIdleTasks(engine: Engine, labels: readonly string[]): Promise<void> {
  await docker(engine, 0, "network", "create", "-d", "overlay", "idle");
  for (const host of engine.hosts.keys()) {
    const flags = ["-p", `${8000 + host}:80`, ...labels.flatMap((label) => ["--label", label])];
    await startTask(engine, { name: `idle${host}`, host, network: "idle", flags });
  }
}

const publishing = (offset: number) => Object.values(ports).flatMap((port) => ["-p", `${port + offset}:${port}`]);

async function startContainer(engine: Engine, name: string, flags: readonly string[]): Promise<readonly string[]> {
  await docker(engine, 0, "run", "-d", "--name", name, "--network", "local", ...flags, "toolbox", "sleep", "100000");
  return inContainer(engine, 0, name);
}

function fromOutside(engine: Engine, server: readonly string[], portOffset: number): Ends {
  return { client: inNamespace(engine.switchNamespace), server, address: engine.hosts[0]?.address ?? "", portOffset };
}

const paths: Readonly<Record<string, (engine: Engine) => Promise<Ends>>> = {
  async overlay(engine) {
    const client = await startTask(engine, { name: "client", host: 0, network: "back" });
    const server = await startTask(engine, { name: "server", host: 1, network: "back" });
    return { client: client.inside, server: server.inside, address: server.address };
  },
  async mesh(engine) {
    const flags = publishing(portOffsets.mesh);
    const { inside } = await startTask(engine, { name: "web", host: 1, network: "back", flags });
    return fromOutside(engine, inside, portOffsets.mesh);
  },
  async "published port"(engine) {
    const server = await startContainer(engine, "published", publishing(portOffsets.published));
    return fromOutside(engine, server, portOffsets.published);
  },
  async bridge(engine) {
    const [client, server] = [await startContainer(engine, "left", []), await startContainer(engine, "right", [])];
    const address = await docker(engine, 0, "inspect", "-f", "{{.NetworkSettings.Networks.local.IPAddress}}", "right");
    return { client, server, address };
  },
};

export async function benchOtherTraffic(runs: number): Promise<void> {
  await using labs = new AsyncDisposableStack();
  const swarms = [];
  for (const [feature, switchOn] of Object.entries(features)) {
    const engine: Engine = labs.use(await openWeft(2, [], { suffix: `-${feature[0]}` }));
    await joinHosts(engine);
    await docker(engine, 0, "network", "create", "-d", "overlay", "back");
    await docker(engine, 0, "network", "create", "local");
    await switchOn(engine);
    swarms.push({ feature, engine });
  }
  const lines = [];
  for (const [path, start] of Object.entries(paths)) {
    using servers = new DisposableStack();
    const measured = new Map<string, Traffic>();
    for (const { feature, engine } of swarms)
      measured.set(feature, servers.use(await openTraffic(await start(engine))));
    const all = [...measured.values()];
    for (let run = 0; run < runs; run++) await sampleInTurn(all, run);
    for (const [feature, one] of measured) lines.push([path, feature, ...trafficCells(one, all[0] ?? one)]);
  }
  printTable(["path", "the hosts also have", ...trafficHead], lines);
}
