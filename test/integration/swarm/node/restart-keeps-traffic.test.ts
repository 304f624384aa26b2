// Tests that clients notice nothing of a restart of weftd: a slow one, one without a leader, and one that locks.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startHost } from "../../../../src/clients/lab/mod.ts";
import { weftdIn } from "../../../../src/lib/base/weftd-process.ts";
import "../../../support/etcd.ts";
import { namespaceOf } from "../../../support/flows.ts";
import { createService, labels, requestFrom, untilProxiesRun, weft } from "../../../support/http-routing.ts";
import { command, eventually, restart, type TestLab, withLab } from "../../../support/lab.ts";
import { votersOf } from "../../../support/managers.ts";
import { underLightLoad } from "../../../support/requests.ts";

/** Longer than gossip takes to declare a member dead, and than any state from before a restart used to be kept. */
const outageMs = 25_000;

async function stopWeftd(lab: TestLab, host: number): Promise<void> {
  const { pidFile } = lab.host(host);
  process.kill(weftdIn(pidFile) ?? assert.fail("weftd runs"), "SIGUSR2");
  await eventually("weftd has ended", () => weftdIn(pidFile) === undefined);
}

/**
 * Makes a swarm of three hosts. Host N runs the only task of `webN`, published at 808N, and a container `client`.
 * The HTTP proxies lead every request to `web2`.
 */
async function makeSwarm(lab: TestLab, role: "worker" | "manager"): Promise<void> {
  await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
  const token = await lab.ok(1, "swarm", "join-token", "-q", role);
  for (const host of [2, 3]) await lab.ok(host, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
  if (role === "manager") await eventually("the managers vote", async () => (await votersOf(lab.host(1))) === 3);
  await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "net");
  const route = labels(`hosts=${lab.hosts.map(({ address }) => address).join()}`, "port=80");
  for (const { number, hostname } of lab.hosts) {
    const options = ["--network", "net", "-p", `808${number}:80`, "--constraint", `node.hostname==${hostname}`];
    await createService(lab, `web${number}`, [...options, ...(number === 2 ? route : [])]);
    await lab.ok(number, "run", "-d", "--name", "client", "--network", "net", "toolbox", "sleep", "1000");
  }
  await weft(lab, 1, "http", "enable");
  await untilProxiesRun(lab);
  for (const url of outsideUrls(lab)) {
    await eventually(`${url} answers`, async () => (await requestFrom(lab, url, new URL(url).host)).endsWith(" 200"));
  }
}

function outsideUrls({ hosts }: TestLab): readonly string[] {
  return hosts.flatMap(({ address }) => [80, 8081, 8082, 8083].map((port) => `http://${address}:${port}/`));
}

/** Runs `act` while all ports of all hosts are called from outside, and all services by name from host 3. */
async function assertInvisible(lab: TestLab, act: () => Promise<void>): Promise<string> {
  const names = lab.hosts.map(({ number }) => `http://web${number}:80/`);
  const client = await namespaceOf(lab, 3, "client");
  const reports: Awaited<ReturnType<typeof underLightLoad>>[] = [];
  const actAndWait = async (more: (count: number) => Promise<unknown>) => {
    await act();
    await more(30);
  };
  const withInside = async () => reports.push(await underLightLoad(client, names, actAndWait));
  reports.push(await underLightLoad(`/run/netns/${lab.lab.switchNamespace}`, outsideUrls(lab), withInside));
  assert.deepEqual(
    reports.flatMap(({ failures }) => failures),
    [],
  );
  return `answered: ${reports.map(({ answered }) => answered).join(" by name, ")} from outside`;
}

const tasksOf = (lab: TestLab) => lab.ok(1, "service", "ps", "-q", "web1", "web2", "web3");

test("a restart of weftd is invisible", { timeout: 900_000 }, async (t) => {
  await withLab("winvis", 3, async (lab) => {
    await makeSwarm(lab, "worker");
    const tasks = await tasksOf(lab);

    await t.test("while the manager is away for long, and the workers restart without it", async () => {
      const report = await assertInvisible(lab, async () => {
        await stopWeftd(lab, 1);
        await restart(lab, 3);
        await sleep(outageMs / 2);
        process.kill(weftdIn(lab.host(2).pidFile) ?? assert.fail("weftd runs"), "SIGKILL");
        await restart(lab, 2);
        await restart(lab, 3);
        await sleep(outageMs / 2);
        const peers = () => lab.ok(3, "network", "inspect", "-f", "{{range .Peers}}{{.IP}} {{end}}", "net");
        await eventually("the workers gossip again", async () => (await peers()).includes(lab.host(2).address));
        await startHost(lab.host(1), () => {});
      });
      t.diagnostic(report);
      assert.equal(await tasksOf(lab), tasks);
    });

    await t.test("but a host that loses power without a leader still loses its names", async () => {
      const isKnown = async (name: string) =>
        (await lab.docker(3, "exec", "client", "nslookup", "-type=a", "-timeout=1", name)).code === 0;
      await eventually("web2 has an address", () => isKnown("web2"));
      await stopWeftd(lab, 1);
      await lab.powerOff(2);
      await eventually("web2 has no address", async () => !(await isKnown("web2")));
      assert.ok(await isKnown("web1"));
    });
  });
});

test("restarting three autolocked managers replaces no task", { timeout: 900_000 }, async (t) => {
  await withLab("winvlock", 3, async (lab) => {
    await makeSwarm(lab, "manager");
    await lab.ok(1, "swarm", "update", "--autolock=true");
    const input = await lab.ok(1, "swarm", "unlock-key", "-q");
    const unlock = (host: number) =>
      command(["docker", "-H", `unix://${lab.host(host).socket}`, "swarm", "unlock"], { input });
    const statusOf = async (host: number, at: number) =>
      (await lab.docker(at, "node", "inspect", "-f", "{{.Status.State}}: {{.Status.Message}}", `host${host}`)).stdout;
    const untilReady = (host: number) =>
      eventually(`host${host} is ready`, async () => /^ready/.test(await statusOf(host, 1)));
    const tasks = await tasksOf(lab);

    const report = await assertInvisible(lab, async () => {
      // The leader stays locked for longer than its successor waits for a node.
      await restart(lab, 1);
      const verdict = await eventually(
        "the time of host1 is over",
        async () => /^down.*|.*locked.*/.exec(await statusOf(1, 2))?.[0],
      );
      assert.equal(verdict, "unknown: the manager is locked; its tasks are running");
      // Then all are locked at once.
      for (const host of [2, 3]) await restart(lab, host);
      await Promise.all([1, 2, 3].map(unlock));
      for (const host of [1, 2, 3]) await untilReady(host);
    });
    t.diagnostic(report);
    assert.equal(await tasksOf(lab), tasks);
  });
});
