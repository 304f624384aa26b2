// Tests three managers that are short of CPU, have slow disks or are frozen for a while: nothing is given up, and
// writes succeed. A leader that is really gone is still replaced, and a dead manager can be removed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import { makeDisks } from "../../../../faults/disk-faults.ts";
import { reported } from "../../../../support/doctor.ts";
import "../../../../support/etcd.ts";
import { command, eventually, succeeds, type TestLab, withLab } from "../../../../support/lab.ts";
import { votersOf } from "../../../../support/managers.ts";
import { slowDisk, starveCpu } from "../../../../support/overload.ts";
import { watchReplacements } from "../../../../support/replacements.ts";

/** Longer than a node that is gone has. */
const overloadMs = 20_000;
let written = 0;

async function write(lab: TestLab, host: number): Promise<void> {
  await lab.ok(host, "config", "create", `config${written++}`, "/etc/hostname");
}

async function writeInTurns(lab: TestLab): Promise<string> {
  const times: number[] = [];
  for (const end = performance.now() + overloadMs; performance.now() < end; await sleep(500)) {
    const start = performance.now();
    await write(lab, 1 + (times.length % 3));
    times.push(performance.now() - start);
  }
  return `${times.length} writes, the slowest took ${(Math.max(...times) / 1000).toFixed(1)} s`;
}

async function leaderSeenBy(lab: TestLab, host: number): Promise<number | undefined> {
  const { stdout } = await lab.docker(host, "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}");
  const found = /host(\d) Leader/.exec(stdout)?.[1];
  return found === undefined ? undefined : Number(found);
}

const weftdOf = (lab: TestLab, host: number) => weftdIn(lab.host(host).pidFile) ?? assert.fail("no weftd");

function freeze(lab: TestLab, host: number): Disposable {
  const pid = weftdOf(lab, host);
  process.kill(pid, "SIGSTOP");
  return { [Symbol.dispose]: () => void process.kill(pid, "SIGCONT") };
}

/** Waits until all three are ready, and returns their leader. */
function agreedLeader(lab: TestLab): Promise<number> {
  return eventually("all three are there", async () => {
    const shown = await lab.ok(1, "node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}").catch(() => "");
    // A former leader that was cut off for a moment may not know yet.
    const seen = await Promise.all(lab.hosts.map(({ number }) => leaderSeenBy(lab, number)));
    return shown.match(/Ready (Leader|Reachable)/g)?.length === 3 && new Set(seen).size === 1 && seen[0];
  });
}

async function play(t: test.TestContext, lab: TestLab): Promise<void> {
  const { address } = lab.host(1);
  await lab.ok(1, "swarm", "init", "--advertise-addr", address);
  const token = await lab.ok(1, "swarm", "join-token", "-q", "manager");
  for (const host of [2, 3]) await lab.ok(host, "swarm", "join", "--token", token, `${address}:2377`);
  await eventually("all vote", async () => (await votersOf(lab.host(1))) === 3);
  const create = ["service", "create", "-d", "--no-resolve-image", "--name", "web", "--mode", "global", "-p", "80:80"];
  await lab.ok(1, ...create, "toolbox", "sleep", "9999");
  await eventually("web runs", async () => (await lab.ok(1, "service", "ls")).includes("3/3"));
  const replaced = await watchReplacements(lab, ["web"]);

  await t.test("all have a twentieth of a core", async (part) => {
    await using limits = new AsyncDisposableStack();
    for (const host of lab.hosts) limits.use(await starveCpu(host, 0.05));
    part.diagnostic(await writeInTurns(lab));
    assert.deepEqual(await replaced(), []);
  });

  await t.test("all disks stall for two seconds at a time", async (part) => {
    await using disks = new AsyncDisposableStack();
    for (const host of lab.hosts) disks.use(slowDisk(host, 2000));
    part.diagnostic(await writeInTurns(lab));
    // The swarm's writes wait in etcd, and reach weftd's own store between two stalls. These go there directly.
    for (const name of ["one", "two", "three"]) await sleep(200).then(() => lab.ok(1, "network", "create", name));
    await disks.disposeAsync();
    assert.match(await reported(lab, 1, "WEFT321"), /slowest write of the last minute took [1-9]/);
    assert.deepEqual(await replaced(), []);
  });

  await t.test("the leader is frozen for a while", async () => {
    {
      using _frozen = freeze(lab, 1);
      await sleep(overloadMs);
    }
    await write(lab, 2);
    assert.deepEqual(await replaced(), []);
  });

  await t.test("a leader without a network is replaced", async (part) => {
    const setCable = (host: number, state: string) =>
      succeeds("ip link", () => command(["ip", "-n", lab.lab.switchNamespace, "link", "set", `p${host}`, state]));
    const leader = await agreedLeader(lab);
    const other = (leader % 3) + 1;
    const start = performance.now();
    await setCable(leader, "down");
    await eventually("another one leads", async () => ((await leaderSeenBy(lab, other)) ?? leader) !== leader);
    await write(lab, other);
    part.diagnostic(`writes again after ${((performance.now() - start) / 1000).toFixed(1)} s`);
    await setCable(leader, "up");
  });

  // This follows "Replace a dead manager" in docs/managers.md, without a pause between the commands.
  await t.test("a dead manager is removed right after its demotion", async () => {
    const leader = await agreedLeader(lab);
    const dead = (leader % 3) + 1;
    const follower = (dead % 3) + 1;
    process.kill(weftdOf(lab, dead), "SIGKILL");
    const state = () => lab.ok(follower, "node", "inspect", "-f", "{{.Status.State}}", `host${dead}`);
    await eventually("it is down", async () => (await state()) === "down");

    assert.match((await lab.docker(follower, "node", "rm", `host${dead}`)).stderr, /must be demoted/);
    await lab.ok(follower, "node", "demote", `host${dead}`);
    await lab.ok(follower, "node", "rm", `host${dead}`);
    const left = (await lab.ok(follower, "node", "ls", "--format", "{{.Hostname}}")).split("\n");
    assert.deepEqual(new Set(left), new Set([`host${leader}`, `host${follower}`]));
  });
}

test("a slow host is not given up", (t) =>
  withLab("wnotgone", 3, (lab) => play(t, lab), { prepare: async (lab) => makeDisks(lab, 3) }));
