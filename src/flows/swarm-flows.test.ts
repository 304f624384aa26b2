import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { silentLog } from "../base/log.ts";
import { noMeter } from "../base/meter.ts";
import { systemRandom } from "../base/random.ts";
import type { FlowEvent } from "../network/mod.ts";
import type { SwarmInfo } from "../swarm/mod.ts";
import { NodeSchema } from "../wire/gen/swarm_objects_pb.ts";
import { HostFlows } from "./host-flows.ts";
import type { FlowsReport } from "./model.ts";
import { SwarmFlows } from "./swarm-flows.ts";
import { everything, manualClock } from "./testing.ts";

function call(from: string): FlowEvent {
  const ends = { from: { kind: "service", name: from }, to: { kind: "service", name: "db" } } as const;
  return { kind: "connection", ...ends, protocol: "tcp", port: 80, side: "to", verdict: "allowed", connections: 1 };
}

/** A manager and a worker. Their history is never written, because the tests end within its first minute. */
function setUp() {
  const clock = manualClock();
  const newHost = () =>
    new HostFlows({
      directory: "/nonexistent",
      clock,
      log: silentLog,
      random: systemRandom,
      meter: noMeter,
      current: async () => [],
    });
  const [manager, worker] = [newHost(), newHost()];
  const responders = new Map([
    ["worker", async (text: string) => (await worker.handleText(text, new AbortController().signal)) ?? ""],
  ]);
  const swarm = {
    info: () => ({ controlAvailable: true, nodeId: "manager" }) as SwarmInfo,
    nodes: async () => ["manager", ...responders.keys()].map((id) => create(NodeSchema, { id })),
    queryNode: (id: string, text: string) => responders.get(id)?.(text) ?? Promise.reject(new Error("no such node")),
  };
  const pass = async (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) {
      await turn();
      clock.advance(500);
    }
    await turn();
  };
  return { manager, worker, responders, pass, flows: new SwarmFlows({ host: manager, swarm, clock }) };
}

test("a query adds up all nodes, and names those that send no flows", async () => {
  const { manager, worker, responders, flows } = setUp();
  manager.record([call("web")]);
  worker.record([call("web")]);
  responders.set("garbled", async () => '{"flows":7}');
  responders.set("newer", async () => '{"flows":[{"from":{"kind":"future"}}]}');
  const report = await flows.query(everything, new AbortController().signal);
  assert.deepEqual(
    report.flows.map(({ connections }) => connections),
    [2],
  );
  assert.deepEqual(report.missingNodes, [{ node: "garbled", reason: "its response is not a list of flows" }]);
});

test("a follower gets each new flow once, also across an outage of the node", async () => {
  const { manager, worker, responders, flows, pass } = setUp();
  worker.record([call("earlier")]);
  const reports: FlowsReport[] = [];
  const stop = new AbortController();
  const following = flows.follow(everything, async (report) => void reports.push(report), stop.signal);
  await pass(500);
  manager.record([call("a")]);
  worker.record([call("b")]);
  await pass(2000);

  const respond = responders.get("worker");
  assert.ok(respond);
  responders.set("worker", () => Promise.reject(new Error("not connected")));
  await pass(4000);
  worker.record([call("c")]);
  await pass(7000);
  responders.set("worker", respond);
  await pass(4000);
  stop.abort();
  await assert.rejects(following, { name: "AbortError" });

  assert.deepEqual(
    reports.flatMap((report) => report.flows.map(({ from }) => from.name)),
    ["a", "b", "c"],
  );
  assert.deepEqual(
    reports.flatMap((report) => report.missingNodes),
    [{ node: "worker", reason: "not connected" }],
  );
});

test("a reader that falls behind is notified that records were dropped", async () => {
  const { worker, pass } = setUp();
  const { signal } = new AbortController();
  const { next: cursor } = await worker.handle({ kind: "flows.follow", filter: everything }, signal);
  for (let second = 0; second < 18; second++) {
    worker.record([call("web")]);
    await pass(1000);
  }
  const { flows } = await worker.handle({ kind: "flows.follow", filter: everything, cursor }, signal);
  assert.deepEqual(
    flows.map(({ verdict, connections }) => [verdict, connections]),
    [
      ["allowed", 16],
      ["unknown", 0],
    ],
  );
});
