import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability, NodeSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  NodeDescriptionSchema,
  NodeStatus_State,
  PlacementSchema,
  TaskState,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { imageOf, newNode, ServiceWorld } from "./testing.ts";
import { withImage } from "./testing-specs.ts";

const places = (tasks: readonly Task[]) => tasks.map(({ nodeId }) => nodeId).sort();

test("a global service has a task on each node, also on those that come later", async () => {
  const world = await ServiceWorld.open({ nodes: 2 });
  const id = await world.createService("agent", { mode: "global" });
  await world.settle();
  assert.deepEqual(places(world.running(id)), ["n1", "n2"]);
  assert.ok(world.tasks(id).every(({ slot }) => slot === 0n));
  await world.objects.write((draft) => draft.put("node", newNode("n3")));
  await world.rest();
  await world.settle();
  assert.deepEqual(places(world.running(id)), ["n1", "n2", "n3"]);
});

test("down, drained and paused nodes, and those that come back", async () => {
  const world = await ServiceWorld.open({ nodes: 3 });
  const id = await world.createService("agent", { mode: "global" });
  await world.settle();
  await world.setState("n1", NodeStatus_State.DOWN);
  await world.setAvailability("n2", NodeSpec_Availability.DRAIN);
  await world.setAvailability("n3", NodeSpec_Availability.PAUSE);
  await world.settle();
  assert.deepEqual(places(world.running(id)), ["n3"]);
  await world.updateService(id, withImage("v2"));
  await world.run(10_000);
  assert.deepEqual(world.running(id).map(imageOf), ["v1"], "a paused node is not updated");
  await world.setState("n1", NodeStatus_State.READY);
  await world.setAvailability("n2", NodeSpec_Availability.ACTIVE);
  await world.settle();
  assert.deepEqual(places(world.running(id)), ["n1", "n2", "n3"]);
  await world.setAvailability("n3", NodeSpec_Availability.ACTIVE);
  await world.run(10_000);
  assert.deepEqual(world.running(id).map(imageOf), ["v2", "v2", "v2"]);
});

test("constraints follow the nodes' labels, and a node that is removed takes its task along", async () => {
  const world = await ServiceWorld.open({ nodes: 3 });
  const placement = create(PlacementSchema, { constraints: ["node.labels.tier==front"] });
  const id = await world.createService("agent", { mode: "global", task: { placement } });
  const label = (node: string, labels: { [key: string]: string }) =>
    world.changeNode(node, (found) => ({
      ...found,
      spec: create(NodeSpecSchema, { annotations: { labels } }),
    }));
  await world.settle();
  assert.deepEqual(places(world.running(id)), []);
  await label("n1", { tier: "front" });
  await label("n2", { tier: "front" });
  await world.settle();
  assert.deepEqual(places(world.running(id)), ["n1", "n2"]);
  await label("n1", {});
  await world.settle();
  assert.deepEqual(places(world.running(id)), ["n2"]);
  await world.changeNode("n2", () => undefined);
  await world.settle();
  assert.equal(world.tasks(id).filter(({ nodeId }) => nodeId === "n2").length, 0);
});

test("a global task that fails is followed on its node", async () => {
  const world = await ServiceWorld.open({ nodes: 2 });
  const id = await world.createService("agent", { mode: "global" });
  await world.settle();
  await world.setTask(world.running(id)[0] as Task, TaskState.FAILED);
  await world.run(4999);
  assert.equal(world.running(id).length, 1);
  await world.run(1);
  assert.deepEqual(places(world.running(id)), ["n1", "n2"]);
});

test("a global service is updated node by node", async () => {
  const world = await ServiceWorld.open({ nodes: 4 });
  const id = await world.createService("agent", { mode: "global" });
  await world.settle();
  const min: number[] = [];
  world.watch = () => min.push(world.running(id).length);
  await world.updateService(id, withImage("v2"));
  await world.run(6000);
  assert.deepEqual(world.running(id).map(imageOf), ["v2", "v2", "v2", "v2"]);
  assert.equal(Math.min(...min), 3);
});

test("a node of another platform gets no task, of a service or of a job", async () => {
  const world = await ServiceWorld.open({ nodes: 3 });
  const report = (node: string, architecture: string) =>
    world.changeNode(node, (found) => ({
      ...found,
      description: create(NodeDescriptionSchema, { platform: { os: "linux", architecture } }),
    }));
  await report("n1", "x86_64");
  await report("n2", "aarch64");
  const placement = create(PlacementSchema, { platforms: [{ os: "linux", architecture: "amd64" }] });
  const service = await world.createService("agent", { mode: "global", task: { placement } });
  const job = await world.createService("once", { mode: "globalJob", task: { placement } });
  await world.settle();
  assert.deepEqual([places(world.tasks(service)), places(world.tasks(job))], [["n1"], ["n1"]]);
  await report("n3", "x86_64");
  await world.settle();
  assert.deepEqual(places(world.tasks(service)), ["n1", "n3"]);
});

test("a change of platform never stops all tasks", async () => {
  const placementFor = (architecture: string) =>
    create(PlacementSchema, { platforms: [{ os: "linux", architecture }] });
  for (const [third, placesAfter] of [
    ["aarch64", "n3"],
    ["x86_64", "n1,n2,n3"],
  ] as const) {
    const world = await ServiceWorld.open({ nodes: 3 });
    for (const [node, architecture] of Object.entries({ n1: "x86_64", n2: "x86_64", n3: third })) {
      const description = create(NodeDescriptionSchema, { platform: { os: "linux", architecture } });
      await world.changeNode(node, (found) => ({ ...found, description }));
    }
    const id = await world.createService("agent", { mode: "global", task: { placement: placementFor("amd64") } });
    await world.settle();

    const counts: number[] = [];
    world.watch = () => void counts.push(world.running(id).length);
    await world.updateService(id, (spec) => {
      const changed = withImage("v2")(spec);
      return { ...changed, task: { ...(changed.task ?? assert.fail()), placement: placementFor("arm64") } };
    });
    await world.settle();

    assert.ok(Math.min(...counts) > 0, third);
    assert.equal(places(world.running(id)).join(), placesAfter);
  }
});
