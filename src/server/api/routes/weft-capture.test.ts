// Who may capture what. test/integration/features/capture has real packets.

import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { hostNamespacePath } from "../../../core/network/mod.ts";
import { captureFeature } from "../../../features/capture/feature.ts";
import { namespaceToCapture } from "../../../features/capture/mod.ts";
import { TaskCalls } from "../../../lib/wire/gen/node_tasks_pb.ts";
import { NodeSchema, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { provide } from "../../../swarm/shared/mod.ts";
import { type ApiFixture, openFixture } from "../fixture.ts";
import { taskHandlers } from "./remote-tasks/handlers.ts";

const features = [captureFeature];

const taskId = "1".repeat(25);
const taskName = `web.1.${taskId}`;
const guarded = { features, settings: { authorizationPlugins: ["guard"] } };

interface Question {
  readonly RequestMethod: string;
  readonly RequestUri: string;
  readonly RequestBody?: string;
  readonly RequestHeaders: Readonly<Record<string, string>>;
}

/** Gives the API a plugin that forbids only exec. @returns the requests that it has refused. */
function forbidExec({ modules }: ApiFixture): readonly Question[] {
  const refused: Question[] = [];
  modules.plugins.activate = async () => {};
  modules.plugins.call = async (_name, _method, message) => {
    const question = message as Question;
    const isExec = /^\/v[\d.]+\/containers\/[^/]+\/exec$/.test(question.RequestUri);
    if (isExec) refused.push(question);
    return { Allow: !isExec, Msg: "no exec" };
  };
  return refused;
}

async function createContainer(api: ApiFixture, name: string, HostConfig: object = {}): Promise<string> {
  const response = await api.request("POST", `/containers/create?name=${name}`, { Image: "toolbox", HostConfig });
  return response.json<{ Id: string }>().Id;
}

/** A manager whose one task is on `node`. */
async function openManager(node: ApiFixture, weftVersion: string): Promise<ApiFixture> {
  const containerId = await createContainer(node, taskName);
  await node.modules.containers.adopt(containerId, { id: taskId, serviceId: "web", nodeId: "node1" });

  const manager = await openFixture({ features });
  const { swarm } = manager.modules;
  await swarm.init();
  const status = { runtimeStatus: { case: "container", value: { containerId } } } as const;
  const task = { id: taskId, slot: 1n, nodeId: "node1", serviceId: "web", serviceAnnotations: { name: "web" }, status };
  swarm.services.taskList.push(create(TaskSchema, task));
  swarm.workers.push(create(NodeSchema, { id: "node1", description: { hostname: "node1", weftVersion } }));
  swarm.nodeServices = [provide(TaskCalls, taskHandlers(node.modules))];
  return manager;
}

test("a plugin that forbids exec forbids a capture, which it sees as the exec that would do the same", async () => {
  await using api = await openFixture(guarded);
  const refused = forbidExec(api);

  const response = await api.request("POST", "/v1.44/weft/containers/db/capture?filter=port+53&privileged=1");

  assert.match(response.text, /denied by plugin guard: no exec/);
  const [question] = refused;
  assert.deepEqual([question?.RequestMethod, question?.RequestUri], ["POST", "/v1.44/containers/db/exec"]);
  assert.equal(question?.RequestHeaders["Content-Type"], "application/json");
  assert.deepEqual(JSON.parse(atob(question?.RequestBody ?? "")), {
    Cmd: ["tcpdump", "--", "port 53"],
    User: "root",
    Privileged: true,
    AttachStdout: true,
  });
});

test("the plugins of the task's node decide too", async () => {
  await using node = await openFixture(guarded);
  forbidExec(node);
  await using manager = await openManager(node, "0.9.0");

  const response = await manager.request("POST", `/weft/containers/${taskName}/capture`);

  assert.match(response.text, /denied by plugin guard: no exec/);
});

test("a node that runs dockerd is named", async () => {
  await using node = await openFixture({ features });
  await using manager = await openManager(node, "");

  const response = await manager.request("POST", `/weft/containers/${taskName}/capture`);

  assert.match(response.text, /on node node1: it runs dockerd/);
});

test("a capture gets no namespace that an exec could not capture", async () => {
  await using api = await openFixture({ features });
  const { containers } = api.modules;
  const start = async (name: string, hostConfig: object) => {
    await api.request("POST", `/containers/${await createContainer(api, name, hostConfig)}/start`);
    return containers.find(name);
  };
  const at = (netnsPath: string) => ({ sandbox: (id: string) => ({ id, netnsPath, endpoints: [] }) });
  const usual = { networks: at("/own"), isPrivileged: false };

  const plain = await start("plain", {});
  assert.equal(namespaceToCapture(plain, usual), "/own");
  const onHost = { networks: at(hostNamespacePath()), isPrivileged: true };
  assert.throws(() => namespaceToCapture(plain, onHost), /uses the host's network/);

  for (const dropped of ["ALL", "net_raw"]) {
    const hardened = await start(`without-${dropped}`, { CapDrop: [dropped] });
    assert.throws(() => namespaceToCapture(hardened, usual), /add --privileged/);
    assert.equal(namespaceToCapture(hardened, { ...usual, isPrivileged: true }), "/own");
  }

  const created = containers.find(await createContainer(api, "created"));
  assert.throws(() => namespaceToCapture(created, usual), /container created is not running/);
});
