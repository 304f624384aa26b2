// Deploys an application that starts slowly and has no health check as CapRover and Dokploy do, behind nginx and Traefik.
// With WEFT_ASK_DOCKERD=1, dockerd gets twenty deployments too, for bench/README.md.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { cacheDirectory, home } from "../../../../../src/lib/base/installation.ts";
import { searchOf } from "../../../../../src/lib/base/testing-search.ts";
import { connect } from "../../../../panels/dockerode.ts";
import { baseImage, capRover, dokploy, type Engine, type Panel, traefikPath } from "../../../../panels/panels.ts";
import { formSwarm } from "../../../../support/app-image.ts";
import { withDockerd } from "../../../../support/dockerd.ts";
import { isDockerdAlwaysAsked } from "../../../../support/dockerd-reference.ts";
import { must } from "../../../../support/doctor.ts";
import { command, eventually, withLab } from "../../../../support/lab.ts";

const panels = [capRover, dokploy];
/** The number of deployments by each panel. */
const { count } = searchOf({ sample: 3, round: 20 });
const skip = !existsSync(traefikPath) && "it needs traefik, which micromamba installs";

interface Host extends Engine {
  readonly namespace: string;
}

async function importBaseImage(docker: (...args: readonly string[]) => Promise<string>): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), "weft-panel-"));
  const archive = join(folder.path, "base.tar");
  const nginx = `${cacheDirectory}/tools/nginx/usr/sbin/nginx`;
  await must(command([`${home}/tools/rootfs`, archive, process.execPath, nginx]));
  await docker("import", archive, baseImage);
}

/** Deploys new versions under requests, each when the one before has taken over. Returns the failed requests. */
async function failuresOf(t: TestContext, panel: Panel, run: Host & { count: number }) {
  const child = `${home}/test/panels/visitor-child.ts`;
  const words = [`--net=/run/netns/${run.namespace}`, process.execPath, child, String(panel.port)];
  const visitor = spawn("nsenter", words, { stdio: ["pipe", "pipe", "inherit"] });
  const closed = once(visitor, "close");
  const lines: string[] = [];
  createInterface(visitor.stdout).on("line", (line) => lines.push(line));

  const untilServedBy = (version: number) =>
    eventually(`version ${version} serves alone`, async () => {
      if (lines.at(-1) !== `ok ${version}`) return false;
      const tasks = await run.docker.listTasks({ filters: { service: [panel.service] } });
      return tasks.filter(({ Status }) => Status.State === "running").length === 1;
    });
  try {
    await untilServedBy(0);
    await eventually("the first requests have ended", () => lines.slice(-20).every((line) => line.startsWith("ok")));
    lines.length = 0;
    for (let version = 1; version <= run.count; version++) {
      await panel.deploy(run, version);
      await untilServedBy(version);
      // The test runner takes minutes of silence for a hang.
      if (version % 10 === 0) console.log(`${panel.name} has deployed version ${version}`);
    }
  } finally {
    visitor.stdin.end();
    await closed;
  }

  const failures = lines.filter((line) => !line.startsWith("ok"));
  t.diagnostic(`${panel.name}: ${failures.length} of ${lines.length} requests failed in ${run.count} deployments`);
  return failures;
}

test("panels deploy without a failed request", { skip }, async (t) => {
  await withLab("wpanels", 1, async (lab) => {
    const { socket, namespace } = lab.host(1);
    const host: Host = { docker: connect(socket), endpointMode: "vip", namespace };
    await formSwarm(lab);
    await importBaseImage((...args) => lab.ok(1, ...args));
    for (const panel of panels) await panel.install(host);

    const failures = await Promise.all(panels.map((one) => failuresOf(t, one, { ...host, count })));
    assert.deepEqual(failures, [[], []]);
  });
});

if (isDockerdAlwaysAsked) {
  test("on dockerd with dnsrr, requests fail", { skip }, async (t) => {
    await withDockerd({ name: "wpanelsd", version: "28" }, async ({ socket, namespace, ok }) => {
      const host: Host = { docker: connect(socket), endpointMode: "dnsrr", namespace };
      await ok("swarm", "init", "--advertise-addr", "127.0.0.1");
      await importBaseImage(ok);
      for (const panel of panels) await panel.install(host);
      const failures = await Promise.all(panels.map((one) => failuresOf(t, one, { ...host, count: 20 })));
      assert.ok(failures.every(({ length }) => length > 0));
    });
  });
}
