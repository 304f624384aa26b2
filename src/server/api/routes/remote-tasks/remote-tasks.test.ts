// Each side gets wrong data from the other. test/integration/server/api/remote-tasks has real nodes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { jsonBytes } from "../../../../lib/api/call.ts";
import { type ForwardedResponse_Head, TaskCalls } from "../../../../lib/wire/gen/node_tasks_pb.ts";
import { NodeSchema, ServiceSchema, TaskSchema } from "../../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../../lib/wire/gen/swarm_types_pb.ts";
import { type Fields, type NodeHandlers, nodeClient, provide } from "../../../../swarm/shared/mod.ts";
import type { TasksReport } from "../../contract/mod.ts";
import { type ApiFixture, openFixture } from "../../fixture.ts";
import { taskHandlers } from "./handlers.ts";

const { signal } = new AbortController();
const [one, two] = ["1".repeat(25), "2".repeat(25)] as const;
const [firstId, secondId] = ["a".repeat(64), "b".repeat(64)] as const;

/** A manager with the tasks `one` and `two`, each on a node of its own. Every node responds with these handlers. */
async function openManager(handlers: Partial<NodeHandlers<typeof TaskCalls>>, containerIds = [firstId, secondId]) {
  const api = await openFixture();
  const { swarm } = api.modules;
  await swarm.init();
  const annotations = { name: "web", labels: { "weft.remote-commands": "true" } };
  swarm.services.list.push(create(ServiceSchema, { id: "web", spec: { annotations } }));
  for (const [at, id] of [one, two].entries()) {
    const runtimeStatus = { case: "container", value: { containerId: containerIds[at] ?? "" } } as const;
    const status = { state: TaskState.RUNNING, runtimeStatus };
    const placed = { id, slot: BigInt(at + 1), nodeId: `node${at + 1}`, status };
    swarm.services.taskList.push(create(TaskSchema, { ...placed, serviceId: "web", serviceAnnotations: annotations }));
    swarm.workers.push(create(NodeSchema, { id: placed.nodeId, description: { weftVersion: "0.9.0" } }));
  }
  swarm.nodeServices = [provide(TaskCalls, { ...taskHandlers(api.modules), ...handlers })];
  return api;
}

function responding(head: Fields<ForwardedResponse_Head>, value: unknown = {}) {
  return {
    async *forward() {
      yield* [{}, { head: { kind: "json", status: 200, ...head } }, { data: jsonBytes(value) }];
    },
  };
}

const inspect = (api: ApiFixture, term: string) => api.request("GET", `/containers/${term}/json`);

test("only a task's name or a long id leads to another node", async () => {
  await using api = await openManager(responding({}, { Id: firstId }));
  const statuses = (...terms: string[]) => Promise.all(terms.map(async (term) => (await inspect(api, term)).status));
  assert.deepEqual(
    await statuses(`web.1.${one}`, `/web.1.${one}`, firstId, firstId.slice(0, 12)),
    [200, 200, 200, 200],
  );
  assert.deepEqual(
    await statuses("web", "web.1", one, `web.2.${one}`, firstId.slice(0, 11)),
    [404, 404, 404, 404, 404],
  );
});

test("each spelling opens the tasks, but not one that an earlier release has ignored", async () => {
  await using api = await openManager(responding({}, { Id: firstId }));
  const { swarm } = api.modules;
  const statusesWith = async (...texts: string[]) => {
    const statuses: number[] = [];
    for (const text of texts) {
      const annotations = { name: "web", labels: { "weft.remote-commands": text } };
      swarm.services.list[0] = create(ServiceSchema, { id: "web", spec: { annotations } });
      statuses.push((await inspect(api, firstId)).status);
    }
    return statuses;
  };
  assert.deepEqual(await statusesWith("true", "yes", "ignored:yes"), [200, 200, 404]);
});

test("the header of weft exec opens nothing but exec", async () => {
  await using api = await openManager(responding({ status: 201 }, { Id: secondId }));
  api.modules.swarm.services.list.length = 0;
  const header = { "Weft-Any-Task": "1" };
  assert.equal((await api.request("POST", `/containers/${firstId}/exec`, { Cmd: ["true"] }, header)).status, 201);
  assert.equal((await api.request("GET", `/containers/${firstId}/top`, undefined, header)).status, 404);
});

test("a node cannot pass its container off as another", async () => {
  await using api = await openManager(responding({}, { Id: secondId }));
  assert.match((await inspect(api, `web.1.${one}`)).text, /it describes another container/);

  await using twins = await openManager(responding({}), [secondId, secondId]);
  assert.match((await twins.request("GET", `/containers/${secondId}/top`)).text, /container of several tasks/);
  assert.equal((await twins.request("GET", `/containers/web.2.${two}/top`)).status, 200);
});

test("a node chooses no other status or header than the routes have", async () => {
  for (const head of [{ status: 302 }, { kind: "hijack" }, { headers: { "Content-Type": "text/html" } }]) {
    await using api = await openManager(responding(head));
    assert.match((await api.request("GET", `/containers/${firstId}/top`)).text, /invalid response for task web\.1/);
  }
  await using api = await openManager(responding({ kind: "empty", headers: { "Set-Cookie": "a=b" } }));
  assert.doesNotMatch((await api.request("HEAD", `/containers/${firstId}/archive?path=/`)).head, /cookie/i);
});

test("a node reports only the usage of its own tasks", async () => {
  await using api = await openManager({
    measureTasks: ({ taskIds }) => ({
      tasks: taskIds.includes(one) ? [one, two].map((taskId) => ({ taskId, health: "\x1b[2J", cpuPercent: 5 })) : [],
    }),
  });
  const { tasks } = (await api.request("GET", "/weft/tasks?usage=1")).json<TasksReport>();
  assert.deepEqual(
    tasks.map(({ usage }) => usage),
    [{ health: "", cpuPercent: 5, memoryBytes: 0, memoryLimitBytes: 0 }, null],
  );
});

test("a node serves only the listed routes, and only for the container of the named task", async () => {
  await using api = await openFixture();
  const make = async (name: string) =>
    (await api.request("POST", `/containers/create?name=${name}`, { Image: "toolbox" })).json<{ Id: string }>().Id;
  await api.modules.containers.adopt(await make("task"), { id: one, serviceId: "web", nodeId: "node1" });
  await make("plain");
  const exec = (await api.request("POST", "/containers/plain/exec", { Cmd: ["true"] })).json<{ Id: string }>().Id;
  const client = nodeClient(TaskCalls, provide(TaskCalls, taskHandlers(api.modules)).channel);
  const send = (method: string, uri: string, taskId = one) => {
    async function* requests() {
      yield { head: { taskId, method, uri } };
    }
    return Array.fromAsync(client.forward(requests(), signal));
  };
  assert.equal((await send("GET", "/containers/task/json"))[1]?.head?.status, 200);
  await assert.rejects(send("GET", "/containers/task/json", two), { message: "No such container: task" });
  await assert.rejects(send("GET", "/containers/plain/json", ""), { message: "No such container: plain" });
  await assert.rejects(send("GET", `/exec/${exec}/json`), { message: `No such exec instance: ${exec}` });
  await assert.rejects(send("DELETE", "/containers/task"), { code: "forbidden" });
  await assert.rejects(send("POST", "/containers/task/kill"), { code: "forbidden" });
  await assert.rejects(send("GET", "/weft/bugreport"), { code: "forbidden" });
});
