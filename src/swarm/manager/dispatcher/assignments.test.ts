import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { aesSeal, MemoryStore } from "../../../lib/store/mod.ts";
import { type AssignmentChange, AssignmentChange_AssignmentAction } from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import { ConfigSchema, SecretSchema, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { ResourceType, TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { ObjectStore } from "../../shared/state/objects.ts";
import { AssignmentStreams } from "./assignment-streams.ts";
import { batchesOf, WorkerAssignments } from "./assignments.ts";

const signal = new AbortController().signal;

type TaskFields = Omit<MessageInitShape<typeof TaskSchema>, "$typeName" | "id" | "status">;

async function setUp() {
  const objects = await ObjectStore.load({
    store: new MemoryStore(),
    seal: aesSeal(new Uint8Array(32)),
    clock: systemClock,
  });
  const put = (id: string, state: TaskState, fields: TaskFields = {}) =>
    objects.write((draft) => draft.put("task", create(TaskSchema, { id, nodeId: "n", status: { state }, ...fields })));
  await objects.write((draft) => {
    for (const id of ["s1", "s2"]) draft.put("secret", create(SecretSchema, { id, spec: { data: Uint8Array.of(1) } }));
    draft.put("config", create(ConfigSchema, { id: "c1", spec: { data: Uint8Array.of(2) } }));
  });
  return { objects, put, worker: new WorkerAssignments("n") };
}

const reading = (secrets: readonly string[], configs: readonly string[] = []) => ({
  spec: {
    runtime: {
      case: "container" as const,
      value: {
        secrets: secrets.map((secretId) => ({ secretId })),
        configs: configs.map((configId) => ({ configId })),
      },
    },
  },
});

/** Shows changes as `+secret s1` and `-task t`. */
function shown(changes: readonly AssignmentChange[]): readonly string[] {
  return changes.map(({ action, assignment }) => {
    const sign = action === AssignmentChange_AssignmentAction.REMOVE ? "-" : "+";
    return `${sign}${assignment?.item.case} ${assignment?.item.value?.id}`;
  });
}

describe("WorkerAssignments", () => {
  it("sends tasks that may still pull with the login that is kept for the image's registry, the closest one", async () => {
    const { objects, put, worker } = await setUp();
    const pulling = (image: string, registryAuth = "own") => ({
      spec: { runtime: { case: "container" as const, value: { image, pullOptions: { registryAuth } } } },
    });
    const keep = (id: string, registry: string, data: string) =>
      objects.write((draft) => {
        const annotations = { name: id, labels: { "weft.registry": registry } };
        draft.put("secret", create(SecretSchema, { id, spec: { annotations, data: Buffer.from(data) } }));
      });
    const authOf = (id: string) => {
      const [change] = worker.changes(objects, [id]);
      const task = change?.assignment?.item.case === "task" ? change.assignment.item.value : undefined;
      const container = task?.spec?.runtime.case === "container" ? task.spec.runtime.value : undefined;
      const text = container?.pullOptions?.registryAuth ?? "";
      return text === "own" ? text : Buffer.from(text, "base64url").toString();
    };
    await keep("r1", "r.example:5000", "host's");
    await keep("r2", "r.example:5000/team", "team's");
    await put("other", TaskState.ASSIGNED, pulling("alpine"));
    assert.equal(authOf("other"), "own");
    await put("all", TaskState.ASSIGNED, pulling("r.example:5000/web:1"));
    assert.equal(authOf("all"), "host's");
    await put("team", TaskState.PREPARING, pulling(`r.example:5000/team/web@sha256:${"0".repeat(64)}`));
    assert.equal(authOf("team"), "team's");
    await put("runs", TaskState.RUNNING, pulling("r.example:5000/web:1"));
    assert.equal(authOf("runs"), "own");
    await keep("r1", "r.example:5000", "newer");
    await put("next", TaskState.ASSIGNED, pulling("r.example:5000/web:1"));
    assert.equal(authOf("next"), "newer");
    await objects.write((draft) => draft.delete("secret", "r1"));
    await put("last", TaskState.ASSIGNED, pulling("r.example:5000/web:1"));
    assert.equal(authOf("last"), "own");
    await put("odd", TaskState.ASSIGNED, pulling("Not an image"));
    assert.equal(authOf("odd"), "own");
  });

  it("sends no secret that is for managers only", async () => {
    const { objects, put, worker } = await setUp();
    const annotations = { name: "url", labels: { "weft.managers-only": "true" } };
    await objects.write((draft) => draft.put("secret", create(SecretSchema, { id: "url", spec: { annotations } })));
    await put("t", TaskState.ASSIGNED, reading(["s1", "url"]));
    assert.deepEqual(shown(worker.changes(objects, ["t"])), ["+secret s1", "+task t"]);
  });

  it("leaves out what is not assigned, and what is another node's", async () => {
    const { objects, put, worker } = await setUp();
    await put("t", TaskState.PENDING);
    await put("u", TaskState.RUNNING, { nodeId: "other" });
    assert.deepEqual(shown(worker.changes(objects, ["t", "u", "gone"])), []);
  });

  it("sends again what changed or is still ASSIGNED, and does not echo statuses", async () => {
    const { objects, put, worker } = await setUp();
    const next = async (state: TaskState, fields = {}) => {
      await put("t", state, fields);
      return shown(worker.changes(objects, ["t"]));
    };
    assert.deepEqual(await next(TaskState.ASSIGNED), ["+task t"]);
    assert.deepEqual(await next(TaskState.ASSIGNED), ["+task t"]);
    assert.deepEqual(await next(TaskState.RUNNING), []);
    assert.deepEqual(await next(TaskState.RUNNING, { desiredState: TaskState.SHUTDOWN }), ["+task t"]);
    await objects.write((draft) => draft.delete("task", "t"));
    assert.deepEqual(shown(worker.changes(objects, ["t"])), ["-task t"]);
    assert.deepEqual(shown(worker.changes(objects, ["t"])), []);
  });

  it("sends secrets and configs before the tasks that read them, once", async () => {
    const { objects, put, worker } = await setUp();
    await put("t", TaskState.ASSIGNED, reading(["s1"], ["c1"]));
    await put("u", TaskState.ASSIGNED, reading(["s1", "missing"]));
    const changes = worker.changes(objects, ["t", "u"]);
    assert.deepEqual(shown(changes), ["+secret s1", "+config c1", "+task t", "+task u"]);
    const [secret] = changes;
    assert.ok(secret?.assignment?.item.case === "secret");
    assert.deepEqual(secret.assignment.item.value.spec?.data, Uint8Array.of(1));
    await put("v", TaskState.ASSIGNED, reading(["s1", "s2"]));
    assert.deepEqual(shown(worker.changes(objects, ["v"])), ["+secret s2", "+task v"]);
  });

  it("takes them away once the last task that reads them has ended", async () => {
    const { objects, put, worker } = await setUp();
    await put("t", TaskState.ASSIGNED, reading(["s1"], ["c1"]));
    await put("u", TaskState.RUNNING, reading(["s1"]));
    worker.changes(objects, ["t", "u"]);
    await put("t", TaskState.COMPLETE, reading(["s1"], ["c1"]));
    const changes = worker.changes(objects, ["t"]);
    assert.deepEqual(shown(changes), ["-config c1"]);
    await objects.write((draft) => draft.delete("task", "u"));
    const removed = worker.changes(objects, ["u"]);
    assert.deepEqual(shown(removed), ["-task u", "-secret s1"]);
    const [, secret] = removed;
    assert.ok(secret?.assignment?.item.case === "secret");
    assert.equal(secret.assignment.item.value.spec, undefined, "only its id");
  });

  it("knows references outside containers, and hands over between tasks in one check", async () => {
    const { objects, put, worker } = await setUp();
    const resourceReferences = [
      { resourceId: "s2", resourceType: ResourceType.SECRET },
      { resourceId: "c1", resourceType: ResourceType.CONFIG },
      { resourceId: "t9", resourceType: ResourceType.TASK },
    ];
    await put("t", TaskState.RUNNING, { spec: { resourceReferences } });
    assert.deepEqual(shown(worker.changes(objects, ["t"])), ["+secret s2", "+config c1", "+task t"]);
    await put("t", TaskState.FAILED, { spec: { resourceReferences } });
    await put("u", TaskState.ASSIGNED, reading(["s2"]));
    assert.deepEqual(shown(worker.changes(objects, ["t", "u"])), ["+task u", "-config c1"]);
  });

  it("is cut into messages by number and by size", async () => {
    const { objects, worker } = await setUp();
    await objects.write((draft) => {
      for (let i = 0; i < 10; i++) {
        draft.put("secret", create(SecretSchema, { id: `big${i}`, spec: { data: new Uint8Array(500_000) } }));
        draft.put(
          "task",
          create(TaskSchema, {
            id: `b${i}`,
            nodeId: "n",
            status: { state: TaskState.ASSIGNED },
            ...reading([`big${i}`]),
          }),
        );
      }
      for (let i = 0; i < 230; i++)
        draft.put("task", create(TaskSchema, { id: `t${i}`, nodeId: "n", status: { state: TaskState.ASSIGNED } }));
    });
    const changes = worker.changes(
      objects,
      objects.tasksOf("node", "n").map(({ id }) => id),
    );
    const batches = batchesOf(changes);
    assert.deepEqual(batches.flat(), changes);
    assert.deepEqual(
      batches.map((batch) => batch.length),
      [4, 4, 100, 100, 42],
    );
  });
});

describe("AssignmentStreams", () => {
  /** The number of objects that are read for one change on one node. */
  async function looksOfOneChange(nodes: number, tasks: number): Promise<number> {
    const { objects, put } = await setUp();
    await objects.write((draft) => {
      for (let i = 0; i < tasks; i++) {
        const status = { state: TaskState.RUNNING };
        draft.put("task", create(TaskSchema, { id: `t${i}`, nodeId: i === 0 ? "n" : `n${i % nodes}`, status }));
      }
    });
    let looks = 0;
    const counting = {
      get: ((kind, id) => {
        looks++;
        return objects.get(kind, id);
      }) as typeof objects.get,
      list: objects.list.bind(objects),
      find: objects.find.bind(objects),
      follow: objects.follow.bind(objects),
      tasksOf: objects.tasksOf.bind(objects),
      holdersOf: objects.holdersOf.bind(objects),
      isClaimed: objects.isClaimed.bind(objects),
      isQuarantined: objects.isQuarantined.bind(objects),
    };
    const streams = new AssignmentStreams(counting, systemClock, []);
    objects.changes.listen((changes) => {
      for (const change of changes) streams.note(change);
    });
    const stop = new AbortController();
    const open = Array.from({ length: nodes }, (_, i) =>
      streams.stream({ nodeId: `n${i}`, isOurs: true }, stop.signal),
    );
    const stream = streams.stream({ nodeId: "n", isOurs: true }, stop.signal);
    for (const each of [...open, stream]) await each.next();
    const waiting = open.map((each) => each.next().catch(() => {}));
    looks = 0;
    counting.list = () => assert.fail("nothing is looked through");
    await put("t0", TaskState.RUNNING, { desiredState: TaskState.SHUTDOWN });
    assert.deepEqual(shown((await stream.next()).value?.changes ?? []), ["+task t0"]);
    stop.abort(new Error("done"));
    await Promise.all(waiting);
    return looks;
  }

  it("checks what changed, however many tasks and nodes there are", async () => {
    // The second lookup decides whether clients wait for the replacement.
    assert.equal(await looksOfOneChange(2, 10), 2);
    assert.equal(await looksOfOneChange(50, 1000), 2);
  });

  it("chains messages without a gap, whatever is in them", async () => {
    const { objects, put } = await setUp();
    const streams = new AssignmentStreams(objects, systemClock, []);
    objects.changes.listen((changes) => {
      for (const change of changes) streams.note(change);
    });
    const stream = streams.stream({ nodeId: "n", isOurs: true }, signal);
    const seen: string[] = [];
    const next = async () => {
      const { value } = await stream.next();
      seen.push(`${value?.appliesTo}>${value?.resultsIn}:${value?.changes.length}`);
    };
    await next();
    await put("t", TaskState.ASSIGNED);
    await next();
    await objects.write((draft) => {
      for (let i = 0; i < 150; i++)
        draft.put("task", create(TaskSchema, { id: `t${i}`, nodeId: "n", status: { state: TaskState.ASSIGNED } }));
    });
    await next();
    await next();
    assert.deepEqual(seen, [">1:0", "1>2:1", "2>3:100", "3>4:50"]);
  });
});
