// Generated histories of a database without any label, on the real loops of a leader. The model knows only on which
// nodes tasks have written. `CASES=n` and `SEED=n` in the environment choose more and other histories.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { searchOf } from "../../src/lib/base/testing-search.ts";
import { NodeSpec_Availability } from "../../src/lib/wire/gen/swarm_specs_pb.ts";
import { NodeStatus_State, TaskState, UpdateConfig_UpdateOrder } from "../../src/lib/wire/gen/swarm_types_pb.ts";
import { withImage, withReplicas } from "../../src/swarm/manager/orchestrator/testing-specs.ts";
import { nodes, openSwarm } from "../../src/swarm/manager/orchestrator/testing-volumes.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
const { DOWN, READY } = NodeStatus_State;

const anyStep = fc.oneof(
  fc.record({ kind: fc.constantFrom("down", "up", "drain", "pause", "active"), node: fc.constantFrom(...nodes) }),
  fc.record({ kind: fc.constant("scale"), replicas: fc.constantFrom(0, 1, 1, 2, 3) }),
  fc.record({ kind: fc.constantFrom("update", "crash", "new leader", "create again") }),
);
const anyHistory = fc.record({
  order: fc.constantFrom(UpdateConfig_UpdateOrder.STOP_FIRST, UpdateConfig_UpdateOrder.START_FIRST),
  steps: fc.array(anyStep, { maxLength: 25, size: "max" }),
});
type History = typeof anyHistory extends fc.Arbitrary<infer T> ? T : never;

async function play({ order, steps }: History): Promise<void> {
  const { world, deploy, deployOnN3, shown, report, rebind } = await openSwarm();
  let id = await deployOnN3({ order });
  let replicas = 1;
  /** The node with the rows of the single replica. */
  let holder = "n3";
  /** The nodes that have got the latest row. */
  let newest: readonly string[] = [holder];
  const withCopy = new Set<string>();
  const writers = () =>
    world
      .running(id)
      .map(({ nodeId }) => nodeId)
      .filter((nodeId) => world.objects.get("node", nodeId)?.status?.state === READY);

  const apply = (step: History["steps"][number]) => {
    if (step.kind === "scale") {
      replicas = step.replicas;
      return world.updateService(id, withReplicas(replicas));
    }
    if (step.kind === "down" || step.kind === "up") return world.setState(step.node, step.kind === "up" ? READY : DOWN);
    if ("node" in step)
      return world.setAvailability(step.node, { drain: DRAIN, pause: PAUSE, active: ACTIVE }[step.kind]);
    if (step.kind === "update") return world.updateService(id, withImage(`v${world.random.below(1000)}`));
    if (step.kind === "crash")
      return Promise.all(world.running(id).map((task) => world.setTask(task, TaskState.FAILED)));
    if (step.kind === "new leader") return world.restartManager();
    return world.removeService(id).then(async () => {
      id = await deploy({ order, replicas });
    });
  };

  const writeAndCheck = async () => {
    const text = await shown(id);
    const current = writers();
    for (const node of replicas === 1 ? current : []) {
      assert.equal(node, holder, "the task lacks the rows from before");
      assert.ok(newest.includes(node), `the task on ${node} has an older copy than those on ${newest}`);
    }
    if (replicas === 1 && current.length === 0) assert.notEqual(text, "", "the task waits without a reason");
    if (current.length > 0) newest = current;
    for (const node of current) withCopy.add(node);
    for (const node of withCopy) await report(node, ["data"]);
    return text;
  };

  await writeAndCheck();
  for (const step of steps) {
    await apply(step);
    await writeAndCheck();
  }

  // With all nodes back the service must run, so that waiting proves nothing.
  for (const node of nodes) await Promise.all([world.setState(node, READY), world.setAvailability(node, ACTIVE)]);
  await writeAndCheck();
  await apply({ kind: "scale", replicas: 1 });
  if (/choose one with: weft volume use/.test(await writeAndCheck())) {
    assert.notDeepEqual([...withCopy], [holder], "there is nothing to choose");
    holder = newest[0] ?? holder;
    await rebind(holder);
  }
  const text = await writeAndCheck();
  assert.deepEqual(writers(), [holder], text);
}

const { seed, count: numRuns } = searchOf({ sample: 20, round: 300 });

test(`in ${numRuns} generated histories, a single replica never runs on an empty or older copy (SEED=${seed})`, () =>
  fc.assert(fc.property(anyHistory, play), { numRuns, seed }));
