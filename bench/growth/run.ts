// ./weft bench growth: gives one manager each list, map and count at two sizes, and prints where ten times the input
// costs most. It measures CPU time, so other programs may run meanwhile.
import { mkdirSync } from "node:fs";
import { parseArgs } from "node:util";
import * as z from "zod";
import { labHost, openLabPaths } from "../../src/clients/lab/mod.ts";
import { joinHosts, openWeft } from "../engines.ts";
import { apiDimensions } from "./api-dimensions.ts";
import { composeDimensions } from "./compose-dimensions.ts";
import { countDimensions } from "./count-dimensions.ts";
import { networkDimensions } from "./network-dimensions.ts";
import { ProbedHost, probeFlags } from "./probed-host.ts";
import { openDashboard } from "./readers.ts";
import { describeGrowth, type Growth, summarize } from "./report.ts";
import { textDimensions } from "./text-dimensions.ts";
import { grow } from "./trial.ts";

const { values: options } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    percent: { type: "string", default: "100" },
    profiles: { type: "string" },
    quick: { type: "boolean", default: false },
  },
});
const percent = z.coerce.number().positive().parse(options.percent);

async function measureEmptyRestart(host: ProbedHost): Promise<number> {
  const { cpuMs, pauseMs } = await host.restart();
  console.error(
    `A restart without objects: ${cpuMs.toFixed(0)} (${pauseMs.toFixed(0)}). Other restarts are less that.`,
  );
  await openDashboard();
  return cpuMs;
}

async function main(signal: AbortSignal): Promise<void> {
  const wanted = new RegExp(options.only);
  const all = [...composeDimensions, ...apiDimensions, ...textDimensions, ...countDimensions, ...networkDimensions];
  const dimensions = all.filter(({ name }) => wanted.test(name));
  if (options.profiles !== undefined) mkdirSync(options.profiles, { recursive: true });

  process.env["WEFT_LAB"] ??= "wgrowth";
  process.env["WEFTD_NODE_FLAGS"] = probeFlags;
  await using engine = await openWeft(1);
  await joinHosts(engine);
  const host = new ProbedHost(labHost(openLabPaths(process.env), 1));
  process.env["DOCKER_HOST"] = `unix://${host.lab.socket}`;

  console.error("For each step: CPU ms at a tenth/at the full size (the longest pause)");
  const emptyRestartMs = options.quick ? undefined : await measureEmptyRestart(host);
  const bench = { host, emptyRestartMs, profiles: options.profiles };
  const growths: Growth[] = [];
  try {
    for (const dimension of dimensions) {
      signal.throwIfAborted();
      const growth = await grow(bench, dimension, Math.ceil((dimension.size * percent) / 100));
      growths.push(growth);
      console.error(describeGrowth(growth));
    }
  } finally {
    console.log(summarize(growths));
  }
}

const interrupted = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => interrupted.abort());
await main(interrupted.signal);
