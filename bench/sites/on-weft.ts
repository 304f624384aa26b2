// The scenario of test/sites on managers with HTTPS, messages and backups, with measurements between its stages.
import assert from "node:assert/strict";
import { weftdIn } from "../../src/lib/base/weftd-process.ts";
import { runScenario, type Stage } from "../../test/sites/scenario.ts";
import { routeLabels, serving } from "../../test/sites/sites.ts";
import { Visitors } from "../../test/sites/visitors.ts";
import { enableBackupsAtFullCost, openLabStorage } from "../../test/support/backup-storage.ts";
import { healthcheck, openProject } from "../../test/support/deploy.ts";
import { weft } from "../../test/support/http-routing.ts";
import { succeeds, type TestLab, withLab } from "../../test/support/lab.ts";
import { openWebhookReceiver } from "../../test/support/webhook-receiver.ts";
import { etcdDirectory, joinHosts } from "../engines.ts";
import { median } from "../figures.ts";
import { openInstallation } from "../installed.ts";
import { timed } from "../measure.ts";
import { cpuMsOf } from "../process-usage.ts";
import { measureReboot, type Run, seconds, type Times } from "./swarm.ts";

const deployRuns = 3;

export async function onWeft({ sites, managers, kernel, print }: Run): Promise<Times> {
  await using installed = await openInstallation();
  process.env["WEFTD_PROGRAM"] = `${installed.path}/lib/weftd.mjs`;
  process.env["PATH"] = `${etcdDirectory}:${process.env["PATH"]}`;
  const client = [`NODE_COMPILE_CACHE=${installed.path}/compiled`, process.execPath, `${installed.path}/lib/weft.mjs`];
  let createMs = 0;
  let rebootMs = Number.NaN;
  const measure = async (lab: TestLab) => {
    await joinHosts(lab, "manager");
    await using receiver = await openWebhookReceiver(lab);
    await using storage = await openLabStorage("rest", lab);
    await weft(lab, 1, "http", "enable");
    await weft(lab, 1, "notify", "add", receiver.origin);
    await enableBackupsAtFullCost(lab, storage);
    const visitors = new Visitors(lab, kernel);
    let usage = beginUsage(lab);
    let amongFewMs = Number.NaN;
    const after = async (stage: Stage) => {
      const { elapsedMs, cpu } = usage();
      const failed = `${visitors.failures.length} of ${visitors.count} visits have failed`;
      print(`${stage} in ${seconds(elapsedMs)}, with weftd's CPU at ${cpu}; ${failed}`);
      if (stage === "a tenth deployed" || stage === "deployed") createMs += elapsedMs;

      if (stage === "a tenth deployed") {
        amongFewMs = await measureDeploy(lab, { client, prefix: "early" });
        print(`weft deploy among a tenth of the sites: ${seconds(amongFewMs)}`);
      } else if (stage === "deployed") {
        const ms = await measureDeploy(lab, { client, prefix: "late" });
        print(`weft deploy among all sites: ${seconds(ms)}, a ratio of ${(ms / amongFewMs).toFixed(2)}`);
      } else if (stage === "proxies replaced") {
        const untilServed = () => visitors.until(sites);
        rebootMs = await measureReboot(lab, { boot: ({ number }) => lab.powerOn(number), untilServed });
        print(`after a reboot, all sites answer in ${seconds(rebootMs)}`);
      }
      usage = beginUsage(lab);
    };
    await runScenario(lab, { sites, visitors, after });
    for (const failure of visitors.failures) print(failure);
    if (visitors.failures.length > 0) process.exitCode = 1;
  };
  await withLab("wbsites", managers, measure, { flags: ["--default-runtime=runc", "--dns=127.0.0.1"] });
  return { createMs, rebootMs };
}

/** @returns a function that gives the time since this call, and the CPU time of each weftd. */
function beginUsage({ hosts }: TestLab): () => { readonly elapsedMs: number; readonly cpu: string } {
  const began = performance.now();
  const daemons = hosts
    .map(({ pidFile }) => weftdIn(pidFile) ?? assert.fail("weftd has ended"))
    .map((pid) => ({ pid, beforeMs: cpuMsOf(pid) }));
  return () => {
    const cpu = daemons.map(({ pid, beforeMs }) => seconds(cpuMsOf(pid) - beforeMs));
    return { elapsedMs: performance.now() - began, cpu: cpu.join(", ") };
  };
}

/** The median milliseconds of `weft deploy` for a new project. */
async function measureDeploy(
  lab: TestLab,
  { client, prefix }: { readonly client: readonly string[]; readonly prefix: string },
): Promise<number> {
  const names = Array.from({ length: deployRuns }, (_, run) => `${prefix}${run}`);
  const times: number[] = [];
  for (const name of names) {
    await using project = await openProject(lab, name);
    // The usual watch for crashes takes a fixed time, which would hide a difference.
    const deploy = { labels: routeLabels(name), update_config: { monitor: "100ms" } };
    const web = {
      build: ".",
      command: serving(name),
      stop_signal: "SIGKILL",
      healthcheck: healthcheck("true"),
      deploy,
    };
    await project.write({ Dockerfile: `FROM toolbox\nENV SITE=${name}\n` });
    await project.define({ web });
    times.push(await timed(() => succeeds("weft deploy", () => project.run(...client, "deploy"))));
  }
  await lab.ok(1, "stack", "rm", ...names);
  return median(times);
}
