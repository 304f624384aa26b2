import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { silentLog } from "../../lib/base/log.ts";
import { AssignmentChange_AssignmentAction } from "../../lib/wire/gen/swarm_dispatcher_pb.ts";
import { SecretSchema, TaskSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../lib/wire/gen/swarm_types_pb.ts";
import { objects, openServices, services, specOf } from "../../swarm/manager/control/testing-services.ts";
import type { NodeFeed } from "../../swarm/shared/mod.ts";
import { defaultSettings } from "./haproxy/settings.ts";
import { proxyService } from "./proxy-service.ts";
import { ReceivedRoutes } from "./received-routes.ts";
import { sendableSecret } from "./route-publisher.ts";
import { httpRoutingSwarmHooks } from "./swarm-hooks.ts";

const features = [httpRoutingSwarmHooks(new ReceivedRoutes(silentLog))];

test("a secret that is for managers only is no route's certificate", async () => {
  await openServices(features);
  const annotations = { name: "url", labels: { "weft.managers-only": "true" } };
  await objects.write((draft) => draft.put("secret", create(SecretSchema, { id: "url", spec: { annotations } })));
  assert.equal(sendableSecret(objects, "url"), undefined);
});

test("only a node with a proxy is sent a new route", async () => {
  await openServices(features);
  const { task: spec = assert.fail() } = proxyService(defaultSettings);
  const proxy = create(TaskSchema, { id: "proxy", spec, status: { state: TaskState.RUNNING } });
  const { feed = assert.fail() } = httpRoutingSwarmHooks(new ReceivedRoutes(silentLog));
  const [withProxy, without] = [feed.open(), feed.open()];
  withProxy.setTask(proxy.id, proxy);
  assert.deepEqual(withProxy.changes(objects), []);

  const woken = new Set<NodeFeed>();
  using _changes = objects.changes.listen((changes) => {
    for (const change of changes.filter((one) => feed.isAffectedBy(one))) {
      for (const node of [withProxy, without]) if (node.note(change)) woken.add(node);
    }
  });
  const labels = { "com.docker.lb.hosts": "a.example", "com.docker.lb.port": "80" };
  const annotations = { name: "web", labels };
  const web = await services.createService(
    specOf("web", { task: { networks: [{ target: "fabric" }] }, spec: { annotations } }),
  );

  const sent = (node: NodeFeed) => node.changes(objects).map(({ assignment }) => assignment?.item.value?.id);
  assert.deepEqual([woken.has(withProxy), woken.has(without)], [true, false]);
  assert.deepEqual([sent(withProxy), sent(without)], [[web.id], []]);
  withProxy.setTask(proxy.id, undefined);
  assert.deepEqual(
    withProxy.changes(objects).map(({ action }) => action),
    [AssignmentChange_AssignmentAction.REMOVE],
  );
});
