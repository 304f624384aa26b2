import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../src/lib/base/clock.ts";
import { silentLog } from "../../src/lib/base/log.ts";
import { seedsOf } from "../../src/lib/base/testing-search.ts";
import type { Task } from "../../src/lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability } from "../../src/lib/wire/gen/swarm_specs_pb.ts";
import {
  NodeStatus_State,
  TaskState,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  UpdateStatus_UpdateState,
} from "../../src/lib/wire/gen/swarm_types_pb.ts";
import { AddressPointers } from "../../src/swarm/manager/allocator/addresses.ts";
import { Allocator } from "../../src/swarm/manager/allocator/allocator.ts";
import { allocateNodes, nodesTouched } from "../../src/swarm/manager/allocator/attachments.ts";
import { PortPointers } from "../../src/swarm/manager/allocator/ports.ts";
import { imageOf, ServiceWorld } from "../../src/swarm/manager/orchestrator/testing.ts";
import {
  type ServiceOptions,
  updateConfig,
  withImage,
  withReplicas,
} from "../../src/swarm/manager/orchestrator/testing-specs.ts";
import { Scheduler } from "../../src/swarm/manager/scheduler/scheduler.ts";
import type { Draft, ObjectStore } from "../../src/swarm/shared/state/objects.ts";
import { orderFiles } from "./ordered-files.ts";

orderFiles();

const historyLimit = 5;

/** Starts the real allocator and scheduler. */
function place({ objects, clock }: { readonly objects: ObjectStore; readonly clock: Clock }): Disposable {
  const loops = new DisposableStack();
  const pointers = { addresses: new AddressPointers(), ports: new PortPointers() };
  const common = { objects, clock, log: silentLog };
  const reallocate = (draft: Draft) =>
    void allocateNodes(draft, nodesTouched(draft, draft.edited()), pointers.addresses);
  loops.use(new Allocator({ ...common, pointers })).start();
  loops.use(new Scheduler({ ...common, reallocate })).start();
  return loops;
}

interface Wanted {
  readonly id: string;
  replicas: number;
  image: string;
  readonly startsFirst: boolean;
  readonly parallelism: number;
}

/** Fifty nodes on which a user runs hundreds of services, with accidents. All random choices come from the seed. */
class Fleet {
  readonly world: ServiceWorld;
  readonly services: Wanted[] = [];
  readonly #away = new Set<string>();
  #count = 0;

  constructor(world: ServiceWorld) {
    this.world = world;
  }

  async create(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.add(5);
    await this.world.settle();
  }

  async add(replicas: number): Promise<void> {
    const startsFirst = this.#below(2) === 0;
    const parallelism = 1 + this.#below(3);
    const order = startsFirst ? UpdateConfig_UpdateOrder.START_FIRST : UpdateConfig_UpdateOrder.STOP_FIRST;
    // A failed task must not end an update for good, because everything has to converge.
    const failureAction = UpdateConfig_FailureAction.CONTINUE;
    const update = updateConfig({ parallelism, order, delayMs: this.#below(3) * 1000, failureAction });
    const options: ServiceOptions = { replicas, image: "v1", update };
    this.#count += 1;
    const id = await this.world.createService(`s${this.#count}`, options);
    this.services.push({ id, replicas, image: "v1", startsFirst, parallelism });
  }

  async update(service: Wanted): Promise<void> {
    this.#count += 1;
    service.image = `v${this.#count}`;
    await this.world.updateService(service.id, withImage(service.image));
  }

  async scale(service: Wanted): Promise<void> {
    service.replicas = 1 + this.#below(9);
    await this.world.updateService(service.id, withReplicas(service.replicas));
  }

  async remove(service: Wanted): Promise<void> {
    this.services.splice(this.services.indexOf(service), 1);
    await this.world.removeService(service.id);
  }

  async fail(service: Wanted): Promise<void> {
    const task = pick(this.world.running(service.id), this.#below.bind(this));
    if (task !== undefined)
      await this.world.setTask(task, this.#below(2) === 0 ? TaskState.FAILED : TaskState.COMPLETE);
  }

  async loseNode(): Promise<void> {
    const id = `n${1 + this.#below(50)}`;
    if (this.#away.size > 20 || this.#away.has(id)) return;
    this.#away.add(id);
    await this.world.setState(id, NodeStatus_State.DOWN);
  }

  async drainNode(): Promise<void> {
    const id = `n${1 + this.#below(50)}`;
    if (this.#away.size > 20 || this.#away.has(id)) return;
    this.#away.add(id);
    await this.world.setAvailability(id, NodeSpec_Availability.DRAIN);
  }

  async returnNode(): Promise<void> {
    const [id] = this.#away;
    if (id === undefined) return;
    this.#away.delete(id);
    await this.world.setState(id, NodeStatus_State.READY);
    await this.world.setAvailability(id, NodeSpec_Availability.ACTIVE);
  }

  async heal(): Promise<void> {
    while (this.#away.size > 0) await this.returnNode();
  }

  any(): Wanted {
    return pick(this.services, this.#below.bind(this)) as Wanted;
  }

  below(bound: number): number {
    return this.#below(bound);
  }

  #below(bound: number): number {
    return this.world.random.below(bound);
  }
}

function pick<T>(choices: readonly T[], below: (bound: number) => number): T | undefined {
  return choices.length === 0 ? undefined : choices[below(choices.length)];
}

/** Finds everything that differs from what the user requested, and everything that is left of the past. */
function faults(fleet: Fleet): readonly string[] {
  const { world } = fleet;
  const found: string[] = [];
  for (const service of fleet.services) {
    const running = world.running(service.id);
    const slots = new Set(running.map(({ slot }) => slot));
    const state = world.service(service.id).updateStatus?.state;
    const images = new Set(running.map(imageOf));
    if (running.length !== service.replicas || slots.size !== service.replicas)
      found.push(`${service.id} runs ${running.length} of ${service.replicas}: ${world.show(service.id)}`);
    if (running.some((task) => imageOf(task) !== service.image)) found.push(`${service.id} runs ${[...images]}`);
    if (state === UpdateStatus_UpdateState.UPDATING) found.push(`${service.id} is still being updated`);
    const perSlot = Map.groupBy(world.tasks(service.id), ({ slot }) => slot);
    for (const [slot, tasks] of perSlot) {
      if (tasks.length > historyLimit) found.push(`${service.id} keeps ${tasks.length} tasks of slot ${slot}`);
      if (!slots.has(slot)) found.push(`${service.id} keeps tasks of slot ${slot}, which is none`);
    }
  }
  const known = new Set(fleet.services.map(({ id }) => id));
  for (const task of world.objects.list("task"))
    if (!known.has(task.serviceId)) found.push(`${task.id} has no service`);
  return found;
}

const seeds = seedsOf({ sample: 1, round: 1 });

for (const seed of seeds) {
  test(`calm: updates, drains and scaling of 200 services keep what they promise (SEED=${seed})`, async () => {
    const fleet = new Fleet(await ServiceWorld.open({ nodes: 50, seed, scheduler: place }));
    const { world } = fleet;
    await fleet.create(200);
    assert.deepEqual(faults(fleet), []);
    assert.equal(world.objects.list("task").length, 1000);
    const wanted = new Map(fleet.services.map((service) => [service.id, service]));
    const broken = new Set<string>();
    world.watch = (changes) => {
      const touched = new Set(
        changes.flatMap((change) => (change.kind === "task" ? [(change.after ?? change.before)?.serviceId] : [])),
      );
      for (const id of touched) {
        const service = wanted.get(id ?? "");
        if (service === undefined) continue;
        const down = service.replicas - new Set(world.running(service.id).map(({ slot }) => slot)).size;
        const allowed = service.startsFirst ? 0 : service.parallelism;
        if (down > allowed) broken.add(`${service.id}: ${down} down, ${allowed} may be: ${world.show(service.id)}`);
      }
    };
    for (const service of fleet.services.slice(0, 100)) await fleet.update(service);
    await world.run(3000);
    await world.restartManager();
    await world.run(30_000);
    assert.deepEqual([...broken], []);
    assert.deepEqual(faults(fleet), []);
    // Then nodes are drained. Services that start first never miss a task. The others lose the node's tasks at once.
    for (const [id, service] of wanted) if (!service.startsFirst) wanted.delete(id);
    for (let i = 1; i <= 10; i++) await world.setAvailability(`n${i}`, NodeSpec_Availability.DRAIN);
    await world.run(1000);
    assert.deepEqual([...broken], []);
    assert.deepEqual(faults(fleet), []);
    const drained = world.objects
      .list("task")
      .filter((task) => task.desiredState <= TaskState.RUNNING && /^n(10|[1-9])$/.test(task.nodeId));
    assert.deepEqual(drained, []);
  });

  test(`rough: nodes die, tasks fail, the manager is killed, users change their minds (SEED=${seed})`, async () => {
    const fleet = new Fleet(await ServiceWorld.open({ nodes: 50, seed: seed + 1000, scheduler: place }));
    const { world } = fleet;
    await fleet.create(200);
    const acts = [
      () => fleet.update(fleet.any()),
      () => fleet.scale(fleet.any()),
      () => fleet.fail(fleet.any()),
      () => fleet.fail(fleet.any()),
      () => fleet.loseNode(),
      () => fleet.drainNode(),
      () => fleet.returnNode(),
      () => fleet.remove(fleet.any()),
      () => fleet.add(5),
      () => world.restartManager(),
      () => world.run(fleet.below(5000)),
    ];
    for (let i = 0; i < 300; i++) {
      await pick(acts, fleet.below.bind(fleet))?.();
      if (fleet.below(2) === 0) await world.step();
    }
    await fleet.heal();
    await world.run(600_000);
    assert.deepEqual(faults(fleet), []);
    assert.equal(unneeded(world).length, 0);
  });
}

function unneeded(world: ServiceWorld): readonly Task[] {
  return world.objects.list("task").filter((task) => task.desiredState === TaskState.REMOVE);
}

test("a change costs what it concerns: the same with 10 services as with 200", async () => {
  const costs: number[][] = [];
  for (const count of [10, 200]) {
    const fleet = new Fleet(await ServiceWorld.open({ nodes: 50 }));
    const { world } = fleet;
    await fleet.create(count);
    // Each new service is read once more, when its version has worked.
    await world.run(10_000);
    const service = fleet.services[0] as Wanted;
    const cost = async (act: () => Promise<void>) => {
      const before = world.orchestrator.looked;
      await act();
      await world.settle();
      return world.orchestrator.looked - before;
    };
    costs.push([
      await cost(() => world.updateService(service.id, withReplicas(7))),
      await cost(() => world.setTask(world.running(service.id)[0] as Task, TaskState.FAILED)),
      await cost(() => world.run(10_000)),
      await cost(() => world.updateService(service.id, withReplicas(2))),
      await cost(() => world.removeService(service.id)),
    ]);
  }
  assert.deepEqual(costs[0], costs[1]);
  assert.ok(Math.max(...(costs[0] ?? [])) < 200, String(costs[0]));
});
