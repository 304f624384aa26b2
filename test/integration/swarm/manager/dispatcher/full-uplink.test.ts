// A backup fills a worker's uplink of 2 Mbit/s, so that its packets wait for up to 4 s.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { searchOf } from "../../../../../src/lib/base/testing-search.ts";
import { must, swarmReport } from "../../../../support/doctor.ts";
import { command, eventually, restart, type TestLab, withLab } from "../../../../support/lab.ts";

const { count: fullSeconds } = searchOf({ sample: 90, round: 300 });
const bytesPerSecond = 250_000;

async function queuedSeconds(lab: TestLab): Promise<number> {
  const { stdout } = await lab.inHost(3, "tc", "-s", "-j", "qdisc", "show", "dev", "eth0");
  return (JSON.parse(stdout)[0]?.backlog ?? 0) / bytesPerSecond;
}

/** The uploads come from a container, because the kernel would not queue so much for the host's own sockets. */
async function fillUplink(lab: TestLab): Promise<void> {
  await lab.ok(2, "run", "-d", "-p", "9000:9000", "toolbox", "nc", "-ll", "-p", "9000", "-e", "dd", "of=/dev/null");
  await must(lab.inHost(3, "tc", ..."qdisc add dev eth0 root tbf rate 2mbit burst 16k latency 4s".split(" ")));
  const uploads = `for i in 1 2 3 4; do while :; do nc ${lab.host(2).address} 9000 </dev/zero; done & done; wait`;
  // BBR would keep the queue short.
  const reno = ["--sysctl", "net.ipv4.tcp_congestion_control=reno"];
  await lab.ok(3, "run", "-d", "--name", "backup", ...reno, "toolbox", "sh", "-c", uploads);
  await eventually("the queue is full", async () => (await queuedSeconds(lab)) > 3);
}

async function runBackup(t: TestContext, lab: TestLab): Promise<void> {
  await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
  const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
  for (const host of [2, 3]) await lab.ok(host, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
  await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
  await lab.ok(2, "run", "-d", "--name", "asks", "--network", "cloth", "toolbox", "sleep", "10000");
  const create = ["service", "create", "-d", "--no-resolve-image", "--network", "cloth"];
  await lab.ok(1, ...create, "--name", "web", "--replicas", "3", "toolbox", "sleep", "10000");

  const status = () => lab.ok(1, "node", "ls", "--filter", "name=host3", "--format", "{{.Status}}");
  const tasks = () => lab.ok(1, "service", "ps", "web", "--format", "{{.ID}} {{.Node}} {{.DesiredState}}");
  const namedTasks = async () => {
    const { stdout } = await lab.docker(2, "exec", "asks", "nslookup", "tasks.web");
    return stdout.match(/^Address: [\d.]+$/gm)?.length ?? 0;
  };
  await eventually("all tasks are named", async () => (await namedTasks()) === 3);
  const before = await tasks();
  assert.match(before, /host3/);
  await fillUplink(lab);

  await t.test("it stays ready, and keeps its task", async (part) => {
    const samples: { readonly status: string; readonly named: number; readonly queuedS: number }[] = [];
    for (const end = performance.now() + fullSeconds * 1000; performance.now() < end; await sleep(2000)) {
      samples.push({ status: await status(), named: await namedTasks(), queuedS: await queuedSeconds(lab) });
    }
    const queued = samples.map(({ queuedS }) => queuedS).sort((a, b) => a - b);
    const medianS = queued[queued.length >> 1] ?? 0;
    const down = samples.filter((sample) => sample.status !== "Ready").length;
    const avoided = samples.filter(({ named }) => named < 3).length;
    part.diagnostic(`${samples.length} samples: ${down} not ready, ${avoided} avoided; median queue ${medianS} s`);

    assert.ok(medianS > 2.5, "the line was full");
    assert.equal(down, 0);
    assert.equal(await tasks(), before);
    assert.ok(avoided <= samples.length / 10, "its task is avoided at most until the link is measured");
  });

  await t.test("the doctor calls the link saturated, and blames no firewall", async () => {
    await eventually("it is named", async () => {
      const { findings } = await swarmReport(lab, 1);
      const codes = findings.map(({ code }) => code);
      assert.ok(!codes.some((code) => /WEFT(204|208|40[456])/.test(code)), JSON.stringify(findings));
      return codes.includes("WEFT233");
    });
  });

  await t.test("a new weftd there connects through the full line", async () => {
    await restart(lab, 3);
    // An attachment needs a session.
    await eventually("it attaches a container", async () => {
      return (await lab.docker(3, "run", "--rm", "--network", "cloth", "toolbox", "true")).code === 0;
    });
    assert.equal(await tasks(), before);
  });

  await t.test("a minute after the backup, its death is noticed as on any fast link", async (part) => {
    await lab.ok(3, "rm", "-f", "backup");
    // There is no event for the decay of the measured round trip.
    await sleep(60_000);
    assert.equal(await namedTasks(), 3);

    await must(command(["ip", "-n", lab.lab.switchNamespace, "link", "set", "p3", "down"]));
    const start = performance.now();
    const secondsUntil = async (what: string, check: () => Promise<boolean>) => {
      await eventually(what, check);
      return Math.round((performance.now() - start) / 100) / 10;
    };
    const avoidedS = await secondsUntil("avoided", async () => (await namedTasks()) === 2);
    const downS = await secondsUntil("down", async () => (await status()) === "Down");
    part.diagnostic(`avoided after ${avoidedS} s, down after ${downS} s`);
    assert.ok(downS > 14 && avoidedS < downS);
  });
}

test("a node with a full uplink is slow, and not dead", async (t) => {
  await withLab("wfullline", 3, (lab) => runBackup(t, lab), { flags: ["--dns=127.0.0.1"] });
});
