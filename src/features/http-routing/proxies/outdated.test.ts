import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { silentLog } from "../../../lib/base/log.ts";
import {
  NodeDescriptionSchema,
  NodeStatus_State,
  NodeStatusSchema,
  TaskState,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { ServiceWorld } from "../../../swarm/manager/orchestrator/testing.ts";
import { defaultSettings } from "../haproxy/settings.ts";
import { proxyService } from "../proxy-service.ts";
import { ReceivedRoutes } from "../received-routes.ts";
import { httpRoutingSwarmHooks } from "../swarm-hooks.ts";

async function twoProxies() {
  const features = [httpRoutingSwarmHooks(new ReceivedRoutes(silentLog))];
  const world = await ServiceWorld.open({ nodes: 2, features });
  const id = await world.createService("proxy", { mode: "global" });
  const { task, update } = proxyService(defaultSettings);
  await world.updateService(id, (spec) => ({ ...spec, update, task: task && { ...task, placement: undefined } }));
  await world.run(60_000);
  const proxiesOn = (nodeId: string) => world.running(id).flatMap((one) => (one.nodeId === nodeId ? one.id : []));
  const install = (nodeId: string, weftProxyVersion: string) =>
    world.changeNode(nodeId, (node) => ({ ...node, description: create(NodeDescriptionSchema, { weftProxyVersion }) }));
  return { world, id, proxiesOn, install };
}

test("an upgraded node gets a new HTTP proxy, and the old one serves until that runs", async () => {
  const { world, id, proxiesOn, install } = await twoProxies();
  const other = await world.createService("agent", { mode: "global" });
  await world.settle();
  const untouched = [proxiesOn("n2"), new Set(world.tasks(other))];
  for (const version of ["first", "second"]) {
    const before = proxiesOn("n1");
    await install("n1", version);
    const successor = world.tasks(id).find((one) => one.weftProxyVersion === version);
    assert.ok(successor);
    await world.setTask(successor, TaskState.FAILED);
    await world.settle();
    assert.deepEqual(proxiesOn("n1"), before);
    await world.run(60_000);
    assert.equal(proxiesOn("n1").length, 1);
    assert.notDeepEqual(proxiesOn("n1"), before);
  }
  const current = proxiesOn("n1");
  await world.restartManager();
  await install("n1", "");
  await world.run(60_000);
  assert.deepEqual(proxiesOn("n1"), current, "a node that states no version keeps its proxy");
  assert.deepEqual([proxiesOn("n2"), new Set(world.tasks(other))], untouched);
});

for (const state of ["READY", "DOWN"] as const) {
  test(`an outdated proxy stays until a node that reconnects is ${state}`, async () => {
    const { world, id, proxiesOn, install } = await twoProxies();
    const setState = (state: NodeStatus_State) =>
      world.changeNode("n2", (node) => ({ ...node, status: create(NodeStatusSchema, { state }) }));
    // The tasks now have an older version of the same spec.
    await world.updateService(id, (spec) => spec);
    const before = proxiesOn("n1");
    await install("n2", "");
    await setState(NodeStatus_State.UNKNOWN);
    await install("n1", "new");
    await world.run(60_000);
    assert.deepEqual(proxiesOn("n1"), before);
    await setState(NodeStatus_State[state]);
    await world.run(60_000);
    assert.equal(proxiesOn("n1").length, 1);
    assert.notDeepEqual(proxiesOn("n1"), before);
  });
}

test("an upgrade does not spread the spec of a paused update", async () => {
  const { world, id, proxiesOn, install } = await twoProxies();
  const before = proxiesOn("n2");
  world.fate = (task) => (task.spec?.forceUpdate === 1n ? TaskState.FAILED : TaskState.RUNNING);
  await world.updateService(id, (spec) => ({ ...spec, task: spec.task && { ...spec.task, forceUpdate: 1n } }));
  await world.run(10_000);
  assert.match(world.service(id).updateStatus?.message ?? "", /update paused/);
  world.fate = () => TaskState.RUNNING;
  await install("n2", "new");
  await world.run(60_000);
  assert.deepEqual(proxiesOn("n2"), before);
});
