import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { NodeSpec_Availability, type ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  NodeDescriptionSchema,
  NodeStatus_State,
  PlacementSchema,
  TaskState,
  UpdateConfig_UpdateOrder,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { stateOf } from "../../shared/state/tasks.ts";
import { maxReportedVolumes } from "../../shared/volumes/locations.ts";
import { volumeStatusesOf } from "../../shared/volumes/status.ts";
import { imageOf } from "./testing.ts";
import { withImage, withReplicas } from "./testing-specs.ts";
import { nodes, openSwarm, withLabel } from "./testing-volumes.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
const { READY, DOWN, UNKNOWN } = NodeStatus_State;
const { START_FIRST, STOP_FIRST } = UpdateConfig_UpdateOrder;

test("a task returns to its volume after crashes, an update, a new leader and the service's removal", async () => {
  const { world, deploy, deployOnN3, shown } = await openSwarm();
  const id = await deployOnN3();
  for (let crash = 0; crash < 3; crash++) {
    for (const task of world.running(id)) await world.setTask(task, TaskState.FAILED);
    await world.run(20_000);
  }
  assert.equal(await shown(id), "n3");
  await world.setState("n3", UNKNOWN);
  await world.updateService(id, withImage("v2"));
  assert.equal(await shown(id), 'waiting for volume "data" on node n3, which is not connected');
  await world.setState("n3", READY);
  assert.equal(await shown(id), "n3");
  await world.removeService(id);
  await world.settle();
  await world.restartManager();
  assert.equal(await shown(await deploy()), "n3");
});

test("a reservation of the previous task does not drive the next one away, in either order", async () => {
  for (const order of [STOP_FIRST, START_FIRST]) {
    const { world, deployOnN3, shown } = await openSwarm();
    const id = await deployOnN3({ memoryBytes: 600n, order });
    await world.updateService(id, withImage("v2"));
    assert.equal(await shown(id), "n3");
    assert.deepEqual(world.running(id).map(imageOf), ["v2"]);
  }
});

test("a task waits for its volume's node and says how to go on, until the data is given up or called a cache", async () => {
  const { world, deployOnN3, shown, rebind, report } = await openSwarm();
  const id = await deployOnN3();
  for (const node of ["n1", "n3"]) await report(node, ["data"]);
  await world.setState("n3", DOWN);
  assert.match(await shown(id), /^waiting for volume "data" on node n3, which is down; .* start-empty data$/);
  await world.changeNode("n3", () => undefined);
  assert.match(await shown(id), /^waiting for volume "data" on node n3, which is removed; .* start-empty data$/);
  await rebind("");
  assert.equal(await shown(id), "n2");
  await world.setAvailability("n2", DRAIN);
  await world.updateService(id, withLabel("ignore"));
  assert.equal(await shown(id), "n1");
  // The cache that is in use becomes the data.
  const [task] = world.running(id);
  await world.updateService(id, withLabel(undefined));
  assert.deepEqual([await shown(id), world.running(id)[0]?.id], ["n1", task?.id]);
  assert.equal(volumeStatusesOf(world.objects)[0]?.node, "n1");
});

test("a constraint that excludes the data's node makes the task wait, until a rollback", async () => {
  const { world, deployOnN3, shown } = await openSwarm();
  const id = await deployOnN3();
  const placed = (constraints: string[]) => (spec: ServiceSpec) => ({
    ...spec,
    task: spec.task && { ...spec.task, placement: create(PlacementSchema, { constraints }) },
  });
  await world.updateService(id, placed(["node.id==n1"]));
  assert.match(await shown(id), /^waiting for volume "data" on node n3 .* weft volume move data NODE$/);
  await world.updateService(id, placed([]));
  assert.equal(await shown(id), "n3");
});

test("of several replicas, one stays with the data through updates, and is the last to remain", async () => {
  const { world, deployOnN3, shown } = await openSwarm();
  const id = await deployOnN3();
  await world.updateService(id, withReplicas(2));
  assert.equal(await shown(id), "n3,n1");
  await world.updateService(id, withImage("v2"));
  assert.match(await shown(id), /n3/);
  await world.updateService(id, withReplicas(1));
  assert.equal(await shown(id), "n3");
});

test("a volume is in use while a task mounts it on its node, also if the service no longer keeps it", async () => {
  for (const change of [withReplicas(2), withReplicas(3), withLabel("ignore")]) {
    const { world, deployOnN3 } = await openSwarm();
    const id = await deployOnN3();
    await world.updateService(id, change);
    assert.partialDeepStrictEqual(volumeStatusesOf(world.objects), [{ node: "n3", taskNode: "n3", state: "in use" }]);
    await world.updateService(id, withReplicas(0));
    assert.partialDeepStrictEqual(volumeStatusesOf(world.objects), [{ node: "n3", state: "unused" }]);
  }
});

test("if the replicas have all left the data's node, the last one waits for a choice", async () => {
  for (const choice of ["n1", "n3"]) {
    const { world, deployOnN3, shown, rebind, report } = await openSwarm();
    const id = await deployOnN3();
    await world.updateService(id, withReplicas(2));
    await world.setState("n3", DOWN);
    assert.equal(await shown(id), "n2,n1");
    await world.setState("n3", READY);
    for (const node of nodes) await report(node, ["data"]);
    await world.updateService(id, withReplicas(1));
    assert.match(await shown(id), /^volume "data" is on several nodes \(n3, n1, n2\); choose one/);
    assert.equal(volumeStatusesOf(world.objects)[0]?.state, "waiting");
    await rebind(choice);
    assert.equal(await shown(id), choice);
  }
});

test("a reader follows the service that keeps its volume, and waits with it", async () => {
  const { world, deploy, deployOnN3, shown, rebind, report } = await openSwarm();
  const ids = [await deployOnN3(), await deploy({ name: "web", source: "data:ro", order: START_FIRST })];
  await world.updateService(ids[1] ?? "", withImage("v2"));
  assert.deepEqual(await Array.fromAsync(ids, shown), ["n3", "n3"]);
  await world.setState("n3", DOWN);
  for (const id of ids) assert.match(await shown(id), /^waiting for volume "data" on node n3/);
  await report("n2", ["data"]);
  await rebind("n2", "db");
  assert.deepEqual(await Array.fromAsync(ids, shown), ["n2", "n2"]);
});

test("a volume that is only read attracts its task, but does not hold it", async () => {
  const { world, deploy, shown, report } = await openSwarm();
  for (const node of ["n2", "n3"]) await report(node, ["data"]);
  const id = await deploy({ source: "data:ro" });
  assert.equal(await shown(id), "n2");
  await world.setState("n2", DOWN);
  assert.match(await shown(id), /^n\d$/);
});

test("with start-first and no label, both tasks run on the data's node", async () => {
  const { world, deployOnN3, shown } = await openSwarm();
  const id = await deployOnN3({ order: START_FIRST });
  const seen = new Set<string>();
  world.watch = () =>
    seen.add(
      world
        .running(id)
        .map(({ nodeId }) => nodeId)
        .join(),
    );
  await world.updateService(id, withImage("v2"));
  await shown(id);
  assert.deepEqual([...seen], ["n3", "n3,n3"]);
  assert.equal(world.running(id)[0]?.weftVolumes[0]?.isShared, true);
});

test("a task waits for a kept volume that was removed", async () => {
  const { world, deployOnN3, shown, report, reportRemoval } = await openSwarm();
  const id = await deployOnN3({ label: "keep" });
  await report("n3", ["data"]);
  await world.setAvailability("n3", PAUSE);
  await world.updateService(id, withImage("v2"));
  await reportRemoval("n3");
  assert.match(await shown(id), /^volume "data" on node n3 is missing/);
});

test("a removed volume is forgotten with its service", async () => {
  const { world, deployOnN3, report, reportRemoval } = await openSwarm();
  const id = await deployOnN3();
  await report("n3", ["data"]);
  await world.updateService(id, withReplicas(0));
  await reportRemoval("n3");
  await world.removeService(id);
  assert.deepEqual(world.objects.list("volume"), []);
});

test("a node that cannot start the first task does not hold the service", async () => {
  for (const label of [undefined, "keep"]) {
    const { world, deploy, shown } = await openSwarm();
    world.prepares = ({ nodeId }) => nodeId === "n3";
    assert.equal(await shown(await deploy({ label })), "n3");
  }
});

test("a volume that was filled before is not left when the first task fails there", async () => {
  for (const label of [undefined, "keep"]) {
    const { world, deploy, shown, report } = await openSwarm();
    await report("n3", ["data"]);
    world.prepares = ({ nodeId }) => nodeId !== "n3";
    const id = await deploy({ label });
    assert.equal(await shown(id), "");
    world.prepares = () => true;
    assert.equal(await shown(id), "n3");
  }
});

test("replicas with one name spread; those with a name each stay, and are not rebalanced", async () => {
  const { world, deploy, deployOnN3, shown, report } = await openSwarm();
  await report("n3", ["data"]);
  assert.equal(await shown(await deploy({ name: "web", replicas: 3 })), "n1,n2,n3");
  const id = await deployOnN3({ source: "data-{{.Task.Slot}}", replicas: 3 });
  await world.updateService(id, withImage("v2"));
  assert.equal(await shown(id), "n3,n3,n3");
  assert.deepEqual(world.orchestrator.rebalance([id], false).moves, []);
  await world.updateService(id, withLabel("ignore"));
  assert.equal(world.orchestrator.rebalance([id], false).moves.length, 2);
});

test("services that share a volume stay together, unless a constraint gives one its own", async () => {
  const { deploy, deployOnN3, shown, rebind, report } = await openSwarm();
  const ids = [await deployOnN3(), await deploy({ name: "dump" })];
  for (const id of ids) assert.equal(await shown(id), "n3");
  await report("n3", ["data"]);
  assert.equal(await shown(await deploy({ name: "other", on: "n2" })), "n2");
  await report("n1", ["data"]);
  await assert.rejects(rebind("n1"), /name one with --service/);
  await rebind("n1", "db");
});

test("a leader without records trusts the running tasks, also of two services with one volume name", async () => {
  const { world, deploy, deployOnN3, shown, report } = await openSwarm();
  const ids = [await deployOnN3({ label: "ignore" }), await deploy({ name: "other", label: "ignore" })];
  for (const id of ids) await world.updateService(id, withLabel(undefined));
  await world.objects.write((draft) => draft.delete("volume", "data"));
  await world.restartManager();
  for (const node of nodes) await report(node, ["data"]);
  for (const id of ids) await world.updateService(id, withImage("v2"));
  assert.deepEqual(await Array.fromAsync(ids, shown), ["n3", "n1"]);
});

test("of several unknown copies the user chooses the one to keep", async () => {
  const { deploy, shown, report, rebind } = await openSwarm();
  for (const node of ["n2", "n3"]) await report(node, ["data"]);
  const id = await deploy();
  assert.match(await shown(id), /^volume "data" is on several nodes \(n2, n3\)/);
  await rebind("n3");
  assert.equal(await shown(id), "n3");
});

test("a dockerd worker that has rejoined gets its task back by the advice", async () => {
  const { world, deployOnN3, shown, rebind } = await openSwarm();
  const description = create(NodeDescriptionSchema, { hostname: "worker" });
  await world.changeNode("n3", (node) => ({ ...node, description }));
  const id = await deployOnN3();
  await world.setState("n3", DOWN);
  await world.changeNode("n2", (node) => ({ ...node, description }));
  assert.match(await shown(id), /has rejoined the swarm, run: weft volume use data n2$/);
  await rebind("n2");
  assert.equal(await shown(id), "n2");
});

test("an external volume that nodes mount from a server ties no task", async () => {
  const { world, deployOnN3, shown, report } = await openSwarm();
  for (const node of nodes) await report(node, ["data"], { isMounted: true });
  const id = await deployOnN3();
  await world.setAvailability("n3", DRAIN);
  assert.equal(await shown(id), "n1");
});

test("reports with invalid names or too many store nothing", async () => {
  const { world, report } = await openSwarm();
  await report("n1", ["a/b", "", "x".repeat(256)]);
  const names = Array.from({ length: maxReportedVolumes + 1 }, (_, index) => `volume${index}`);
  await assert.rejects(report("n1", names), /at most 10000 volumes/);
  assert.deepEqual(world.objects.list("volume"), []);
});

test("whatever happens, each kept volume is used on one node only, and by one task at a time", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const { world, deploy } = await openSwarm(seed);
    const { random } = world;
    const nodeOfSlot = new Map<bigint, string>();
    const violations = new Set<string>();
    world.watch = () => {
      const running = world.objects.list("task").filter((task) => stateOf(task) === TaskState.RUNNING);
      if (new Set(running.map(({ slot }) => slot)).size < running.length) violations.add("two writers");
      for (const { slot, nodeId } of running) {
        if ((nodeOfSlot.get(slot) ?? nodeId) !== nodeId) violations.add(`slot ${slot} moved`);
        nodeOfSlot.set(slot, nodeId);
      }
    };
    const wanted = { label: "keep", source: "data-{{.Task.Slot}}", replicas: 3, order: START_FIRST };
    let id = await deploy(wanted);
    const anyNode = () => `n${1 + random.below(3)}`;
    const events = [
      () => world.setAvailability(anyNode(), random.below(2) === 0 ? DRAIN : ACTIVE),
      () => world.setState(anyNode(), random.below(2) === 0 ? DOWN : READY),
      () => world.updateService(id, withImage(`v${random.below(100)}`)),
      () => world.updateService(id, withReplicas(random.below(5))),
      () => Promise.all(world.running(id).map((task) => world.setTask(task, TaskState.FAILED))),
      () => world.restartManager(),
      async () => world.orchestrator.rebalance([id], false),
      async () => {
        await world.removeService(id);
        id = await deploy(wanted);
      },
    ];
    for (let step = 0; step < 40; step++) {
      const isSlowToStop = random.below(3) === 0;
      world.clings = () => isSlowToStop;
      await events[random.below(events.length)]?.();
      await (random.below(2) === 0 ? world.step() : world.run(90_000));
    }
    world.clings = () => false;
    for (const node of nodes) await Promise.all([world.setState(node, READY), world.setAvailability(node, ACTIVE)]);
    await world.updateService(id, withReplicas(3));
    await world.run(600_000);
    assert.deepEqual([[...violations], world.running(id).length], [[], 3], `seed ${seed}`);
  }
});

test("a task with a kept volume ends before its successor starts, whatever the order and however slowly", async () => {
  for (const order of [STOP_FIRST, START_FIRST]) {
    const { world, deployOnN3, shown } = await openSwarm();
    const id = await deployOnN3({ label: "keep", order });
    world.clings = () => true;
    await world.updateService(id, withImage("v2"));
    assert.match(await shown(id), /waiting/);
    assert.ok(!world.running(id).map(imageOf).includes("v2"));
    world.clings = () => false;
    assert.equal(await shown(id), "n3");
    assert.deepEqual(world.running(id).map(imageOf), ["v2"]);
  }
});
