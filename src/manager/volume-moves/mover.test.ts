import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { EngineError } from "../../base/errors.ts";
import { NodeSpec_Availability } from "../../wire/gen/swarm_specs_pb.ts";
import {
  NodeDescriptionSchema,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
} from "../../wire/gen/swarm_types_pb.ts";
import { withReplicas } from "../orchestrator/testing-specs.ts";
import { openMoves } from "./testing.ts";

const { ACTIVE, DRAIN } = NodeSpec_Availability;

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
  const { world, deployOnN3, shown, report, diskOf, run } = await openMoves();
  const id = await deployOnN3({ label: "keep" });
  const [before] = world.running(id);
  await report("n1", ["data"]);
  const { description } = world.objects.get("node", "n2") ?? assert.fail();
  await world.changeNode("n2", (node) => ({ ...node, description: create(NodeDescriptionSchema, { hostname: "n2" }) }));
  await world.setAvailability("n3", DRAIN);
  assert.match(await shown(id), /^n3 cannot move volume "data": node n1 has another volume .*; node n2 runs dockerd/);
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
