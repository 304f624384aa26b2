// An update whose new tasks listen nowhere has failed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  TaskState,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  UpdateStatus_UpdateState,
  WeftListeningSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { imageOf, ServiceWorld } from "./testing.ts";
import { updateConfig, withImage } from "./testing-specs.ts";

const { START_FIRST, STOP_FIRST } = UpdateConfig_UpdateOrder;
const never = Number.POSITIVE_INFINITY;
const declined = { "weft.ready-port": "off" };
const pausedUpdate = { broken: ["first try"], triedFor: 200 };

interface Setting {
  readonly replicas: number;
  readonly update: Parameters<typeof updateConfig>[0];
  readonly labels?: Readonly<Record<string, string>>;
  readonly oldPorts?: readonly number[];
  /** The seconds after which a new task listens. */
  readonly listensAt: number;
  /** The same for a task of the old version that a rollback starts. */
  readonly returnsAt?: number;
  /** The versions of earlier updates, whose tasks never listen. */
  readonly broken?: readonly string[];
  /** The seconds from each of those updates to the next. */
  readonly triedFor?: number;
}

/** Updates a service to v2 on nodes that report ports. @returns its state and its listening tasks ten minutes later. */
async function update(setting: Setting) {
  const {
    replicas,
    update,
    labels = {},
    oldPorts = [80],
    listensAt,
    returnsAt = 0,
    broken = [],
    triedFor = 0,
  } = setting;
  const world = await ServiceWorld.open({ nodes: 2 });
  const id = await world.createService("web", { replicas, update: updateConfig(update) });
  const originals = new Set(world.tasks(id).map((task) => task.id));
  const startsMs = new Map<string, number>();
  const portsOf = (task: Task) => {
    if (broken.includes(imageOf(task))) return [];
    const age = (world.clock.now() - (startsMs.get(task.id) ?? never)) / 1000;
    if (imageOf(task) === "v2") return age >= listensAt ? [80] : [];
    return originals.has(task.id) || age >= returnsAt ? oldPorts : [];
  };
  world.fate = (task) => {
    if (!startsMs.has(task.id)) startsMs.set(task.id, world.clock.now());
    const awaited = Math.max(task.weftAwaitedPorts.length, task.weftMustListen ? 1 : 0);
    return awaited > portsOf(task).length ? TaskState.STARTING : TaskState.RUNNING;
  };
  const pass = async (seconds: number) => {
    for (let left = seconds; left > 0; left -= 2) {
      await world.objects.write((draft) => {
        for (const task of world.tasks(id).filter((one) => startsMs.has(one.id))) {
          const weftListening = create(WeftListeningSchema, { ports: [...portsOf(task)] });
          if (task.status !== undefined) draft.put("task", { ...task, status: { ...task.status, weftListening } });
        }
      });
      await world.run(2000);
    }
  };

  await pass(10);
  for (const version of broken) {
    await world.updateService(id, withImage(version));
    await pass(triedFor);
  }
  const labelled = (spec: ServiceSpec) => ({
    ...spec,
    annotations: spec.annotations && { ...spec.annotations, labels },
  });
  await world.updateService(id, (spec) => labelled(withImage("v2")(spec)));
  await pass(600);

  const { state = 0, message = "" } = world.service(id).updateStatus ?? {};
  const listening = world.running(id).filter((task) => portsOf(task).length > 0);
  const versions = listening.map((task) => (imageOf(task) === "v2" ? "new" : "old")).sort();
  const [name] = Object.entries(UpdateStatus_UpdateState).find(([, value]) => value === state) ?? [];
  return { outcome: [name, ...versions].join(" "), message };
}

test("it pauses, and no further task is replaced", async () => {
  for (const [order, replicas, expected] of [
    [START_FIRST, 1, "PAUSED old"],
    [START_FIRST, 3, "PAUSED old old old"],
    [STOP_FIRST, 1, "PAUSED"],
    [STOP_FIRST, 3, "PAUSED old old"],
  ] as const) {
    const { outcome, message } = await update({ replicas, update: { order }, listensAt: never });
    assert.equal(outcome, expected);
    assert.match(
      message,
      /^update paused due to failure .* listens nowhere, or only on 127.0.0.1.*weft.ready-port=off/,
    );
  }
});

test("it also pauses after earlier updates that listened nowhere", async () => {
  for (const [order, replicas, expected] of [
    [START_FIRST, 1, "PAUSED old"],
    [STOP_FIRST, 1, "PAUSED"],
    [STOP_FIRST, 3, "PAUSED old old"],
  ] as const) {
    for (const earlier of [pausedUpdate, { broken: ["first try", "second try"], triedFor: 10 }]) {
      const { outcome } = await update({ replicas, update: { order }, listensAt: never, ...earlier });
      assert.equal(outcome, expected);
    }
  }
});

test("after a pause, a version that listens or declines the wait completes", async () => {
  const common = { replicas: 2, update: { order: STOP_FIRST }, ...pausedUpdate };
  assert.equal((await update({ ...common, listensAt: 10 })).outcome, "COMPLETED new new");
  assert.equal((await update({ ...common, listensAt: never, labels: declined })).outcome, "COMPLETED");
});

test("it rolls back if the service says so", async () => {
  for (const order of [START_FIRST, STOP_FIRST]) {
    for (const replicas of [1, 2]) {
      const failureAction = UpdateConfig_FailureAction.ROLLBACK;
      const { outcome } = await update({ replicas, update: { order, failureAction }, listensAt: never });
      assert.equal(outcome, `ROLLBACK_COMPLETED${" old".repeat(replicas)}`);
    }
  }
});

test("its rollback completes also if the old version needs over two minutes to listen", async () => {
  const config = { order: STOP_FIRST, failureAction: UpdateConfig_FailureAction.ROLLBACK };
  const { outcome } = await update({ replicas: 1, update: config, listensAt: never, returnsAt: 150 });
  assert.equal(outcome, "ROLLBACK_COMPLETED old");
});

test("a slow program has two minutes or the time of its monitor, and takes over its slot in any case", async () => {
  for (const order of [START_FIRST, STOP_FIRST]) {
    const outcomeOf = async (listensAt: number, monitorMs = 5000) =>
      (await update({ replicas: 2, update: { order, monitorMs }, listensAt })).outcome;
    assert.equal(await outcomeOf(110), "COMPLETED new new");
    assert.equal(await outcomeOf(150), "PAUSED new old");
    assert.equal(await outcomeOf(150, 180_000), "COMPLETED new new");
  }
});

test("a worker, and a service that declines it, need no port", async () => {
  const common = { replicas: 2, update: { order: START_FIRST }, listensAt: never };
  assert.equal((await update({ ...common, oldPorts: [] })).outcome, "COMPLETED");
  assert.equal((await update({ ...common, labels: declined })).outcome, "COMPLETED");
});
