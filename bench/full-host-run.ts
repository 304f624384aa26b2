// The curve of full-host.ts as a table and a picture. Needs root; makes a machine of its own.
import { spawnSync } from "node:child_process";
import { unpackRelease } from "../test/support/earlier-release.ts";
import { earlierCommits } from "./engines.ts";
import { type Measure, measureScale } from "./full-host.ts";

const sizes = [
  { endpoints: 10, networks: 2 },
  { endpoints: 100, networks: 20 },
  { endpoints: 300, networks: 60 },
  { endpoints: 1000, networks: 200 },
];
const insideVariable = "WEFT_BENCH_INSIDE";

if (process.env[insideVariable] === "1") await show();
else {
  const script = 'mkdir -p /run/netns && mount -t tmpfs none /run/netns && exec "$@"';
  const self = [process.execPath, "--expose-gc", import.meta.filename];
  const { status } = spawnSync("unshare", ["--net", "--mount", "--", "sh", "-c", script, "sh", ...self], {
    env: { ...process.env, [insideVariable]: "1" },
    stdio: "inherit",
  });
  process.exitCode = status ?? 1;
  for (const commit of earlierCommits) await showEarlier(commit);
}

/** The benchmark calls modules directly, so each commit runs its own copy of it. */
async function showEarlier(commit: string): Promise<void> {
  using tree = await unpackRelease(commit, ["bench", "test"]);
  console.log(`\n# ${commit}\n`);
  const { status } = spawnSync(process.execPath, [`${tree.path}/bench/full-host-run.ts`], {
    env: { ...process.env, WEFT_BENCH_BESIDE: "" },
    stdio: "inherit",
  });
  if (status !== 0) process.exitCode = status ?? 1;
}

async function show(): Promise<void> {
  const { measures, restartMs, bytesPerEndpoint, descriptorsPerEndpoint } = await measureScale(sizes, {
    samples: 11,
    restarts: true,
  });
  const acts = [...new Set(measures.map(({ act }) => act))];
  console.log("| act | endpoints, networks | ms | CPU ms | netlink requests, answers | nft transactions, bytes |");
  console.log("|---|---|---|---|---|---|");
  for (const act of acts) for (const one of of(measures, act)) console.log(row(one));
  console.log("\nCPU ms of one act, by endpoints on the host:\n");
  for (const act of acts) console.log(picture(act, of(measures, act)));
  const last = sizes.at(-1)?.endpoints ?? 0;
  console.log(`\nstart with ${last} endpoints: ${(restartMs / 1000).toFixed(1)} s; memory of the process`);
  console.log(
    `${(bytesPerEndpoint / 1024).toFixed(1)} KiB, descriptors ${descriptorsPerEndpoint.toFixed(1)} an endpoint`,
  );
  process.exit(0);
}

function of(measures: readonly Measure[], act: string): readonly Measure[] {
  return measures.filter((one) => one.act === act);
}

function row({ act, endpoints, networks, medianMs, medianCpuMs, operations }: Measure): string {
  const { netlinkRequests, netlinkMessages, waits, nftTransactions, nftBytes } = operations;
  const asked = `${netlinkRequests - waits}, ${netlinkMessages - waits}`;
  const times = `${medianMs.toFixed(1)} | ${medianCpuMs.toFixed(1)}`;
  return `| ${act} | ${endpoints}, ${networks} | ${times} | ${asked} | ${nftTransactions}, ${nftBytes} |`;
}

function picture(act: string, measures: readonly Measure[]): string {
  const most = Math.max(...measures.map(({ medianCpuMs }) => medianCpuMs));
  const bar = (ms: number) => "█".repeat(Math.max(1, Math.round((ms / most) * 30)));
  const lines = measures.map(
    ({ endpoints, medianCpuMs }) => `${String(endpoints).padStart(5)} ${bar(medianCpuMs)} ${medianCpuMs.toFixed(1)}`,
  );
  return [act, ...lines].join("\n");
}
