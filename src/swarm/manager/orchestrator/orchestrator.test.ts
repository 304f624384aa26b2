import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { searchOf } from "../../../lib/base/testing-search.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  NodeStatus_State,
  TaskState,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { DraftView } from "../../shared/state/draft.ts";
import type { ObjectChange } from "../../shared/state/objects.ts";
import { stateOf } from "../../shared/state/tasks.ts";
import { slotKey } from "./slots.ts";
import { imageOf, newNode, ServiceWorld } from "./testing.ts";
import { updateConfig, withImage, withReplicas } from "./testing-specs.ts";

const nodeIds = ["n1", "n2", "n3"];
const modes = ["replicated", "global", "replicatedJob", "globalJob"] as const;
type Mode = (typeof modes)[number];

const actArbitrary = fc.record({
  kind: fc.constantFrom(
    "update",
    "scale",
    "fail",
    "end",
    "down",
    "up",
    "drain",
    "pause",
    "open",
    "forget",
    "restart",
    "set back",
    "step",
    "run",
  ),
  at: fc.nat(20),
});
type Act = { readonly kind: string; readonly at: number };

const runArbitrary = fc.record({
  mode: fc.constantFrom(...modes),
  replicas: fc.integer({ min: 0, max: 5 }),
  parallelism: fc.integer({ min: 0, max: 3 }),
  delayMs: fc.constantFrom(0, 1000, 7000),
  order: fc.constantFrom(UpdateConfig_UpdateOrder.STOP_FIRST, UpdateConfig_UpdateOrder.START_FIRST),
  acts: fc.array(actArbitrary, { maxLength: 25 }),
});
type Run = typeof runArbitrary extends fc.Arbitrary<infer T> ? T : never;

class Drama {
  readonly #world: ServiceWorld;
  readonly #id: string;
  readonly #isJob: boolean;
  image = "v1";
  replicas: number;
  #count = 1;

  constructor(world: ServiceWorld, id: string, run: Run) {
    this.#world = world;
    this.#id = id;
    this.#isJob = run.mode.endsWith("Job");
    this.replicas = run.replicas;
  }

  async play({ kind, at }: Act): Promise<void> {
    const world = this.#world;
    const node = nodeIds[at % nodeIds.length] as string;
    const task = world.running(this.#id)[at];
    switch (kind) {
      case "update":
        this.#count += 1;
        this.image = `v${this.#count}`;
        return world.updateService(this.#id, withImage(this.image));
      case "scale":
        if (world.service(this.#id).spec?.mode.case !== "replicated") return;
        this.replicas = at % 6;
        return world.updateService(this.#id, withReplicas(this.replicas));
      case "fail":
        return task === undefined ? undefined : world.setTask(task, TaskState.FAILED);
      case "end":
        return task === undefined || this.#isJob ? undefined : world.setTask(task, TaskState.COMPLETE);
      case "down":
        return world.setState(node, NodeStatus_State.DOWN);
      case "up":
        return world.setState(node, NodeStatus_State.READY);
      case "drain":
        return world.setAvailability(node, NodeSpec_Availability.DRAIN);
      case "pause":
        return world.setAvailability(node, NodeSpec_Availability.PAUSE);
      case "open":
        return world.setAvailability(node, NodeSpec_Availability.ACTIVE);
      case "forget":
        return world.changeNode(node, () => undefined);
      case "restart":
        return world.restartManager();
      case "set back":
        world.clock.backMs += at * 600_000;
        return;
      case "run":
        return world.run(at * 500);
      default:
        await world.step();
    }
  }

  async heal(): Promise<void> {
    for (const id of nodeIds) {
      if (this.#world.objects.get("node", id) === undefined) {
        await this.#world.objects.write((draft) => draft.put("node", newNode(id)));
      }
      await this.#world.setState(id, NodeStatus_State.READY);
      await this.#world.setAvailability(id, NodeSpec_Availability.ACTIVE);
    }
    await this.#world.run(1_200_000);
  }
}

/** Checks that states only go up, and that nothing that has ended is wanted again. */
function assertForward(changes: readonly ObjectChange[]): void {
  for (const change of changes) {
    if (change.kind !== "task" || change.before === undefined || change.after === undefined) continue;
    assert.ok(change.before.desiredState <= change.after.desiredState, "a desired state went back");
    assert.ok(stateOf(change.before) <= stateOf(change.after), "a state went back");
  }
}

function assertSlots(tasks: readonly Task[], mostLive: number): void {
  for (const [key, slot] of Map.groupBy(tasks, slotKey)) {
    const live = slot.filter((task) => task.desiredState <= TaskState.COMPLETE);
    assert.ok(live.length <= mostLive, `slot ${key} has ${live.length} tasks that are to run, at most ${mostLive} may`);
  }
}

function assertSettled(world: ServiceWorld, id: string, drama: Drama, mode: Mode): void {
  const running = world.running(id);
  const show = world.show(id);
  if (mode === "replicated") {
    assert.equal(running.length, drama.replicas, show);
    assert.equal(new Set(running.map(({ slot }) => slot)).size, drama.replicas, show);
  } else if (mode === "global") assert.deepEqual(running.map(({ nodeId }) => nodeId).sort(), nodeIds, show);
  else {
    assert.equal(running.length, 0, show);
    const iteration = world.service(id).jobStatus?.jobIteration?.index;
    const current = world.tasks(id).filter((task) => task.jobIteration?.index === iteration);
    const complete = current.filter((task) => stateOf(task) === TaskState.COMPLETE);
    if (mode === "replicatedJob") assert.equal(new Set(complete.map(({ slot }) => slot)).size, drama.replicas, show);
  }
  assert.ok(
    running.every((task) => imageOf(task) === drama.image),
    `${show}; ${running.map(imageOf)}`,
  );
  for (const [key, slot] of Map.groupBy(world.tasks(id), slotKey))
    assert.ok(slot.length <= 5, `history of ${key}: ${show}`);
}

test("a very large service is made, updated and removed in writes that a store takes", async () => {
  const world = await ServiceWorld.open({ nodes: 3 });
  const sizes: number[] = [];
  world.watch = (changes) => {
    const decisions = changes.filter(
      (change) => change.kind === "task" && change.before?.desiredState !== change.after?.desiredState,
    );
    sizes.push(decisions.length);
  };
  const update = updateConfig({ parallelism: 0 });
  const id = await world.createService("web", { replicas: 1200, update });
  const small = await world.createService("small", {});
  await world.settle();
  assert.equal(world.running(id).length, 1200);
  assert.equal(world.running(small).length, 1);
  world.clings = () => true;
  await world.updateService(id, withImage("v2"));
  await world.settle();
  const waiting = world.tasks(id).filter(({ desiredState }) => desiredState === TaskState.READY);
  assert.equal(world.tasks(id).length, 2400);
  assert.equal(waiting.length, 1200, "each new task waits for the one before it");
  world.clings = () => false;
  await world.removeService(id);
  await world.settle();
  assert.equal(world.tasks(id).length, 0);
  assert.ok(Math.max(...sizes) < 700, `at most ${Math.max(...sizes)} at once`);
});

test("whatever happens to a service, it becomes what was requested", async () => {
  const run = fc.property(runArbitrary, async (run) => {
    const world = await ServiceWorld.open({ nodes: nodeIds.length });
    const { parallelism, order, delayMs } = run;
    const update = updateConfig({ parallelism, order, delayMs, failureAction: UpdateConfig_FailureAction.CONTINUE });
    const id = await world.createService("web", { mode: run.mode, replicas: run.replicas, update });
    const drama = new Drama(world, id, run);
    const mostLive = order === UpdateConfig_UpdateOrder.START_FIRST ? 2 : 1;
    world.watch = (changes) => {
      assertForward(changes);
      if (run.mode === "replicated" || run.mode === "global") assertSlots(world.tasks(id), mostLive);
    };
    if (run.mode.endsWith("Job")) {
      world.fate = (task) => (stateOf(task) === TaskState.RUNNING ? TaskState.COMPLETE : TaskState.RUNNING);
    }
    for (const act of run.acts) await drama.play(act);
    await drama.heal();
    assertSettled(world, id, drama, run.mode);
    world.orchestrator[Symbol.dispose]();
  });
  const { seed, count } = searchOf({ sample: 30, round: 600 });
  await fc.assert(run, { numRuns: count, seed });
});

test("new tasks do not each read all others", async (t) => {
  const readsFor = async (replicas: number) => {
    const world = await ServiceWorld.open({ nodes: 1 });
    const reads = t.mock.method(DraftView.prototype, "tasksOf");
    await world.createService("web", { replicas });
    reads.mock.restore();
    return reads.mock.callCount();
  };
  assert.equal(await readsFor(200), await readsFor(20));
});
