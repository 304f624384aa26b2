// Measures the rate of each path of a swarm as a ratio to dockerd's: node bench/paths.ts RUNS [PATTERN]. It needs IPVS and
// IPsec, which the emulated machine has. Client and server share one core, and the engines take turns.
//
// That machine is so slow that its kernel leaves packets to ksoftirqd. So rates go by the clock and not by the CPU time of
// both ends, and connections are opened one by one: in batches, the engine whose packets are left to it would be half again as fast.
import { writeFile } from "node:fs/promises";
import * as z from "zod";
import { installAppArmor, isEmulated, loadCipher } from "../test/full-kernel/support.ts";
import { type Engine, joinHosts, must, openDocker, openWeft } from "./engines.ts";
import { quantile } from "./figures.ts";
import { startPair, type Variant } from "./pairs.ts";
import { type Kind, openOnOneCore, printTable, sampleInTurn, sharesOf } from "./traffic.ts";

const [runsText = "9", pattern = ""] = process.argv.slice(2);
const runs = z.coerce.number().int().positive().parse(runsText);

/** Encryption is the last, because its rules stay on the hosts. */
const variants: Readonly<Record<string, Variant>> = {
  overlay: {},
  "virtual IP": { via: "virtual IP" },
  "routing mesh": { via: "mesh" },
  "encrypted overlay": { isEncrypted: true },
};
const kinds: readonly Kind[] = ["throughput", "requests", "connections"];

/** The median, and the middle half of the rounds. */
function describe(ratios: readonly number[]): string {
  const [low, median, high] = [0.25, 0.5, 0.75].map((share) => quantile(ratios, share).toFixed(2));
  return `${median} (${low} to ${high})`;
}

async function compare(engines: readonly [Engine, Engine], index: number, variant: Variant): Promise<string[]> {
  await using ourPair = await startPair(engines[0], index, variant);
  await using theirPair = await startPair(engines[1], index, variant);
  using ours = await openOnOneCore({ ...ourPair, concurrency: 1 });
  using theirs = await openOnOneCore({ ...theirPair, concurrency: 1 });
  for (let run = 0; run < runs; run++) await sampleInTurn([ours, theirs], run, kinds);
  return kinds.map((kind) => describe(sharesOf(ours, { of: theirs, kind, by: "wall" })));
}

// dockerd sets the options of IPVS before it loads the module.
await must(["modprobe", "ip_vs"]);
if (isEmulated) {
  await installAppArmor();
  await loadCipher();
  // dockerd's balancers rely on the value that their namespaces inherit.
  await writeFile("/proc/sys/net/ipv4/ip_forward", "1");
}
await using weft = await openWeft();
await using dockerd = await openDocker();
await joinHosts(weft);
await joinHosts(dockerd);

const lines: string[][] = [];
for (const [index, [name, variant]] of Object.entries(variants).entries()) {
  if (!new RegExp(pattern).test(name)) continue;
  const cells = [name, ...(await compare([weft, dockerd], index, variant))];
  console.error(cells.join(" | "));
  lines.push(cells);
}
printTable(["Weft's rate, of Docker's", ...kinds], lines);
