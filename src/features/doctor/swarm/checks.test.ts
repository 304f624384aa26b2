import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { NodeSchema, ServiceSchema, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State, TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { SwarmInfo, VolumeStatus } from "../../../swarm/shared/mod.ts";
import type { RouteReport } from "../../http-routing/mod.ts";
import type { CauseCode } from "../causes.ts";
import type { SwarmCheck, SwarmResult, SwarmSources } from "./check.ts";
import { examineSwarm, swarmChecks } from "./checks.ts";
import { findRouteProblems, unusableCauses } from "./http-routes.ts";
import { findNodeProblems } from "./nodes.ts";
import { findVolumeProblems } from "./service-volumes.ts";
import { findServiceProblems } from "./workloads.ts";

const { READY, DOWN, UNKNOWN } = NodeStatus_State;

function node(state: NodeStatus_State, labels = {}): SwarmResult {
  const description = { hostname: "host2", engine: { labels } };
  return findNodeProblems(
    [create(NodeSchema, { id: "n2", description, status: { state, addr: "10.0.0.2" } })],
    new Date(),
  );
}

function volume(found: Partial<VolumeStatus>): SwarmResult {
  const names = { name: "data", service: "db", node: "host2", nodeId: "n2", taskNode: "host1", reason: "" };
  const copies = { otherCopies: [], leftoverCopies: [], supersededCopies: [] };
  return findVolumeProblems([{ ...names, ...copies, move: null, backup: null, state: "in use", ...found }]);
}

function route(found: Partial<RouteReport>): SwarmResult {
  const texts = { route: "a.example/", service: "a", certificate: "-", protection: "", leadsTo: "", fault: "dead" };
  return findRouteProblems([{ ...texts, url: "", checkedBy: 1, hasCertificateFault: false, faultCode: "", ...found }]);
}

/** A service with one replica. Its newest task comes first. */
function service(...states: readonly TaskState[]): SwarmResult {
  const spec = { annotations: { name: "web" }, mode: { case: "replicated", value: { replicas: 1n } } } as const;
  const tasks = states.map((state) =>
    create(TaskSchema, { serviceId: "s1", slot: 1n, desiredState: TaskState.RUNNING, status: { state } }),
  );
  return findServiceProblems({ nodes: [], services: [create(ServiceSchema, { id: "s1", spec })], tasks }, 0);
}

const crashes = [TaskState.FAILED, TaskState.FAILED, TaskState.FAILED];
const move = {
  volumes: [],
  from: "host2",
  to: null,
  phase: "failed",
  isDrain: true,
  error: "",
  oldCopies: [],
} as const;

const planted: readonly (readonly [code: CauseCode, result: SwarmResult, what: RegExp])[] = [
  ["WEFT413", node(DOWN), /host2 .* is down/],
  ["WEFT415", node(READY, { "weft.disk": "full" }), /host2 .* gets no new tasks/],
  ["WEFT610", service(...crashes), /web is not running/],
  ["WEFT611", service(TaskState.RUNNING, ...crashes), /web keeps failing/],
  ["WEFT611", service(TaskState.READY, ...crashes.map(() => TaskState.COMPLETE)), /web keeps exiting/],
  ["WEFT621", volume({ state: "waiting" }), /db waits .* on node host2/],
  ["WEFT622", volume({ move }), /still on the drained node host2/],
  ["WEFT629", volume({ supersededCopies: [{ node: "host3", name: "data.old-1" }] }), /old-1 on host3 is a superseded/],
  [
    "WEFT634",
    { seen: "", causes: unusableCauses({ secrets: ["shop-cert"], reason: "" }) },
    /secret shop-cert cannot be used/,
  ],
  ["WEFT632", route({ faultCode: "unreachable" }), /is not served/],
  ["WEFT633", route({ faultCode: "invalid-labels" }), /is not served/],
  ["WEFT633", route({ faultCode: "shadowed" }), /is not served/],
  ["WEFT634", route({ hasCertificateFault: true }), /cannot be ordered/],
];

for (const [code, { causes }, what] of planted) {
  test(`names ${code} alone: ${what.source}`, () => {
    assert.deepEqual(
      causes.map((found) => found.code),
      [code],
    );
    assert.match(causes[0]?.what ?? "", what);
  });
}

test("finds nothing in a healthy swarm", () => {
  for (const result of [node(READY), volume({ state: "pending" }), route({}), service(TaskState.RUNNING)]) {
    assert.deepEqual([...result.causes, ...(result.undecided ?? [])], []);
  }
});

test("a service that crashes has one problem, whether or not a task runs at the moment", () => {
  assert.equal(service(...crashes).causes[0]?.subject, service(TaskState.RUNNING, ...crashes).causes[0]?.subject);
});

test("a reboot that ends many tasks is no failure of their service", () => {
  const status = { state: TaskState.FAILED, message: "ended with its host" };
  const tasks = [1n, 2n, 3n].flatMap((slot) => [
    create(TaskSchema, {
      serviceId: "s1",
      slot,
      desiredState: TaskState.RUNNING,
      status: { state: TaskState.RUNNING },
    }),
    create(TaskSchema, { serviceId: "s1", slot, desiredState: TaskState.SHUTDOWN, status }),
  ]);
  assert.deepEqual(
    findServiceProblems({ nodes: [], services: [create(ServiceSchema, { id: "s1" })], tasks }, 0).causes,
    [],
  );
});

test("a problem is undecided while its facts are missing", () => {
  for (const [before, now] of [
    [node(DOWN), node(UNKNOWN)],
    [node(READY, { "weft.disk": "full" }), node(DOWN)],
    [route({ faultCode: "unreachable" }), route({ checkedBy: 0 })],
    [route({ faultCode: "unreachable" }), route({ faultCode: "no-task" })],
  ] as const) {
    assert.ok(now.undecided?.includes(before.causes[0]?.subject ?? ""));
  }
});

test("a check that fails is untested, as are all without a leader, and a worker makes none", async (t) => {
  const checks: readonly SwarmCheck[] = [
    { name: "bad", examine: () => Promise.reject(new Error("no records")) },
    { name: "good", examine: async () => ({ seen: "all", causes: [] }) },
  ];
  const results = async (info: Partial<SwarmInfo>) => {
    const sources = { swarm: { info: () => info }, clock: systemClock } as SwarmSources;
    return (await examineSwarm(checks, sources, t.signal)).map(({ result }) => result);
  };
  const noLeader = { untested: "the swarm has no leader" };
  assert.deepEqual(await results({ controlAvailable: true }), [
    { untested: "no records" },
    { seen: "all", causes: [] },
  ]);
  assert.deepEqual(await results({ controlAvailable: true, isLeaderless: true }), [noLeader, noLeader]);
  assert.deepEqual(await results({ controlAvailable: false }), []);
});

test("a manager that stops managing during the checks leaves no rejection unhandled", async (t) => {
  const refuse = () => {
    throw new Error("not a manager");
  };
  const managing = { info: () => ({ controlAvailable: true }), control: refuse };
  const swarm = new Proxy(managing, { get: (own, name) => Reflect.get(own, name) ?? (async () => refuse()) });
  const sources = { swarm, clock: systemClock } as unknown as SwarmSources;

  const outcomes = await examineSwarm(swarmChecks, sources, t.signal);
  // The test fails in this turn if a rejection has no handler.
  await setImmediate();
  assert.deepEqual(outcomes.find(({ name }) => name === "services")?.result, { untested: "not a manager" });
});

test("a task that waits for its volume names the restore command if the swarm has backups", () => {
  const remedy = (backup: VolumeStatus["backup"]) => volume({ state: "waiting", backup }).causes[0]?.remedy ?? "";
  const saved = { savedAt: "2027-01-05T03:00:00.000Z", overdueAt: null, error: "" };
  assert.match(remedy(saved), /: weft volume restore data; or go on/);
  for (const backup of [saved, { ...saved, savedAt: null }])
    assert.match(remedy(backup), /: weft volume use data NODE; .*: weft volume restore data/);
  assert.doesNotMatch(remedy(null), /weft volume restore/);
});
