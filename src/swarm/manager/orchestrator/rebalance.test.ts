import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { type Node, NodeSchema, ServiceSchema, type Task, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { NodeStatus_State, TaskState, UpdateStatus_UpdateState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { Filters } from "../scheduler/filters.ts";
import { evenness, loadsOf, planMovesToBalance, rebalanceBlocker } from "./rebalance.ts";

interface Want {
  readonly zones?: readonly string[];
  readonly open?: readonly boolean[];
  readonly constraint?: string;
  readonly spread?: boolean;
  readonly maxReplicas?: number;
  readonly memory?: bigint;
}

function nodesOf(count: number, want: Want): readonly Node[] {
  return Array.from({ length: count }, (_, at) => {
    const availability = (want.open?.[at] ?? true) ? NodeSpec_Availability.ACTIVE : NodeSpec_Availability.PAUSE;
    return create(NodeSchema, {
      id: `n${at}`,
      spec: { availability, annotations: { labels: { zone: want.zones?.[at] ?? "a" } } },
      status: { state: NodeStatus_State.READY },
      description: { hostname: `n${at}`, resources: { memoryBytes: 1000n } },
    });
  });
}

/** One task for each entry, on the node with that number. */
function tasksOn(places: readonly number[], want: Want): readonly Task[] {
  const spread = { Preference: { case: "spread" as const, value: { spreadDescriptor: "node.labels.zone" } } };
  return places.map((place, at) =>
    create(TaskSchema, {
      id: `t${at}`,
      serviceId: "web",
      slot: BigInt(at + 1),
      nodeId: `n${place}`,
      desiredState: TaskState.RUNNING,
      status: { state: TaskState.RUNNING },
      spec: {
        placement: {
          constraints: want.constraint === undefined ? [] : [want.constraint],
          preferences: want.spread ? [spread] : [],
          maxReplicas: BigInt(want.maxReplicas ?? 0),
        },
        resources: { reservations: { memoryBytes: want.memory ?? 0n } },
      },
    }),
  );
}

function movesOf(count: number, places: readonly number[], want: Want = {}) {
  const tasks = tasksOn(places, want);
  const moves = planMovesToBalance(loadsOf(nodesOf(count, want), tasks), tasks);
  return moves.map(({ task, from, to }) => `${task.slot}: ${from} -> ${to}`);
}

test("tasks go from the fullest nodes to an empty one, the last places first, and no more than needed", () => {
  assert.deepEqual(movesOf(3, [0, 1, 0, 1, 0, 1]), ["6: n1 -> n2", "5: n0 -> n2"]);
  assert.deepEqual(movesOf(3, [0, 0, 1, 1, 2]), []);
  assert.deepEqual(movesOf(2, [0]), []);
});

test("a move says why", () => {
  const tasks = tasksOn([0, 0, 0], {});
  const [move] = planMovesToBalance(loadsOf(nodesOf(2, {}), tasks), tasks);
  assert.equal(move?.why, "n0 has 3 of its tasks, n1 has 0");
  const want = { zones: ["a", "a", "b"], spread: true };
  const spread = tasksOn([0, 1, 0, 1], want);
  const [zoned] = planMovesToBalance(loadsOf(nodesOf(3, want), spread), spread);
  assert.equal(zoned?.why, "node.labels.zone=a has 4 of its tasks, node.labels.zone=b has 0");
});

test("what the scheduler would not do today is not done: constraints, preferences, limits, capacity, closed nodes", () => {
  assert.deepEqual(movesOf(2, [0, 0, 0], { constraint: "node.labels.zone==a", zones: ["a", "b"] }), []);
  assert.deepEqual(movesOf(2, [0, 0, 0], { open: [true, false] }), []);
  assert.deepEqual(movesOf(2, [0, 0, 0], { memory: 2000n }), []);
  assert.deepEqual(movesOf(2, [0, 0, 0, 0], { maxReplicas: 1 }), ["4: n0 -> n1"]);
  // A zone with one node gets as many tasks as one with two.
  assert.deepEqual(movesOf(3, [0, 1, 2, 2], { spread: true, zones: ["a", "a", "b"] }), []);
});

test("a service in an update, a job or one on each node is left alone", () => {
  const replicated = { mode: { case: "replicated", value: {} } } as const;
  const service = create(ServiceSchema, { spec: replicated });
  assert.equal(rebalanceBlocker(service), undefined);
  const updating = create(ServiceSchema, {
    spec: replicated,
    updateStatus: { state: UpdateStatus_UpdateState.UPDATING },
  });
  assert.equal(rebalanceBlocker(updating), "it is being updated");
  const global = create(ServiceSchema, { spec: { mode: { case: "global", value: {} } } });
  assert.equal(rebalanceBlocker(global), "it is not a replicated service");
});

test("each move makes the spread more even and goes where the task may run; there is a last one", async () => {
  const count = 5;
  const arbitrary = fc.record({
    places: fc.array(fc.nat(count - 1), { maxLength: 14 }),
    zones: fc.array(fc.constantFrom("a", "b", "c"), { minLength: count, maxLength: count }),
    open: fc.array(fc.boolean(), { minLength: count, maxLength: count }),
    constraint: fc.option(fc.constantFrom("node.labels.zone==a", "node.labels.zone!=b"), { nil: undefined }),
    spread: fc.boolean(),
    maxReplicas: fc.nat(4),
    memory: fc.constantFrom(0n, 200n, 400n),
  });
  await fc.assert(
    fc.property(arbitrary, ({ places, constraint, ...rest }) => {
      const want: Want = constraint === undefined ? rest : { ...rest, constraint };
      const tasks = tasksOn(places, want);
      const [nodes, first] = [nodesOf(count, want), tasks[0]];
      const moves = planMovesToBalance(loadsOf(nodes, tasks), tasks);
      if (first === undefined) return;
      const loads = loadsOf(nodes, tasks);
      for (const { task, to, from } of moves) {
        const before = evenness(loads, task);
        loads.setTask(task.id, undefined);
        const load = loads.get(to);
        assert.ok(load !== undefined && new Filters(task).fits(load), `${to} takes ${task.id}`);
        loads.setTask(task.id, { ...task, nodeId: to });
        const after = evenness(loads, task);
        const at = before.findIndex((value, level) => value !== after[level]);
        assert.ok(at >= 0 && (after[at] ?? 0) < (before[at] ?? 0), `${before} -> ${after}`);
        assert.notEqual(from, to);
      }
      assert.equal(new Set(moves.map(({ task }) => task.id)).size, moves.length, "no task moves twice");
    }),
    { numRuns: 300 },
  );
});
