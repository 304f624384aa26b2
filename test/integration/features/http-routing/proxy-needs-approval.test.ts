// Tests that somebody who has stolen a worker's join token gets tasks, but not the keys of the HTTP proxies'
// certificates.
import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultSettings, proxyService } from "../../../../src/features/http-routing/mod.ts";
import { ReceivedRoutes } from "../../../../src/features/http-routing/received-routes.ts";
import { httpRoutingSwarmHooks } from "../../../../src/features/http-routing/swarm-hooks.ts";
import { silentLog } from "../../../../src/lib/base/log.ts";
import { eventually } from "../../../../src/lib/base/testing-eventually.ts";
import type { NodeSpec } from "../../../../src/lib/wire/gen/swarm_specs_pb.ts";
import { initRequest, joinRequest, openTestNode } from "../../../../src/swarm/node/testing.ts";

const signal = new AbortController().signal;

function openNodeWithHaproxy(ip: string) {
  const features = [httpRoutingSwarmHooks(new ReceivedRoutes(silentLog))];
  return openTestNode(ip, { features, labels: { "weft.http": "haproxy" } });
}

test("a node that says it has HAProxy becomes a proxy only when a manager trusts it", async () => {
  await using manager = await openNodeWithHaproxy("127.0.64.1");
  await using worker = await openNodeWithHaproxy("127.0.64.2");
  await manager.swarm.init(initRequest(manager.ip), signal);
  const { tokens } = await manager.swarm.inspect();
  await worker.swarm.join(joinRequest(worker.ip, `${manager.ip}:2377`, tokens.worker), signal);
  const { id } = await manager.swarm.control().createService(proxyService(defaultSettings));
  const placedOn = async () => {
    const tasks = (await manager.swarm.control().tasks()).filter(({ serviceId }) => serviceId === id);
    return new Set(tasks.map(({ nodeId }) => nodeId));
  };
  const [managerId, workerId] = [manager, worker].map(({ swarm }) => swarm.info().nodeId) as [string, string];
  await eventually("the manager has a proxy", async () => (await placedOn()).size > 0);
  assert.deepEqual(await placedOn(), new Set([managerId]));

  const { meta, spec } = await manager.swarm.findNode(workerId);
  const annotations = { ...(spec as NodeSpec).annotations, labels: { "weft.trusted": "true" } };
  const trusted = { ...spec, annotations } as NodeSpec;
  await assert.rejects(worker.swarm.updateNode(workerId, meta?.version?.index ?? 0n, trusted), /Worker nodes can't/);
  await manager.swarm.updateNode(workerId, meta?.version?.index ?? 0n, trusted);
  await eventually("the worker has a proxy", async () => (await placedOn()).size === 2);
  assert.deepEqual(await placedOn(), new Set([managerId, workerId]));
});
