import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { create } from "@bufbuild/protobuf";
import { Code, type ConnectError } from "@connectrpc/connect";
import { systemClock } from "../../../lib/base/clock.ts";
import { seededRandom } from "../../../lib/base/random.ts";
import { aesSeal, MemoryStore } from "../../../lib/store/mod.ts";
import {
  LogStream,
  type PublishLogsMessage,
  PublishLogsMessageSchema,
  type SubscriptionMessage,
} from "../../../lib/wire/gen/swarm_logbroker_pb.ts";
import { NodeSchema, ServiceSchema, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { ServiceLogLine, ServiceLogOptions } from "../../shared/node-streams.ts";
import { ObjectStore } from "../../shared/state/objects.ts";
import { NodeLogBroker } from "./log-broker.ts";
import { encodeLogOptions } from "./log-lines.ts";

const everything: ServiceLogOptions = { stdout: true, stderr: true, follow: false, tail: undefined, since: undefined };
const selector = { serviceIds: ["s"], taskIds: [] };
const sleepMs = (ms: number) => systemClock.sleep(ms, new AbortController().signal);

async function setUp(nodes: readonly string[]) {
  const objects = await ObjectStore.load({
    store: new MemoryStore(),
    seal: aesSeal(new Uint8Array(32)),
    clock: systemClock,
  });
  const putTask = (id: string, nodeId: string, state: TaskState = TaskState.RUNNING) =>
    objects.write((draft) => draft.put("task", create(TaskSchema, { id, nodeId, serviceId: "s", status: { state } })));
  for (const node of nodes) {
    const description = { hostname: `host-${node}` };
    await objects.write((draft) => draft.put("node", create(NodeSchema, { id: node, description })));
    await putTask(`t-${node}`, node);
  }
  const broker = new NodeLogBroker({ objects, clock: systemClock, random: seededRandom(1) });
  /** Acts as a node's agent. The requests that it gets go into `asked`. */
  const listen = (nodeId: string) => {
    const stop = new AbortController();
    const requested: SubscriptionMessage[] = [];
    const done = (async () => {
      for await (const message of broker.listen(nodeId, stop.signal)) requested.push(message);
    })();
    return { requested, done, stop: () => stop.abort(new Error("gone")) };
  };
  return { objects, broker, putTask, listen };
}

function lines(nodeId: string, subscriptionId: string, ...texts: readonly [at: number, text: string][]) {
  return create(PublishLogsMessageSchema, {
    subscriptionId,
    messages: texts.map(([seconds, text]) => ({
      context: { nodeId, taskId: `t-${nodeId}`, serviceId: "s" },
      timestamp: { seconds: BigInt(seconds), nanos: 5 },
      stream: LogStream.STDERR,
      data: new TextEncoder().encode(text),
      attrs: [{ key: "k", value: "v" }],
    })),
  });
}

const end = (subscriptionId: string) => create(PublishLogsMessageSchema, { subscriptionId, close: true });

async function* sending(...messages: readonly PublishLogsMessage[]) {
  yield* messages;
}

/** Reads lines in the background. */
function reading(source: AsyncIterable<ServiceLogLine>) {
  const got: ServiceLogLine[] = [];
  const done = (async () => {
    for await (const line of source) got.push(line);
  })();
  const texts = () => got.map(({ taskId, data }) => `${taskId}: ${new TextDecoder().decode(data).trimEnd()}`);
  return { got, done, texts };
}

describe("NodeLogBroker", () => {
  it("asks every node for the logs of removed tasks, and names one that cannot answer", async (t) => {
    const { broker, listen, objects } = await setUp(["a", "b"]);
    await objects.write((draft) => {
      const annotations = { name: "s", labels: { "weft.logs.keep": "7d" } };
      draft.put("service", create(ServiceSchema, { id: "s", spec: { annotations } }));
      for (const id of ["t-a", "t-b"]) draft.delete("task", id);
    });
    const agent = listen("a");
    assert.deepEqual(await Array.fromAsync(broker.subscribe(selector, everything, t.signal)), []);
    const read = reading(broker.subscribe(selector, { ...everything, removedTasks: true }, t.signal));
    await sleepMs(1);
    const { id, options } = agent.requested[0] ?? assert.fail("the node was not asked");
    assert.equal(options?.weftRemovedTasks, true);
    await broker.publish("a", sending(lines("a", id, [1, "the error\n"]), end(id)));
    await read.done;
    assert.match(read.texts().join("\n"), /^: warning: .* \(host-b\) is not available\nt-a: the error$/);
  });

  it("asks the nodes concerned and merges what they send, until all have", async () => {
    const { broker, listen, putTask } = await setUp(["a", "b"]);
    await putTask("t-c", "c", TaskState.PREPARING);
    const agents = [listen("a"), listen("b"), listen("c")] as const;
    const read = reading(broker.subscribe(selector, { ...everything, tail: 3 }, new AbortController().signal));
    await sleepMs(1);
    const [message] = agents[0].requested;
    assert.ok(message !== undefined);
    assert.deepEqual(message.selector?.serviceIds, ["s"]);
    assert.equal(message.options?.tail, -4n);
    assert.deepEqual(message.options?.streams, [LogStream.STDOUT, LogStream.STDERR]);
    assert.equal(agents[2].requested.length, 0, "it has not run yet");
    await broker.publish("a", sending(lines("a", message.id, [1, "one\n"]), end(message.id)));
    await broker.publish("b", sending(lines("b", message.id, [2, "two\n"], [3, "three\n"]), end(message.id)));
    await read.done;
    assert.deepEqual(read.texts(), ["t-a: one", "t-b: two", "t-b: three"]);
    const [first] = read.got;
    assert.deepEqual([first?.nodeId, first?.serviceId, first?.stream], ["a", "s", "stderr"]);
    assert.equal(first?.time, "1970-01-01T00:00:01.000000005Z");
    assert.deepEqual(first?.attributes, { k: "v" });
    await sleepMs(1);
    assert.deepEqual(
      agents[1].requested.map(({ close }) => close),
      [false, true],
    );
  });

  it("asks for the log of a task that still waits for its port or its health check", async (t) => {
    const { broker, listen, putTask } = await setUp(["a"]);
    await putTask("t-a", "a", TaskState.STARTING);
    const agent = listen("a");
    const read = reading(broker.subscribe(selector, everything, t.signal));
    await sleepMs(1);
    const { id } = agent.requested[0] ?? assert.fail("the node was not asked");
    await broker.publish("a", sending(lines("a", id, [1, "listening on 127.0.0.1\n"]), end(id)));
    await read.done;
    assert.deepEqual(read.texts(), ["t-a: listening on 127.0.0.1"]);
  });

  it("does not wait for a node that is away or goes away, and says so for each of its tasks", async () => {
    const { broker, listen, putTask } = await setUp(["a", "dead", "dying"]);
    await putTask("t-second", "dead", TaskState.FAILED);
    const a = listen("a");
    const dying = listen("dying");
    const read = reading(broker.subscribe(selector, everything, new AbortController().signal));
    await sleepMs(1);
    const id = a.requested[0]?.id ?? "";
    await broker.publish("a", sending(lines("a", id, [1, "one\n"]), end(id)));
    dying.stop();
    await read.done;
    const reason = "warning: incomplete log stream. some logs could not be retrieved: node";
    assert.deepEqual(read.texts(), [
      `t-dead: ${reason} dead (host-dead) is not available`,
      `t-second: ${reason} dead (host-dead) is not available`,
      "t-a: one",
      `t-dying: ${reason} dying (host-dying) disconnected unexpectedly`,
    ]);
  });

  it("follows: tasks on further nodes, and a node that comes back sends only what is new", async () => {
    const { broker, listen, putTask } = await setUp(["a"]);
    const first = listen("a");
    const b = listen("b");
    const stop = new AbortController();
    const read = reading(broker.subscribe(selector, { ...everything, follow: true }, stop.signal));
    await sleepMs(1);
    const id = first.requested[0]?.id ?? "";
    await assert.rejects(
      broker.publish(
        "a",
        (async function* () {
          yield lines("a", id, [1, "one\n"], [2, "two\n"]);
          throw new Error("reset");
        })(),
      ),
    );
    first.stop();
    await first.done;
    const again = listen("a");
    await sleepMs(1);
    assert.equal(again.requested[0]?.options?.since?.seconds, 2n);
    const publishing = broker.publish("a", sending(lines("a", id, [2, "two\n"], [3, "three\n"])));
    await putTask("t-b", "b", TaskState.ASSIGNED);
    await sleepMs(1);
    assert.equal(b.requested[0]?.id, id);
    await broker.publish("b", sending(lines("b", id, [4, "four\n"]), end(id)));
    await publishing;
    await sleepMs(1);
    stop.abort(new Error("enough"));
    await assert.rejects(read.done, /enough/);
    assert.deepEqual(
      read.texts().filter((text) => !text.includes("warning")),
      ["t-a: one", "t-a: two", "t-a: three", "t-b: four"],
    );
    assert.equal(read.texts().filter((text) => text.includes("t-a: warning")).length, 2, "once for each gap");
    await assert.rejects(broker.publish("b", sending(end(id))), (error: ConnectError) => error.code === Code.NotFound);
  });

  it("takes no lines of another node", async () => {
    const { broker, listen } = await setUp(["a"]);
    const a = listen("a");
    const read = reading(broker.subscribe(selector, everything, new AbortController().signal));
    await sleepMs(1);
    const id = a.requested[0]?.id ?? "";
    await assert.rejects(
      broker.publish("a", sending(lines("b", id, [1, "forged"]))),
      (error: ConnectError) => error.code === Code.PermissionDenied,
    );
    await read.done;
  });

  it("slows the node to its reader, and carries 100,000 lines within a minute", async () => {
    const { broker, listen } = await setUp(["a"]);
    const a = listen("a");
    const stream = broker.subscribe(selector, everything, new AbortController().signal)[Symbol.asyncIterator]();
    const first = stream.next();
    await sleepMs(1);
    const id = a.requested[0]?.id ?? "";
    let sent = 0;
    const many = async function* () {
      for (; sent < 100_000; sent += 10) {
        const batch = Array.from({ length: 10 }, (_, i): [number, string] => [sent + i + 1, `line ${sent + i}\n`]);
        yield lines("a", id, ...batch);
      }
      yield end(id);
    };
    const start = performance.now();
    const publishing = broker.publish("a", many());
    await first;
    await sleepMs(20);
    assert.ok(sent <= 4100, `the node went ahead by ${sent} lines`);
    let got = 1;
    while ((await stream.next()).done !== true) got++;
    await publishing;
    assert.equal(got, 100_000);
    assert.ok(performance.now() - start < 60_000);
  });
});

describe("encodeLogOptions()", () => {
  it("has engines' own way of encoding the tail, and times to the nanosecond", () => {
    const options = encodeLogOptions({
      ...everything,
      stderr: false,
      tail: 0,
      since: "2026-01-02T03:04:05.000000007Z",
    });
    assert.equal(options.tail, -1n);
    assert.deepEqual(options.streams, [LogStream.STDOUT]);
    assert.deepEqual([options.since?.seconds, options.since?.nanos], [1767323045n, 7]);
    assert.equal(encodeLogOptions(everything).tail, 0n);
  });

  it("takes no lines of tasks that are another node's, or that nobody requested", async () => {
    const { broker, objects, listen } = await setUp(["n1", "n2"]);
    await objects.write((draft) =>
      draft.put(
        "task",
        create(TaskSchema, { id: "other", nodeId: "n1", serviceId: "o", status: { state: TaskState.RUNNING } }),
      ),
    );
    const nodes = [listen("n1"), listen("n2")];
    const read = reading(broker.subscribe(selector, everything, new AbortController().signal));
    while (nodes.some(({ requested }) => requested.length === 0)) await sleepMs(1);
    const id = nodes[0]?.requested[0]?.id ?? "";
    const text = (nodeId: string, taskId: string, serviceId: string, data: string) => ({
      context: { nodeId, taskId, serviceId },
      data: new TextEncoder().encode(data),
    });
    const messages = [
      text("n1", "t-n2", "s", "as the other node's"),
      text("n1", "other", "s", "of another service"),
      text("n1", "gone", "s", "of one forgotten"),
      text("n1", "t-n1", "s", "own"),
    ];
    await broker.publish("n1", sending(create(PublishLogsMessageSchema, { subscriptionId: id, messages }), end(id)));
    await broker.publish("n2", sending(end(id)));
    await read.done;
    assert.deepEqual(read.texts(), ["gone: of one forgotten", "t-n1: own"]);
    for (const node of nodes) node.stop();
    broker[Symbol.dispose]();
  });
});
