// Measures the CPU cost of each path between two hosts, as a share of what the hosts themselves reach: ./weft bench RUNS
// packets. Client and server share one core, and all paths are measured in turn.
import { docker, type Engine, home, joinHosts, makeSwarm, must, openDocker, openWeft } from "./engines.ts";
import { inContainer } from "./measure.ts";
import { startPair, type Variant } from "./pairs.ts";
import {
  bareHosts,
  type Ends,
  type Hosts,
  inNamespace,
  type Kind,
  medianRate,
  medianShare,
  openOnOneCore,
  printTable,
  sampleInTurn,
  type Traffic,
} from "./traffic.ts";

/** The hosts' veths imitate network cards. Each has the settings of the one before too. Small packets are not segmented. */
const cards: readonly { readonly name: string; readonly settings: string; readonly kinds: readonly Kind[] }[] = [
  { name: "all offloads", settings: "tso on", kinds: ["throughput", "requests", "connections"] },
  {
    name: "no tunnel offload",
    settings: "tx-udp_tnl-segmentation off tx-udp_tnl-csum-segmentation off",
    kinds: ["throughput"],
  },
  { name: "only GRO", settings: "tso off gro on", kinds: ["throughput"] },
];

async function imitateCard({ hosts, switchNamespace }: Hosts, settings: string): Promise<void> {
  const ethtool = (namespace: string, link: string, words: string) =>
    must([...inNamespace(namespace), `${home}/.weft/tools/ethtool/sbin/ethtool`, "-K", link, ...words.split(" ")]);
  for (const { namespace } of hosts) await ethtool(namespace, "eth0", settings);
  if (!settings.includes("gro on")) return;
  // A veth uses GRO only if its other end does not segment.
  const listing = await must(["ip", "-n", switchNamespace, "-j", "link", "show", "type", "veth"]);
  for (const { ifname } of JSON.parse(listing) as { ifname: string }[])
    await ethtool(switchNamespace, ifname, "tso off");
}

const variants: Readonly<Record<string, Variant>> = {
  overlay: {},
  "virtual IP": { via: "virtual IP" },
  "routing mesh": { via: "mesh" },
  "overlay with policy at both ends": { hasPolicy: true },
  "direct overlay": { isDirect: true },
  "direct virtual IP": { isDirect: true, via: "virtual IP" },
  "direct overlay with policy at both ends": { isDirect: true, hasPolicy: true },
};

/** These are plain containers, because dockerd's services need IPVS. */
async function startContainers(engine: Engine): Promise<Ends> {
  await makeSwarm(engine);
  for (const host of [0, 1])
    await docker(engine, host, "run", "-d", "--name=end", "--network=bench", "toolbox", "sleep", "100000");
  const address = await docker(engine, 1, "inspect", "-f", "{{.NetworkSettings.Networks.bench.IPAddress}}", "end");
  return { client: await inContainer(engine, 0, "end"), server: await inContainer(engine, 1, "end"), address };
}

export async function benchPackets(runs: number): Promise<void> {
  await using weft = await openWeft();
  await using dockerd = await openDocker();
  await using plain = await openPlainHosts();
  await joinHosts(weft);
  using servers = new DisposableStack();
  const onOneCore = async (ends: Ends) => servers.use(await openOnOneCore(ends));
  const hosts = await onOneCore(bareHosts(plain));
  const paths = new Map<string, Traffic>([["Docker 28, overlay", await onOneCore(await startContainers(dockerd))]]);
  for (const [index, [name, variant]] of Object.entries(variants).entries())
    paths.set(name, await onOneCore(await startPair(weft, index, variant)));

  const all = [hosts, ...paths.values()];
  const lines = [...paths].map(([name, traffic]) => ({ traffic, cells: [name] }));
  for (const { settings, kinds } of cards) {
    for (const engine of [weft, dockerd, plain]) await imitateCard(engine, settings);
    for (const { samples } of all) samples.throughput.length = 0;
    for (let run = 0; run < runs; run++) await sampleInTurn(all, run, kinds);
    for (const { traffic, cells } of lines)
      cells.push(...kinds.map((kind) => medianShare(traffic, { of: hosts, kind, by: "cpu" })));
  }
  const head = cards.flatMap(({ name, kinds }) => kinds.map((kind) => `${kind}, ${name}`));
  printTable(
    ["path", ...head],
    lines.map(({ cells }) => cells),
  );
}

/** Only a plain overlay beside Docker's, for which one run has time for many rounds: ./weft bench RUNS overlay. */
export async function benchOverlay(runs: number): Promise<void> {
  await using weft = await openWeft();
  await using dockerd = await openDocker();
  using own = await openOnOneCore(await startContainers(weft));
  using dockers = await openOnOneCore(await startContainers(dockerd));

  const compare = async (name: string) => {
    for (const { samples } of [own, dockers]) samples.throughput.length = 0;
    for (let run = 0; run < runs; run++) await sampleInTurn([own, dockers], run, ["throughput"]);

    const rates = [own, dockers].map((traffic) => medianRate(traffic, { kind: "throughput", by: "cpu" }));
    return [name, ...rates, medianShare(own, { of: dockers, kind: "throughput", by: "cpu" })];
  };

  const withBothCards = async (name: string) => {
    const lines: string[][] = [];
    for (const offload of ["on", "off"]) {
      const settings = `tx-udp_tnl-segmentation ${offload} tx-udp_tnl-csum-segmentation ${offload}`;
      for (const engine of [weft, dockerd]) await imitateCard(engine, settings);
      lines.push(await compare(`${name}, tunnel offload ${offload}`));
    }
    return lines;
  };

  const alone = await withBothCards("no policy on the hosts");
  await startPair(weft, 0, { hasPolicy: true });
  const besidePolicy = await withBothCards("other containers have a policy");

  printTable(["Gbit/s for one core", "Weft", "Docker 28", "ratio"], [...alone, ...besidePolicy]);
}

/** Only the routing mesh, as a share of a virtual IP: ./weft bench RUNS mesh. */
export async function benchMesh(runs: number): Promise<void> {
  await using weft = await openWeft();
  await joinHosts(weft);
  using virtual = await openOnOneCore(await startPair(weft, 0, { via: "virtual IP" }));
  const ends = await startPair(weft, 1, { via: "mesh" });
  const kinds = ["requests", "connections"] as const;
  const lines: string[][] = [];
  for (const [index, { address }] of weft.hosts.entries()) {
    using mesh = await openOnOneCore({ ...ends, address });
    for (const kind of kinds) virtual.samples[kind].length = 0;
    for (let run = 0; run < runs; run++) await sampleInTurn([virtual, mesh], run, kinds);
    const shares = kinds.map((kind) => medianShare(mesh, { of: virtual, kind, by: "cpu" }));
    lines.push([index === 0 ? "task on another node" : "task on the node that is called", ...shares]);
  }
  printTable(["routing mesh, of a virtual IP", ...kinds], lines);
}

/** Two hosts on a switch, without an engine's rules and connection tracking. */
async function openPlainHosts(): Promise<Hosts & AsyncDisposable> {
  const switchNamespace = "wplainsw";
  const hosts = [1, 2].map((number) => ({ namespace: `wplain${number}`, address: `192.0.2.${number}` }));
  await using stack = new AsyncDisposableStack();
  for (const name of [switchNamespace, ...hosts.map(({ namespace }) => namespace)]) {
    await must(["ip", "netns", "add", name]);
    stack.defer(async () => void (await must(["ip", "netns", "delete", name])));
  }
  const ip = (namespace: string, ...lines: string[]) =>
    must(["ip", "-n", namespace, "-batch", "-"], { input: lines.join("\n") });
  await ip(switchNamespace, "link add br0 up type bridge");
  for (const { namespace, address } of hosts) {
    await ip(switchNamespace, `link add ${namespace} up master br0 type veth peer eth0 netns ${namespace}`);
    await ip(namespace, `address add ${address}/24 dev eth0`, "link set eth0 up");
  }
  const namespaces = stack.move();
  return { hosts, switchNamespace, [Symbol.asyncDispose]: () => namespaces.disposeAsync() };
}
