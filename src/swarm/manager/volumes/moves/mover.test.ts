import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { EngineError } from "../../../../lib/base/errors.ts";
import { NodeSpec_Availability } from "../../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  NodeDescriptionSchema,
  NodeStatus_State,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
} from "../../../../lib/wire/gen/swarm_types_pb.ts";
import { isCurrent } from "../../../shared/volumes/status.ts";
import { servicesWithGap } from "../../dispatcher/replacement-gaps.ts";
import { withReplicas } from "../../orchestrator/testing-specs.ts";
import { usesResources } from "../../scheduler/nodes.ts";
import { drainStatusOf, removalProblemOf } from "./drain-status.ts";
import { abortMove } from "./phases.ts";
import { openMoves } from "./testing.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;

test("volumes of one task and services that share one move together, without a restart's delay or policy", async () => {
  const { world, deploy, deployOnN3, move, run, holders } = await openMoves();
  const ids = [
    await deployOnN3({ label: "keep", source: "data logs" }),
    await deploy({ name: "dump", source: "logs" }),
  ];
  const other = await deployOnN3({ name: "other", label: "keep", source: "own" });
  const restart = create(RestartPolicySchema, { condition: RestartPolicy_RestartCondition.NONE });
  await world.updateService(ids[0] ?? "", (spec) => ({ ...spec, task: spec.task && { ...spec.task, restart } }));
  await run(60_000);
  await move("n2");
  await run();
  const where = () => [...ids, other].map((id) => world.running(id)[0]?.nodeId);
  assert.deepEqual(where(), ["n2", "n2", "n3"]);
  await world.setAvailability("n2", DRAIN);
  await run();
  assert.deepEqual([...where(), holders("data"), holders("logs")], ["n1", "n1", "n3", "n1", "n1"]);
});

test("a task stays on its drained node with the reason, until a node can take its volume", async () => {
  const { world, deployOnN3, shown, diskOf, run } = await openMoves();
  const id = await deployOnN3({ label: "keep" });
  const [before] = world.running(id);
  await world.setAvailability("n1", PAUSE);
  const { description } = world.objects.get("node", "n2") ?? assert.fail();
  await world.changeNode("n2", (node) => ({ ...node, description: create(NodeDescriptionSchema, { hostname: "n2" }) }));
  await world.setAvailability("n3", DRAIN);
  assert.match(await shown(id), /^n3 cannot move volume "data": node n1 is paused; node n2 runs dockerd/);
  assert.equal(drainStatusOf(world.objects, "n3").state, "failed");
  diskOf("n2").isFull = true;
  await world.changeNode("n2", (node) => ({ ...node, description }));
  await run(600_000);
  assert.equal(await shown(id), 'n3 cannot move volume "data" to node n2: node n2: no space');
  assert.equal(world.running(id)[0]?.id, before?.id);
  diskOf("n2").isFull = false;
  await world.setAvailability("n3", DRAIN);
  await run();
  assert.equal(await shown(id), "n2");
});

test("a drain stops the service only once for a copy that fails its check", async () => {
  const { world, deployOnN3, shown, hooks, run } = await openMoves();
  const id = await deployOnN3({ label: "keep" });
  hooks.step = async (_node, method) => {
    if (method === "InstallVolume") throw new EngineError("conflict", "the copy differs");
  };
  await world.setAvailability("n3", DRAIN);
  await run(600_000);
  assert.match(await shown(id), /^n3 cannot move .*the copy differs/);
  assert.deepEqual([world.tasks(id).length, world.running(id).length], [2, 1]);
  await world.setAvailability("n3", ACTIVE);
  assert.equal(await shown(id), "n3");
});

test("a move waits for a task that is slow to stop, can be cancelled, and excludes other decisions", async () => {
  const { world, deployOnN3, move, run, rebind, lastMove, holders } = await openMoves();
  const id = await deployOnN3({ label: "keep" });
  world.clings = () => true;
  const moveId = await move("n1");
  await run(600_000);
  assert.equal(lastMove()?.phase, "stopped");
  assert.equal(await move("n1"), moveId);
  await assert.rejects(move("n2"), /it is moving to node n1/);
  await assert.rejects(rebind("n3"), /is being moved/);
  assert.equal(await move("n3"), "");
  await run(600_000);
  assert.deepEqual([lastMove()?.error, world.running(id)], ["it was cancelled", []]);
  world.clings = () => false;
  await run();
  assert.deepEqual([world.running(id)[0]?.nodeId, holders()], ["n3", "n3"]);
});

/** A project on n3, whose tasks end only when the test lets them. @param needs the services that each one needs. */
async function openProject(needs: Readonly<Record<string, string>>) {
  const moves = await openMoves();
  const { world, deployOnN3, run } = moves;
  const names = new Map<string, string>();
  for (const [name, needed] of Object.entries(needs)) {
    const labels = { "weft.volumes.group": "shop", "weft.unhealthy-without": needed, "weft.resolve": "always" };
    names.set(await deployOnN3({ name, label: "keep", source: name, labels }), name);
  }
  const nameOf = (serviceId: string) => names.get(serviceId) ?? "";
  const ended = new Set<string>();
  world.clings = ({ serviceId }) => !ended.has(nameOf(serviceId));

  return {
    ...moves,
    nameOf,
    running: () => [...names.keys()].map((id) => world.running(id)),
    stopping: () =>
      world.objects
        .tasksOf("node", "n3")
        .filter((task) => usesResources(task) && !isCurrent(task))
        .map(({ serviceId }) => nameOf(serviceId))
        .sort((a, b) => a.localeCompare(b)),
    end: async (...services: readonly string[]) => {
      for (const name of services) ended.add(name);
      await run(10_000);
    },
  };
}

for (const [title, needs, steps] of [
  [
    "a service stops after those that need it, and services that need each other stop together",
    { db: "cache", cache: "db", api: "db,outside", web: "api,web" },
    [["web"], ["api"], ["cache", "db"]],
  ],
  [
    "a database stops after services that need it and each other",
    { db: "outside", api: "db,worker", worker: "web", web: "api" },
    [["api", "web", "worker"], ["db"]],
  ],
] as const) {
  test(title, async () => {
    const { move, run, holders, stopping, end, running } = await openProject(needs);
    await move("n1", "db");
    await run(10_000);
    for (const expected of steps) {
      assert.deepEqual(stopping(), expected);
      await end(...expected);
    }
    await run(600_000);
    assert.deepEqual(Object.keys(needs).map(holders), ["n1", "n1", "n1", "n1"]);
    assert.deepEqual(
      running().map(([task]) => task?.nodeId),
      ["n1", "n1", "n1", "n1"],
    );
  });
}

const chain = { db: "outside", api: "db", web: "api" };

for (const isDrain of [false, true]) {
  test(`a new leader ends a ${isDrain ? "drain's" : "user's"} move between two stops, and loses no service`, async () => {
    const { world, move, run, holders, lastMove, stopping, end, running } = await openProject(chain);
    const database = running()[0]?.[0]?.id;
    await (isDrain ? world.setAvailability("n3", DRAIN) : move("n1", "db"));
    await run(10_000);
    await end("web");
    assert.deepEqual([lastMove()?.phase, stopping()], ["stopped", ["api"]]);

    await world.restartManager();
    await run();
    assert.deepEqual([lastMove()?.error, stopping()], ["the leader has changed or restarted", ["api"]]);
    assert.equal(running()[0]?.[0]?.id, database);

    await end("api", "db");
    await run(600_000);
    // A drain tries again.
    const node = isDrain ? holders("db") : "n3";
    assert.equal(node === "n3", !isDrain);
    assert.deepEqual(Object.keys(chain).map(holders), [node, node, node]);
    assert.deepEqual(
      running().map((tasks) => tasks.map(({ nodeId }) => nodeId)),
      [[node], [node], [node]],
    );
    assert.equal(running()[0]?.[0]?.id === database, !isDrain);
  });
}

test("each stop of a move gives the clients of the stopped services their whole time again", async () => {
  const { world, move, run, nameOf, end } = await openProject(chain);
  const held = new Set<string>();
  const write = world.watch;
  world.watch = (changes) => {
    write(changes);
    for (const { id } of changes.flatMap((change) => servicesWithGap(world.objects, change))) held.add(nameOf(id));
  };
  await move("n1", "db");
  await run(10_000);
  assert.deepEqual([...held], ["web"]);
  for (const [name, expected] of [
    ["web", ["api", "web"]],
    ["api", ["api", "db", "web"]],
    ["db", ["api", "db", "web"]],
  ] as const) {
    held.clear();
    await end(name);
    assert.deepEqual(held, new Set(expected));
  }
});

test("the volume of a service without tasks moves too, but not against its constraints", async () => {
  const { world, deploy, move, run, holders } = await openMoves();
  const ids = [await deploy({ label: "keep" }), await deploy({ name: "tied", source: "own", on: "n1" })];
  for (const id of ids) await world.updateService(id, withReplicas(0));
  await assert.rejects(move("n2", "own"), /node n2 cannot run service tied \(scheduling constraints not satisfied\)/);
  await assert.rejects(move("n2", "dada"), /no service has data in volume "dada"/);
  await world.setAvailability("n1", DRAIN);
  await run();
  assert.deepEqual([holders(), holders("own")], ["n2", "n1"]);
});

test("a move that has switched cannot be aborted", async () => {
  const { world, deployOnN3, move, run, hooks, lastMove, holders } = await openMoves();
  const id = await deployOnN3({ label: "keep" });
  const renaming = Promise.withResolvers<void>();
  hooks.step = async (_node, method) => (method === "SetVolumeAside" ? await renaming.promise : undefined);
  const moveId = await move("n1");
  await run();
  assert.deepEqual([lastMove()?.phase, holders()], ["moved", "n1,n3"]);
  await world.objects.write((draft) => abortMove(draft, moveId, { error: "too late" }));
  renaming.resolve();
  await run();
  assert.deepEqual(
    [lastMove()?.phase, lastMove()?.error, holders(), world.running(id)[0]?.nodeId],
    ["moved", "", "n1", "n1"],
  );
});

test("a task is not stopped if its image disappears from the target during the copy", async () => {
  const { world, deployOnN3, run, hooks } = await openMoves();
  const id = await deployOnN3({ label: "keep" });
  let isCopied = false;
  hooks.step = async (_node, method) => {
    isCopied ||= method === "ReceiveVolume";
    if (isCopied && method === "PrepareTask") throw new EngineError("not-found", "No such image");
  };
  await world.setAvailability("n3", DRAIN);
  await run(600_000);
  assert.deepEqual([world.tasks(id).length, world.running(id).length], [1, 1]);
  assert.match(JSON.stringify(drainStatusOf(world.objects, "n3")), /"failed".*No such image/);
});

test("a service does not leave the files in a host path behind, but an empty one", async () => {
  const { world, deployOnN3, move, run, diskOf, holders, lastMove } = await openMoves();
  const id = await deployOnN3({ label: "keep", source: "data /empty /files-{{.Task.Slot}}" });
  diskOf("n3").filledPaths.add("/files-1");
  await move("n1");
  await run();
  assert.match(lastMove()?.error ?? "", /^service db has files in \/files-1, and the new node has none/);
  assert.deepEqual([world.tasks(id).length, world.running(id).length], [1, 1]);
  await world.updateService(id, withReplicas(0));
  await world.setAvailability("n3", DRAIN);
  await run(600_000);
  assert.equal(holders(), "n3");
  diskOf("n2").filledPaths.add("/files-1");
  await world.setAvailability("n3", DRAIN);
  await run(600_000);
  assert.equal(holders(), "n2");
});

test("a service stays with a host path that it fills when it stops", async () => {
  const { world, deployOnN3, move, run, diskOf, hooks, lastMove } = await openMoves();
  const id = await deployOnN3({ label: "keep", source: "data /dumps" });
  hooks.step = async () => {
    if (lastMove()?.phase === "stopped") diskOf("n3").filledPaths.add("/dumps");
  };
  await move("n1");
  await run();
  assert.equal(world.running(id)[0]?.nodeId, "n3");
});

test("a drain is not over at any step of a move, although no task runs at some", async () => {
  const { world, deployOnN3, run, hooks } = await openMoves();
  const id = await deployOnN3({ label: "keep" });
  const seen = new Set<string>();
  const note = () =>
    `${drainStatusOf(world.objects, "n3").state} ${removalProblemOf(world.objects, "n3") ? "needed" : "removable"}`;
  hooks.step = async (_node, method) => {
    if (method !== "SetVolumeAside" && method !== "EndMove") seen.add(`${world.running(id).length} ${note()}`);
  };
  await world.setAvailability("n3", DRAIN);
  await run();
  assert.deepEqual([...seen, note()], ["1 draining needed", "0 draining needed", "drained removable"]);
});

test("the target keeps its partial copy unless the source confirms its own", async () => {
  for (const [fault, copies] of [
    ["restarts", 0],
    ["is silent", 1],
    ["is down", 1],
  ] as const) {
    const { world, deployOnN3, move, run, hooks, diskOf, lastMove } = await openMoves();
    await deployOnN3({ label: "keep" });
    let isAway = false;
    hooks.step = async (node) => {
      isAway ||= lastMove()?.phase === "stopped";
      if (isAway && node === "n3") throw new EngineError("unavailable", "not connected");
    };
    await move("n1");
    await run(5000);
    if (fault === "restarts") isAway = false;
    if (fault === "is down") await world.setState("n3", NodeStatus_State.DOWN);
    await run(120_000);
    assert.deepEqual(
      [lastMove()?.phase, diskOf("n1").partial.length, diskOf("n1").staged.size],
      ["failed", copies, 0],
      fault,
    );
  }
});
