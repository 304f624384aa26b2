// `./weft test faults`: several faults at once, at moments that nobody chose, while clients change things and visitors
// request pages. After each round, everything that clients were told must be true. `./weft test soak` has the same
// rounds without faults, so that weftd runs for a long time. It adds backups and monitoring, and no request may fail.

import { randomInt } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { aborted } from "../../src/lib/base/async.ts";
import { seededRandom } from "../../src/lib/base/random.ts";
import { callDocker } from "../support/call-docker.ts";
import { openEdges } from "./edges.ts";
import "../support/etcd.ts";
import { eventually, readLabState, type TestLab, withLab } from "../support/lab.ts";
import { votersOf } from "../support/managers.ts";
import { DeployedProject } from "./deployed-project.ts";
import { makeDisks } from "./disk-faults.ts";
import { promisedMs } from "./fault.ts";
import { KeptVolume } from "./kept-volume.ts";
import { Ledger } from "./ledger.ts";
import { LocalImage } from "./local-image.ts";
import { warningsOf } from "./log-warnings.ts";
import { LongFlows } from "./long-flows.ts";
import { Monitoring, metricsFlag } from "./monitoring.ts";
import { watchOverload } from "./overload-faults.ts";
import { describeFault, injectFaults, planFaults, planOverload } from "./plan.ts";
import { Proxies } from "./proxies.ts";
import { openPublicNetwork } from "./public-network.ts";
import { ScheduledBackups } from "./scheduled-backups.ts";
import { minSamples, UsageLog } from "./usage.ts";
import { type Check, findViolations } from "./violations.ts";
import { openSites, requestSites, siteNames } from "./visitors.ts";
import { removeAll, work } from "./work.ts";

const number = { type: "string" } as const;
const { values: given, positionals } = parseArgs({
  options: { seed: number, minutes: number, managers: number, hosts: number },
  allowPositionals: true,
});
const isSoak = positionals[0] === "soak";
const firstSeed = Number(given.seed ?? randomInt(1_000_000));
const minutes = Number(given.minutes ?? (isSoak ? 30 : 5));
const hosts = Math.max(2, Number(given.hosts ?? (isSoak ? 5 : 3)));
const managers = Math.max(1, Math.min(Number(given.managers ?? 3), hosts));

/** A busy machine gets more time than is promised. Whatever is still wrong then stays wrong. */
const patienceMs = 120_000;
const calmRoundMs = 60_000;
/** The clients of a soak pause longer, so that it does not overload two cores. */
const pauses = isSoak ? { changeMs: 2000, requestMs: 1000 } : { changeMs: 400, requestMs: 200 };
/** Rounds whose seed is a multiple of this only have slow hosts, and nothing may be replaced in them. */
const overloadEvery = 5;
const logs = fileURLToPath(new URL(`../../.weft/faults/${firstSeed}`, import.meta.url));

const print = (line: string) => void process.stdout.write(`${line}\n`);
const ledger = new Ledger();
const total = { passed: 0, failed: 0, skipped: 0, faults: 0 };

async function makeSwarm(lab: TestLab): Promise<void> {
  const { address } = lab.host(1);
  await lab.ok(1, "swarm", "init", "--advertise-addr", address);
  for (const { number } of lab.hosts.slice(1)) {
    const token = await lab.ok(1, "swarm", "join-token", "-q", number <= managers ? "manager" : "worker");
    await lab.ok(number, "swarm", "join", "--token", token, `${address}:2377`);
  }
  if (managers < 3) return;
  await eventually("the managers vote", async () => (await votersOf(lab.host(1))) >= 3);
}

/** Waits until nothing is wrong. @returns what is still wrong after the last check, and when that look began */
async function recover(lab: TestLab, checks: readonly Check[]): Promise<{ broken: readonly string[]; tookMs: number }> {
  const start = performance.now();
  // Records that a full disk has kept are deleted with the next change.
  await Promise.all(lab.hosts.map((host) => callDocker(host, "POST", "/networks/create", { Name: "next" })));
  await Promise.all(lab.hosts.map((host) => callDocker(host, "DELETE", "/networks/next")));
  for (let before: readonly string[] = []; ; await sleep(500)) {
    const tookMs = performance.now() - start;
    const { broken, found } = await findViolations(lab, { ledger, checks });
    if (broken.length > 0 && tookMs < patienceMs) {
      before = broken;
      continue;
    }
    if (found !== undefined) ledger.settle(found);
    if (broken.length === 0 && tookMs > promisedMs) print(`      # slow, and wrong until the end: ${before[0]}`);
    return { broken, tookMs };
  }
}

interface Workload {
  readonly flows: LongFlows;
  readonly kept: KeptVolume;
  readonly image: LocalImage;
  readonly project: DeployedProject;
  readonly proxies: Proxies;
  /** Only the soak has these two, because they may fail during faults. */
  readonly backups: ScheduledBackups | undefined;
  readonly monitoring: Monitoring | undefined;
  readonly checks: readonly Check[];
}

interface RoundResult {
  /** Statements to clients that are not true, and wrong responses to visitors. */
  readonly violations: readonly string[];
  /** The requests that failed in a soak. The next round does not depend on them. */
  readonly failures: readonly string[];
}

/** One round under load. */
async function round(lab: TestLab, workload: Workload, seed: number): Promise<RoundResult> {
  const { flows, kept, image, project, proxies, backups, monitoring, checks } = workload;
  const random = seededRandom(seed);
  const isOverload = !isSoak && seed % overloadEvery === 0;
  const planned = isSoak ? [] : (isOverload ? planOverload : planFaults)(hosts, random);
  await image.build();
  await project.prune();
  const replaced = isOverload ? await watchOverload(lab, siteNames) : undefined;
  total.faults += planned.length;
  print(`round with seed ${seed}`);
  for (const fault of planned) print(`      # ${describeFault(fault)}`);
  const [faultsOver, roundOver] = [new AbortController(), new AbortController()];
  const unansweredBefore = ledger.unanswered;
  const working = work(
    { ledger, random, managers: lab.hosts.slice(0, managers), pauseMs: pauses.changeMs },
    lab.hosts,
    faultsOver.signal,
  );
  const replacing = flows.replaceTask();
  const writing = kept.write(faultsOver.signal);
  const updating = image.update(random);
  // Both in one round would overload two cores. The soak keeps its proxies, so that their memory can be watched.
  const release = () => (seed % 2 === 0 ? proxies.replace(random) : project.changeDuring(aborted(faultsOver.signal)));
  const releasing = isSoak ? undefined : release();
  const deploying = isSoak
    ? project.change().catch((error: Error) => [`a deployment has failed: ${error.message}`])
    : undefined;
  const visiting = requestSites(lab, pauses.requestMs, roundOver.signal);
  const { broken, tookMs } = await (isSoak ? sleep(calmRoundMs) : injectFaults(lab, planned))
    .finally(() => faultsOver.abort())
    .then(() => Promise.all([working, replacing, writing, updating, releasing, deploying]))
    .then(() => recover(lab, checks))
    .finally(() => roundOver.abort());
  const { answered, failed, wrong, failures } = await visiting;
  print(`      # ${ledger.acknowledged} changes acknowledged, ${ledger.unanswered} without a clear answer so far`);
  print(`      # ${kept.acknowledged} writes to the kept volume and ${kept.moves} moves of it acknowledged so far`);
  for (const error of await writing) print(`      # a move has failed: ${error}`);
  print(`      # ${answered} visits answered, ${failed} failed; well again after ${(tookMs / 1000).toFixed(1)} s`);
  const recoveredAt = performance.now();
  const silent = broken.length === 0 ? await flows.silent(patienceMs) : [];
  print(`      # long flows checked for ${((performance.now() - recoveredAt) / 1000).toFixed(1)} s after that`);
  const violations = [...new Set([...broken, ...wrong, ...silent]), ...((await replaced?.()) ?? [])];
  if (!isSoak) return { violations, failures: [] };
  const changes = ledger.unanswered > unansweredBefore ? [`a change has failed: ${ledger.lastUnanswered}`] : [];
  const others = [await deploying, await backups?.check(), await monitoring?.check()].flatMap((lines) => lines ?? []);
  return { violations, failures: [...failures, ...changes, ...others] };
}

/** Prints the result of a test. @returns whether it has passed */
function tell(test: string, findings: readonly string[]): boolean {
  print(`${findings.length === 0 ? "ok     " : "not-ok "} ${test}`);
  for (const finding of findings) print(`      ${finding}`);
  total[findings.length === 0 ? "passed" : "failed"] += 1;
  return findings.length === 0;
}

/** A run says nothing about an operation that never succeeded in it. */
function tellCompleted({ kept, project, proxies }: Workload): void {
  const counts = {
    "volume moves": kept.moves,
    releases: project.releases,
    "replacements of the proxies": proxies.replacements,
  };
  for (const [name, count] of Object.entries(counts)) {
    if (count > 0) tell(`${count} ${name} were completed`, []);
    else skip(`no ${name} were completed: give the run more minutes`);
  }
}

function skip(reason: string): void {
  print(`skip    ${reason}`);
  total.skipped += 1;
}

/** Stops at the first promise that is broken, because later rounds would only find it again. */
async function play(lab: TestLab): Promise<void> {
  const publicNetwork = isSoak ? [] : [await openPublicNetwork(lab)];
  await makeSwarm(lab);
  await openSites(lab);
  await using edges = await openEdges(lab);
  using flows = await LongFlows.open(lab);
  const kept = await KeptVolume.open(lab);
  const image = await LocalImage.open(lab);
  await using project = await DeployedProject.open(lab);
  const proxies = new Proxies(lab);
  const checks = [...publicNetwork, edges, kept, image, project, proxies];
  if (!tell("all is well at the start", (await recover(lab, checks)).broken)) return;
  if (!tell("UDP senders and TCP connections get answers", await flows.silent(patienceMs))) return;
  await using backups = isSoak ? await ScheduledBackups.open(lab) : undefined;
  using monitoring = isSoak ? new Monitoring(lab) : undefined;
  using usage = new UsageLog(lab, `${logs}/usage.tsv`);
  const workload = { flows, kept, image, project, proxies, backups, monitoring, checks };
  const end = performance.now() + minutes * 60_000;
  for (let seed = firstSeed; seed === firstSeed || performance.now() < end; seed++) {
    const { violations, failures } = await round(lab, workload, seed);
    tell(`all promises hold after the round with seed ${seed}`, [...violations, ...failures]);
    if (violations.length > 0) return;
    await usage.sample();
  }
  if (!isSoak) tellCompleted(workload);
  const growth = usage.growth();
  for (const { text } of growth) print(`      # ${text}`);
  if (isSoak) print(`      # the curves are in ${await usage.draw()}`);
  const growing = growth.flatMap(({ text, isFlat }) => (isFlat ? [] : text));
  if (growth.length === 0) print(`      # growth is not checked in fewer than ${minSamples} rounds`);
  else tell("memory, descriptors, kernel objects and the data root level off", growing);
  if (backups !== undefined) tell(`the newest of ${await backups.count()} backups are intact`, await backups.verify());
  await removeAll(ledger, lab.hosts, lab.host(1));
  tell("everything can be removed", (await recover(lab, checks)).broken);
  if (isSoak) tell("weftd has logged no warning, error or repair", lab.hosts.flatMap(warningsOf));
}

const options = `--seed ${firstSeed} --minutes ${minutes} --hosts ${hosts} --managers ${managers}`;
print(`./weft test ${isSoak ? "soak" : "faults"} ${options}`);
await withLab(
  // Runs with other seeds can go on beside this one.
  `wf${firstSeed % 100_000}`,
  hosts,
  async (lab) => {
    await play(lab).catch((error: Error) => tell("the round comes to its end", [String(error.stack)]));
    if (total.failed === 0) return;
    mkdirSync(logs, { recursive: true });
    for (const [name, text] of Object.entries(await readLabState(lab.lab, hosts)))
      writeFileSync(`${logs}/${name}`, text);
    print(`      # the hosts' logs and state are in ${logs}`);
  },
  isSoak ? { flags: [metricsFlag] } : { hasDataNetwork: true, prepare: async (lab) => makeDisks(lab, hosts) },
);
print(`\n${total.faults} faults\n${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
process.exitCode = total.failed === 0 ? 0 : 1;
