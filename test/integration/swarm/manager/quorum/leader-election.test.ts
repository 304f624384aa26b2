// Tests how soon there is another leader: after the previous one is demoted or stopped, and after three managers had lost
// each other. It runs alone, because only the time tells our own retries from the kernel's.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { eventually } from "../../../../../src/lib/base/testing-eventually.ts";
import { EtcdClient } from "../../../../../src/lib/store/etcd/mod.ts";
import type { NodeSpec } from "../../../../../src/lib/wire/gen/swarm_specs_pb.ts";
import { NodeRole } from "../../../../../src/lib/wire/gen/swarm_types_pb.ts";
import { initRequest, joinRequest, openTestNode, type TestNode } from "../../../../../src/swarm/node/testing.ts";

const signal = new AbortController().signal;
const cutMs = 30_000;
/**
 * The limit for a new leader. Normally it takes 2 to 4 s; with the kernel's own retries it would take as long as the
 * network was away.
 */
const limitMs = 12_000;

// This file is also the program with the managers, which has a network of its own.
if (process.env["WEFT_CUT"] !== undefined) {
  await loseEachOther();
  process.exit(0);
}

/** This is like a failed switch: the network exists, but nothing arrives. */
async function cutOffInOwnNetwork(t: TestContext): Promise<void> {
  const command = ["-n", process.execPath, fileURLToPath(import.meta.url)];
  const child = spawn("unshare", command, { env: { ...process.env, WEFT_CUT: "1" }, stdio: ["ignore", "pipe", 2] });
  child.stdout?.setEncoding("utf8").on("data", (text: string) => t.diagnostic(text.trim()));
  const [code] = await once(child, "exit");
  assert.equal(code, 0);
}

test("another leader comes soon", { concurrency: 2 }, async (t) => {
  // The other two use the time for which its network is away.
  const cut = t.test("after managers that lost each other for long have a network again", cutOffInOwnNetwork);
  await t.test("after the leader and another manager are demoted, one right after the other", demoteTwo);
  await t.test("after a leader stops, which leaves no lease and no election for the others to wait for", stopLeader);
  await cut;
});

async function demoteTwo(): Promise<void> {
  await using first = await openTestNode("127.0.39.1");
  await using second = await openTestNode("127.0.39.2");
  await using third = await openTestNode("127.0.39.3");
  await threeManagers(first, second, third);
  // This is what `docker node demote` does.
  for (const { ip } of [first, third]) {
    const { id, meta, spec } = await second.swarm.findNode(`host-${ip}`);
    const wanted = { ...(spec as NodeSpec), desiredRole: NodeRole.WORKER };
    await second.swarm.updateNode(id, meta?.version?.index ?? 0n, wanted);
  }
  const areWorkers = () => [first, third].every(({ swarm }) => swarm.networks.role === "worker");
  await eventually("both are workers", areWorkers);
  assert.equal(second.swarm.networks.role, "manager");
}

async function stopLeader(): Promise<void> {
  await using first = await openTestNode("127.0.39.1");
  await using second = await openTestNode("127.0.39.2");
  await using third = await openTestNode("127.0.39.3");
  await threeManagers(first, second, third);
  const { id } = await first.swarm.findNode(`host-${first.ip}`);
  using etcd = new EtcdClient(() => `${second.dataRoot}/swarm/etcd/sockets/client:1`);
  const { members } = await etcd.cluster.memberList({});
  const etcdLeader = async () => {
    const { leader } = await etcd.maintenance.status({});
    return members.find(({ ID }) => ID === leader)?.name;
  };
  const hasLease = async () => {
    const { entries } = await etcd.list(`managers/alive/${id}`, { signal, timeoutMs: limitMs });
    return entries.length > 0;
  };
  assert.deepEqual([await etcdLeader(), await hasLease()], [id, true]);
  // The leader's port carries etcd's messages, so both must be over when it closes.
  const connection = connect(2377, first.ip).resume();
  await once(connection, "connect");
  const whenClosed = once(connection, "close").then(() => Promise.all([etcdLeader(), hasLease()]));
  await first.restart(async () => void (await whenClosed));
  const [leader, isLeased] = await whenClosed;
  assert.ok(leader !== undefined && leader !== id, `etcd's leader is ${leader}`);
  assert.equal(isLeased, false);
}

async function loseEachOther(): Promise<void> {
  execFileSync("ip", ["link", "set", "lo", "up"]);
  await using first = await openTestNode("127.0.39.1");
  await using second = await openTestNode("127.0.39.2");
  await using third = await openTestNode("127.0.39.3");
  const nodes = [first, second, third];
  await threeManagers(first, second, third);

  // Packets are dropped on arrival, so their sender does not notice.
  const drop = ["type filter hook input priority 0", "tcp dport 2377 drop", "tcp sport 2377 drop"].join("\n");
  execFileSync("nft", [`table inet cut {\nchain lost {\n${drop}\n}\n}\n`]);
  const [cutAt, isLed] = [performance.now(), ({ swarm }: TestNode) => !swarm.info().isLeaderless];
  await eventually("nobody leads", () => !nodes.some(isLed));
  await sleep(cutMs - (performance.now() - cutAt));
  execFileSync("nft", ["delete table inet cut"]);
  const start = performance.now();
  await eventually("all know a leader", () => nodes.every(isLed), { timeoutMs: limitMs });
  process.stdout.write(`a leader after ${((performance.now() - start) / 1000).toFixed(1)} s\n`);
}

async function threeManagers(...nodes: readonly [TestNode, TestNode, TestNode]): Promise<void> {
  const [first, ...others] = nodes;
  await first.swarm.init(initRequest(first.ip), signal);
  const { tokens } = await first.swarm.inspect();
  for (const { swarm, ip } of others) {
    await swarm.join(joinRequest(ip, `${first.ip}:2377`, tokens.manager), signal);
  }
  await eventually("all vote", async () => (await Promise.all(nodes.map(votes))).every(Boolean));
}

async function votes(node: TestNode): Promise<boolean> {
  const seat = await node.store().get("swarm-home/etcd");
  return new TextDecoder().decode(seat?.value).includes('"isVoter":true');
}
