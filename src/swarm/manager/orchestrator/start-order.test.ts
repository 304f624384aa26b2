import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { ServiceSchema, type Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { type ServiceSpec, ServiceSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { AnnotationsSchema, TaskState, UpdateConfig_FailureAction } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { stateOf } from "../../shared/state/tasks.ts";
import { awaitedBy, cycleOf } from "./start-order.ts";
import { imageOf, ServiceWorld } from "./testing.ts";
import { serviceSpec, updateConfig, withImage, withReplicas } from "./testing-specs.ts";

const named = (name: string, after: string, stack = "") =>
  create(AnnotationsSchema, {
    name,
    labels: {
      ...(after === "" ? {} : { "weft.start-after": after }),
      ...(stack === "" ? {} : { "com.docker.stack.namespace": stack }),
    },
  });

/** Creates a service that starts after others. Services that the world creates itself have no labels. */
async function createAfter(world: ServiceWorld, name: string, after: string, change = (spec: ServiceSpec) => spec) {
  const spec = change({ ...serviceSpec(name, { replicas: 2 }), annotations: named(name, after) });
  await world.objects.write((draft) =>
    draft.put("service", create(ServiceSchema, { id: name, spec, specVersion: { index: 1n } })),
  );
  await world.settle();
  return name;
}

const errors = (world: ServiceWorld, id: string) => world.tasks(id).map((task) => task.status?.err ?? "");

test("a new task is prepared, says what it waits for, and starts when that runs", async () => {
  const world = await ServiceWorld.open({ nodes: 2 });
  const id = await createAfter(world, "web", "db, cache");
  assert.equal(world.show(id), "1:ready>ready 2:ready>ready");
  const text = "waiting for service db to be created and run, service cache to be created and run";
  assert.deepEqual(errors(world, id), [text, text]);
  world.fate = (task: Task) => (imageOf(task) === "slow" ? TaskState.STARTING : TaskState.RUNNING);
  const db = await world.createService("any", { image: "slow" });
  await world.objects.write((draft) => {
    const service = world.service(db);
    draft.put("service", {
      ...service,
      id: "db",
      spec: { ...(service.spec as ServiceSpec), annotations: named("db", "") },
    });
    const cache = serviceSpec("cache", {});
    draft.put("service", create(ServiceSchema, { id: "cache", spec: cache, specVersion: { index: 1n } }));
  });
  await world.run(1000);
  assert.equal(errors(world, id)[0], "waiting for service db to run");
  assert.equal(world.running(id).length, 0);
  world.fate = () => TaskState.RUNNING;
  await world.run(1000);
  assert.equal(world.running(id).length, 2);
  assert.deepEqual(errors(world, id), ["", ""]);
});

test("restarts wait for nobody; scaling up and updates do", async () => {
  const world = await ServiceWorld.open({ nodes: 2 });
  const db = await createAfter(world, "db", "");
  const id = await createAfter(world, "web", "db");
  await world.run(1000);
  assert.equal(world.running(id).length, 2);
  await world.updateService(db, withReplicas(0));
  await world.run(1000);
  await world.setTask(world.running(id)[0] as Task, TaskState.FAILED);
  await world.run(10_000);
  assert.equal(world.running(id).length, 2, "restarted");
  await world.updateService(id, withReplicas(3));
  await world.run(1000);
  assert.equal(world.running(id).length, 2);
  await world.updateService(id, withImage("v2"));
  await world.run(10_000);
  assert.equal(world.running(id).filter((task) => imageOf(task) === "v2").length, 0);
  assert.ok(
    world
      .tasks(id)
      .some((task) => stateOf(task) === TaskState.READY && task.status?.err === "waiting for service db to run"),
  );
  await world.updateService(db, withReplicas(1));
  await world.run(60_000);
  assert.equal(world.running(id).filter((task) => imageOf(task) === "v2").length, 3);
});

test("a rollback is not held back", async () => {
  const world = await ServiceWorld.open({ nodes: 2 });
  const db = await createAfter(world, "db", "");
  const update = updateConfig({ failureAction: UpdateConfig_FailureAction.ROLLBACK });
  const id = await createAfter(world, "web", "db", (spec) => ({ ...spec, update }));
  await world.run(1000);
  const fated = (state: TaskState) => (task: Task) => (imageOf(task) === "v2" ? state : TaskState.RUNNING);
  world.fate = fated(TaskState.STARTING);
  await world.updateService(id, withImage("v2"));
  await world.settle();
  await world.updateService(db, withReplicas(0));
  await world.settle();
  assert.equal(world.running(db).length, 0);
  world.fate = fated(TaskState.FAILED);
  await world.run(60_000);
  assert.deepEqual(world.running(id).map(imageOf), ["v1", "v1"]);
});

test("a manager that starts again still knows who waits", async () => {
  const world = await ServiceWorld.open({ nodes: 2 });
  const id = await createAfter(world, "web", "db");
  await world.restartManager();
  await world.run(1000);
  assert.equal(world.running(id).length, 0);
  await createAfter(world, "db", "");
  await world.run(1000);
  assert.equal(world.running(id).length, 2);
});

test("services that would wait for each other are found, by the stack's names too", () => {
  const spec = (name: string, after: string, stack = "") =>
    create(ServiceSpecSchema, { annotations: named(name, after, stack) });
  const services = [spec("a", "b"), spec("b", "c,gone"), spec("s_x", "y", "s")].map((one) =>
    create(ServiceSchema, { spec: one }),
  );
  const specOf = (name: string) => services.find((one) => one.spec?.annotations?.name === name)?.spec;
  assert.deepEqual(cycleOf(spec("c", "a"), specOf), ["c", "a", "b", "c"]);
  assert.deepEqual(cycleOf(spec("d", "d"), specOf), ["d", "d"]);
  assert.deepEqual(cycleOf(spec("s_y", "x", "s"), specOf), ["s_y", "s_x", "s_y"]);
  assert.equal(cycleOf(spec("d", "a,b,c"), specOf), undefined);
  assert.deepEqual(
    awaitedBy(spec("d", " a,, a ")).map(({ term }) => term),
    ["a"],
  );
});
