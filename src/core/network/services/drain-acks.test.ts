import assert from "node:assert/strict";
import { test } from "node:test";
import { Hub } from "../../../lib/base/async.ts";
import { systemClock } from "../../../lib/base/clock.ts";
import { parseIp } from "../../../lib/base/ip.ts";
import type { PeerTable, RemoteName } from "../model/swarm.ts";
import { DrainAcks } from "./drain-acks.ts";
import { ServiceTable } from "./service-table.ts";

const signal = new AbortController().signal;
const endpointId = "e".repeat(64);

function record(isDraining: boolean, isWeft = true): RemoteName {
  return {
    endpointId,
    name: "web.1",
    serviceName: "web",
    serviceId: "svc",
    virtualIp: parseIp("10.0.1.2"),
    address: parseIp("10.0.1.11"),
    serviceAliases: [],
    taskAliases: [],
    phase: isDraining ? "draining" : "active",
    ingressPorts: [],
    isWeft,
    sourceAffinity: false,
    masquerade: false,
    owner: undefined,
  };
}

const hourMs = 3_600_000;

/**
 * Nodes whose records reach each other at once. Each has applied what it knows as soon as `release` is called. The
 * others need a stopping task until `finish` is called.
 */
function cluster(...names: readonly string[]) {
  const received = new Hub<{ readonly node: string; readonly endpoints: readonly string[] }>();
  const gate = Promise.withResolvers<void>();
  const finished = Promise.withResolvers<void>();
  const nodes = names.map((own) => {
    const services = new ServiceTable();
    const peerTable = {
      others: () => names.filter((name) => name !== own),
      publishDrainAcks: (_: string, endpoints: readonly string[]) => received.emit({ node: own, endpoints }),
      watchDrainAcks: (_: string, listener: (node: string, endpoints: readonly string[]) => void) =>
        received.listen(({ node, endpoints }) => listener(node, endpoints)),
    } as unknown as PeerTable;
    const isOwn = () => own === names[0];
    const [inForce, diverted] = [() => gate.promise, () => finished.promise];
    const word = new DrainAcks({ services, peerTable, clock: systemClock, isOwn, inForce, diverted });
    word.join("n");
    return { services, word };
  });
  const report = (reported: RemoteName) => {
    for (const { services } of nodes) services.set("n", endpointId, reported);
  };
  const drained = (graceMs: number, maxMs = graceMs) =>
    nodes[0]?.word.acks([{ id: endpointId, networkId: "n" }], { graceMs, maxMs }, signal);
  const release = () => {
    gate.resolve();
    finished.resolve();
  };
  const announce = (index: number) => nodes[index]?.word.announce("n");
  return { report, drained, release, announce, apply: () => gate.resolve(), finish: () => finished.resolve() };
}

test("a drain is over when every other node has said so, and not before", async () => {
  const { report, drained, release } = cluster("a", "b", "c");
  report(record(false));
  report(record(true));
  let isOver = false;
  const over = drained(60_000)?.then(() => (isOver = true));
  for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
  assert.equal(isOver, false);
  release();
  await over;
  await drained(60_000);
});

test("alone there is nobody to wait for; with a node that says nothing it takes the time that is given", async () => {
  await cluster("a").drained(60_000);
  const { report, drained, release } = cluster("a", "b");
  release();
  report(record(true, false));
  const start = performance.now();
  await drained(60);
  assert.ok(performance.now() - start > 50, "only nodes of ours listen for words");
});

test("a node that has announced itself is waited for while it still needs the task, others are not", async () => {
  const { report, drained, announce, apply, finish } = cluster("a", "b", "silent");
  announce(1);
  await new Promise(setImmediate);
  report(record(false));
  report(record(true));
  apply();
  let isOver = false;
  const over = drained(0, hourMs)?.then(() => (isOver = true));
  for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
  assert.equal(isOver, false);
  finish();
  await over;
});
