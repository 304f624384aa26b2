// examples/shop on Weft, beside dockerd with Traefik and a registry: ./weft bench shop [RUNS].
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import { openClient } from "../../test/shop/client.ts";
import { type Row, table } from "../figures.ts";
import { withHosts } from "./hosts.ts";
import { memoryOf, processesOf } from "./processes.ts";
import { openSites, traefik } from "./sites.ts";
import { measureChange, measureRequests, untilServed } from "./visitors.ts";

const runs = z.coerce
  .number()
  .int()
  .positive()
  .parse(process.argv[2] ?? 3);
const loadSeconds = 5;
/** Memory is read after this time without requests. */
const idleMs = 45_000;
const shopPrograms = /^(nginx|python3|postgres|redis-server)$/;

function rowOf(name: string, unit: string, more: Partial<Row> = {}): Row {
  return { name, unit, better: "less", weft: [], docker: [], ...more };
}

const rows = {
  rate: rowOf("a static page over HTTPS", "requests/s", { better: "more", target: 1.8 }),
  latency: rowOf("its 99th percentile", "ms"),
  cpu: rowOf("CPU of the proxy and nginx for a request", "µs"),
  seen: rowOf("a one-line change over ssh, until visitors see it", "s", { target: 0.5 }),
  ended: rowOf("the same, until the commands end", "s"),
  host: rowOf("memory of all the host's processes", "MiB"),
  engine: rowOf("the same without the shop's own", "MiB", { target: 1 }),
  anonymous: rowOf("the anonymous part of that", "MiB"),
};

if (!existsSync(traefik)) throw new Error(`${traefik} is missing: install micromamba, or put Traefik 3 there`);
await withHosts(async (hosts) => {
  using client = openClient(hosts.outside);
  const sites = await openSites(hosts);
  for (const site of sites) {
    await untilServed(client, site);
    await measureRequests(hosts, site, 1);
  }
  const turns = Array.from({ length: runs }, (_, run) => (run % 2 === 0 ? sites : sites.toReversed())).flat();
  for (const site of turns) {
    const { perSecond, p99Ms, cpuMicroseconds } = await measureRequests(hosts, site, loadSeconds);
    rows.rate[site.name].push(perSecond);
    rows.latency[site.name].push(p99Ms);
    rows.cpu[site.name].push(cpuMicroseconds);
  }
  for (const site of turns) {
    const { seenSeconds, endedSeconds } = await measureChange(client, site);
    rows.seen[site.name].push(seenSeconds);
    rows.ended[site.name].push(endedSeconds);
  }
  await sleep(idleMs);
  for (const site of sites) {
    const all = await processesOf(site.namespace);
    const engine = memoryOf(all.filter(({ name }) => !shopPrograms.test(name)));
    rows.host[site.name].push(memoryOf(all).allMiB);
    rows.engine[site.name].push(engine.allMiB);
    rows.anonymous[site.name].push(engine.anonymousMiB);
    for (const [name, processes] of Map.groupBy(all, ({ name }) => name)) {
      const { allMiB, anonymousMiB } = memoryOf(processes);
      console.log(
        `${site.name}: ${processes.length} ${name}, ${allMiB.toFixed()} MiB, ${anonymousMiB.toFixed()} anonymous`,
      );
    }
  }
  console.log(`\n${table(Object.values(rows))}`);
});
