import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { type Duration, durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { Code, type ConnectError } from "@connectrpc/connect";
import type { Clock } from "../../base/clock.ts";
import { systemClock } from "../../base/clock.ts";
import { silentLog } from "../../base/log.ts";
import { seededRandom } from "../../base/random.ts";
import { aesSeal, MemoryStore } from "../../store/mod.ts";
import { ObjectStore } from "../../swarm/state/objects.ts";
import {
  AssignmentChange_AssignmentAction,
  type SessionMessage,
  SessionRequestSchema,
  UpdateTaskStatusRequestSchema,
} from "../../wire/gen/swarm_dispatcher_pb.ts";
import { ClusterSchema, type Node, NodeSchema, TaskSchema } from "../../wire/gen/swarm_objects_pb.ts";
import {
  ManagerStatusSchema,
  NodeDescriptionSchema,
  NodeStatus_State,
  PeerSchema,
  TaskState,
  WeightedPeerSchema,
} from "../../wire/gen/swarm_types_pb.ts";
import { Dispatcher } from "./dispatcher.ts";

/** A clock whose timers fire on demand. */
function manualClock() {
  let now = 0;
  const timers = new Set<{ readonly at: number; readonly run: () => void }>();
  const clock: Clock = {
    ...systemClock,
    now: () => now,
    after(delayMs, run) {
      const timer = { at: now + delayMs, run };
      timers.add(timer);
      return { [Symbol.dispose]: () => timers.delete(timer) };
    },
  };
  const advance = (ms: number) => {
    const end = now + ms;
    for (;;) {
      const next = [...timers].sort((a, b) => a.at - b.at)[0];
      if (next === undefined || next.at > end) break;
      timers.delete(next);
      now = Math.max(now, next.at);
      next.run();
    }
    now = end;
  };
  /** Blocks the event loop: nothing runs for a while, then everything is late. */
  const block = (ms: number) => {
    now += ms;
  };
  return { clock, advance, block };
}

async function setUp(options: { readonly nodes?: readonly string[]; readonly periodMs?: number } = {}) {
  const { clock, advance, block } = manualClock();
  const store = new MemoryStore();
  const objects = await ObjectStore.load({ store, seal: aesSeal(new Uint8Array(32)), clock });
  await objects.write((draft) => {
    const { periodMs } = options;
    const spec = periodMs === undefined ? {} : { spec: { dispatcher: { heartbeatPeriod: durationFromMs(periodMs) } } };
    draft.put("cluster", create(ClusterSchema, { id: "c", rootCa: { caCert: Uint8Array.of(1) }, ...spec }));
    for (const id of options.nodes ?? ["n1", "n2"])
      draft.put("node", create(NodeSchema, { id, status: { state: NodeStatus_State.READY } }));
    draft.put(
      "task",
      create(TaskSchema, {
        id: "t1",
        nodeId: "n1",
        status: { state: TaskState.ASSIGNED },
        spec: { runtime: { case: "attachment", value: {} } },
      }),
    );
  });
  const peer = create(PeerSchema, { nodeId: "m", addr: "10.0.0.1:2377" });
  /** Hosts whose kernel answers, although their nodes are silent. */
  const awake = new Set<string>();
  const dispatcher = new Dispatcher({
    objects,
    clock,
    random: seededRandom(1),
    log: silentLog,
    managers: () => [
      create(WeightedPeerSchema, { peer, weight: 10n }),
      ...objects.list("node").flatMap(({ id: nodeId, managerStatus }) => {
        return managerStatus === undefined
          ? []
          : create(WeightedPeerSchema, { peer: { nodeId, addr: managerStatus.addr } });
      }),
    ],
    nodeId: "m",
    reallocate: () => {},
    probe: async (address) => (awake.has(address) ? "listening" : "silent"),
  });
  const stop = new AbortController();
  const session = async (nodeId: string, sessionId = "", isOurs = false, signal = stop.signal) => {
    const address = nodeId === "n1" ? "10.0.0.9" : `10.1.0.${nodeId.slice(1)}`;
    const stream = dispatcher.session(
      { nodeId, address, isOurs, advertised: isOurs ? `10.9.0.${nodeId.slice(1)}` : "" },
      create(SessionRequestSchema, { sessionId }),
      signal,
    );
    const first = await stream.next();
    assert.ok(first.done !== true);
    return { stream, message: first.value };
  };
  const stateOf = (id: string) => objects.get("node", id)?.status;
  const settle = () => objects.write(() => {});
  /** Makes the next write fail. */
  const failOnce = () => {
    const { commit } = store;
    store.commit = () => {
      store.commit = commit;
      return Promise.reject(new Error("the disk is full"));
    };
  };
  return { objects, failOnce, dispatcher, advance, block, awake, session, stateOf, settle, stop };
}

describe("Dispatcher", () => {
  it("registers a node: all five fields, READY with its address; the same session id goes on", async () => {
    const { session, stateOf, dispatcher } = await setUp();
    const { message } = await session("n1");
    assert.match(message.sessionId, /^[0-9a-z]{25}$/);
    assert.equal(message.node?.id, "n1");
    assert.deepEqual(
      message.managers.map(({ peer, weight }) => [peer?.addr, weight]),
      [["10.0.0.1:2377", 10n]],
    );
    assert.deepEqual(message.RootCA, Uint8Array.of(1));
    assert.equal(stateOf("n1")?.state, NodeStatus_State.READY);
    assert.equal(stateOf("n1")?.addr, "10.0.0.9");
    assert.equal((await session("n1", message.sessionId)).message.sessionId, message.sessionId);
    dispatcher[Symbol.dispose]();
  });

  it("lets what a node and its tasks say do nothing where others read it", async () => {
    const { dispatcher, objects, settle, stop } = await setUp();
    await objects.write((draft) => draft.put("task", create(TaskSchema, { id: "t1", nodeId: "n1" })));
    const caller = { nodeId: "n1", address: "10.0.0.9", isOurs: false, advertised: "" };
    const engine = { engineVersion: "20.10.24", labels: { "a\n": "\u001b[2J" } };
    const description = { hostname: "web1; echo\n$(id)", platform: { os: "linux", architecture: "x86\r" }, engine };
    const first = await dispatcher.session(caller, create(SessionRequestSchema, { description }), stop.signal).next();
    const reported = objects.get("node", "n1")?.description;
    assert.equal(reported?.hostname, "web1-echo-id-");
    assert.equal(reported?.platform?.architecture, "x86\\r");
    assert.deepEqual(reported?.engine?.labels, { "a\\n": "\\u001b[2J" });
    const status = { state: TaskState.FAILED, err: "no\u001b]0;x\u0007" };
    const { sessionId } = first.value as SessionMessage;
    dispatcher.updateTaskStatus(
      "n1",
      create(UpdateTaskStatusRequestSchema, { sessionId, updates: [{ taskId: "t1", status }] }),
    );
    await settle();
    assert.equal(objects.get("task", "t1")?.status?.err, "no\\u001b]0;x\\u0007");
    dispatcher[Symbol.dispose]();
  });

  it("notifies every node of managers that come, move and go, and of nothing else", async () => {
    const { session, objects, dispatcher } = await setUp();
    const first = await session("n1");
    const reported: string[] = [];
    const listening = (async () => {
      for await (const { managers } of first.stream) reported.push(managers.map(({ peer }) => peer?.addr).join());
    })();
    const change = async (fields: Partial<Node>) => {
      await objects.write((draft) => draft.put("node", { ...(draft.get("node", "n2") as Node), ...fields }));
      await nextTurn();
    };
    const at = (addr: string) => ({ managerStatus: create(ManagerStatusSchema, { addr }) });
    await change(at("10.1.0.2:2377"));
    await change({ description: create(NodeDescriptionSchema, { hostname: "two" }) });
    await change(at("10.1.0.3:2377"));
    await change({ managerStatus: undefined } as Partial<Node>);
    assert.deepEqual(reported, ["10.0.0.1:2377,10.1.0.2:2377", "10.0.0.1:2377,10.1.0.3:2377", "10.0.0.1:2377"]);
    dispatcher[Symbol.dispose]();
    await assert.rejects(listening, /dispatcher is stopped/);
  });

  it("marks a node down after three periods without a heartbeat, and ends its streams", async () => {
    const { session, stateOf, dispatcher, advance, settle } = await setUp();
    const { stream, message } = await session("n1");
    advance(14_000);
    const period = durationMs(dispatcher.heartbeat("n1", message.sessionId).period as Duration);
    assert.ok(period >= 4500 && period < 5500);
    advance(13_000);
    await settle();
    assert.equal(stateOf("n1")?.state, NodeStatus_State.READY);
    const next = stream.next().then(
      () => assert.fail("ends"),
      (error: ConnectError) => error,
    );
    advance(4000);
    await settle();
    assert.equal(stateOf("n1")?.state, NodeStatus_State.DOWN);
    assert.equal(stateOf("n1")?.message, "heartbeat failure");
    assert.equal((await next).code, Code.Aborted);
    assert.throws(() => dispatcher.heartbeat("n1", message.sessionId), /node not registered/);
    dispatcher[Symbol.dispose]();
  });

  it("gives known nodes a longer grace after its own start", async () => {
    const { dispatcher, stateOf, advance, settle, session } = await setUp();
    await dispatcher.start();
    assert.equal(stateOf("n1")?.state, NodeStatus_State.UNKNOWN);
    await session("n2");
    advance(29_000);
    await settle();
    assert.equal(stateOf("n1")?.state, NodeStatus_State.UNKNOWN);
    advance(2000);
    await settle();
    assert.equal(stateOf("n1")?.state, NodeStatus_State.DOWN);
    dispatcher[Symbol.dispose]();
  });

  it("refuses unknown nodes, wrong sessions and too many registrations", async () => {
    const { dispatcher, session, advance } = await setUp();
    await assert.rejects(session("nobody"), /node not registered/);
    await session("n1");
    assert.throws(() => dispatcher.heartbeat("n1", "other"), /session invalid/);
    await session("n1");
    await session("n1");
    await assert.rejects(session("n1"), /node n1 exceeded rate limit count of registrations/);
    for (let i = 0; i < 20; i++) await session("n2", "", true);
    await assert.rejects(session("n2", "", true), /node n2 exceeded rate limit count of registrations/);
    advance(8_001);
    await session("n1");
    dispatcher[Symbol.dispose]();
  });

  it("lets a node that registered too often in again, though it kept asking", async () => {
    const { session, advance } = await setUp();
    for (let i = 0; i < 3; i++) await session("n1");
    for (let i = 0; i < 4; i++) {
      await assert.rejects(session("n1"), /exceeded rate limit/);
      advance(2000);
    }
    advance(1);
    await session("n1");
  });

  it("takes statuses upwards only, of own tasks only, and forgets attachments that ended", async () => {
    const { dispatcher, session, objects, settle } = await setUp();
    const one = (await session("n1")).message.sessionId;
    const two = (await session("n2")).message.sessionId;
    const update = (sessionId: string, state: TaskState) =>
      create(UpdateTaskStatusRequestSchema, {
        sessionId,
        updates: [
          { taskId: "t1", status: { state } },
          { taskId: "unknown", status: { state } },
        ],
      });
    dispatcher.updateTaskStatus("n1", update(one, TaskState.RUNNING));
    await settle();
    assert.equal(objects.get("task", "t1")?.status?.state, TaskState.RUNNING);
    assert.equal(objects.get("task", "t1")?.status?.appliedBy, "m");
    dispatcher.updateTaskStatus("n1", update(one, TaskState.PREPARING));
    await settle();
    assert.equal(objects.get("task", "t1")?.status?.state, TaskState.RUNNING);
    assert.throws(
      () => dispatcher.updateTaskStatus("n2", update(two, TaskState.FAILED)),
      (error: ConnectError) => error.code === Code.PermissionDenied,
    );
    dispatcher.updateTaskStatus("n1", update(one, TaskState.SHUTDOWN));
    await settle();
    assert.equal(objects.get("task", "t1"), undefined);
    dispatcher[Symbol.dispose]();
  });

  it("stores very many statuses in several writes", async () => {
    const { dispatcher, session, objects, settle } = await setUp();
    const { message } = await session("n1");
    const ids = Array.from({ length: 1200 }, (_, i) => `many${i}`);
    await objects.write((draft) => {
      for (const id of ids) draft.put("task", create(TaskSchema, { id, nodeId: "n1", serviceId: "s" }));
    });
    const sizes: number[] = [];
    objects.changes.listen((changes) => sizes.push(changes.length));
    const updates = ids.map((taskId) => ({ taskId, status: { state: TaskState.RUNNING } }));
    dispatcher.updateTaskStatus("n1", create(UpdateTaskStatusRequestSchema, { sessionId: message.sessionId, updates }));
    for (let i = 0; i < 3; i++) await settle();
    assert.deepEqual(sizes, [512, 512, 176]);
    assert.ok(ids.every((id) => objects.get("task", id)?.status?.state === TaskState.RUNNING));
  });

  it("streams assignments: first all, then each change with an unbroken chain of references", async () => {
    const { dispatcher, session, objects, stop } = await setUp();
    const sessionId = (await session("n1")).message.sessionId;
    const stream = dispatcher.assignments({ nodeId: "n1", sessionId, isOurs: true }, stop.signal);
    const first = (await stream.next()).value;
    assert.deepEqual([first?.appliesTo, first?.resultsIn, first?.changes.length], ["", "1", 1]);
    await objects.write((draft) => draft.delete("task", "t1"));
    const second = (await stream.next()).value;
    assert.deepEqual([second?.appliesTo, second?.resultsIn], ["1", "2"]);
    assert.equal(second?.changes[0]?.action, AssignmentChange_AssignmentAction.REMOVE);
    stop.abort(new Error("done"));
    await assert.rejects(stream.next(), /done/);
    dispatcher[Symbol.dispose]();
  });

  describe("with agents of our own", () => {
    const nodes = ["n1", "n2", "n3", "n4"];

    /** Sessions of all nodes; `beat` lets time go by while those named send heartbeats. */
    async function swarm(options: { readonly periodMs?: number } = {}) {
      const world = await setUp({ nodes, ...options });
      const ids = new Map<string, string>();
      const reported = new Map<string, readonly string[]>();
      const ends = new Map<string, AbortController>();
      const join = async (nodeId: string) => {
        const end = new AbortController();
        ends.set(nodeId, end);
        const { stream, message } = await world.session(nodeId, ids.get(nodeId) ?? "", true, end.signal);
        ids.set(nodeId, message.sessionId);
        reported.set(nodeId, message.weftUnreachable);
        void (async () => {
          for await (const { weftUnreachable } of stream) reported.set(nodeId, weftUnreachable);
        })().catch(() => {});
      };
      for (const nodeId of nodes) await join(nodeId);
      const beat = async (ms: number, living: readonly string[]) => {
        for (let left = ms; left > 0; left -= 100) {
          world.advance(100);
          if (left % 500 === 0) for (const id of living) world.dispatcher.heartbeat(id, ids.get(id) ?? "");
          await world.settle();
          await nextTurn();
        }
      };
      const isReady = (id: string) => world.stateOf(id)?.state === NodeStatus_State.READY;
      return { ...world, ids, told: reported, ends, join, beat, isReady };
    }

    it("requests a heartbeat every half second, of foreign ones every five", async () => {
      const { dispatcher, ids, session } = await swarm();
      const periodOf = (id: string) => durationMs(dispatcher.heartbeat(id, ids.get(id) ?? "").period as Duration);
      assert.ok(periodOf("n1") >= 450 && periodOf("n1") <= 550);
      ids.set("n1", (await session("n1")).message.sessionId);
      assert.ok(periodOf("n1") >= 4500);
    });

    it("has a node down after three periods of the user's own, however often its heartbeats come", async () => {
      for (const periodMs of [1000, 20_000]) {
        const { told: reported, beat, isReady } = await swarm({ periodMs });
        await beat(2000, nodes.slice(1));
        assert.deepEqual(reported.get("n2"), ["10.9.0.1"]);
        await beat(3 * periodMs - 2500, nodes.slice(1));
        assert.ok(isReady("n1"));
        await beat(1000, nodes.slice(1));
        assert.ok(!isReady("n1"));
      }
    });

    it("notifies the others of a host that lost its power, has it down after Docker's time, and takes that back when it returns", async () => {
      const { told: reported, beat, isReady, stateOf, join } = await swarm();
      await beat(2000, nodes.slice(1));
      assert.deepEqual(reported.get("n2"), ["10.9.0.1"], "by the address it advertised");
      await beat(12_500, nodes.slice(1));
      assert.ok(isReady("n1"), "what it runs is not replaced for a pause");
      await beat(1000, nodes.slice(1));
      assert.equal(stateOf("n1")?.state, NodeStatus_State.DOWN);
      assert.equal(stateOf("n1")?.message, "heartbeat failure");
      assert.deepEqual(reported.get("n3"), ["10.9.0.1"], "while what it ran may still be named somewhere");
      await join("n1");
      await beat(100, nodes);
      assert.ok(isReady("n1"));
      for (const node of nodes) assert.deepEqual(reported.get(node), []);
    });

    it("leaves a node alone whose weftd was stopped or killed, until Docker would give it up", async () => {
      const { told: reported, beat, isReady, ends, dispatcher } = await swarm();
      ends.get("n1")?.abort(new Error("reset"));
      await beat(14_000, nodes.slice(1));
      assert.ok(isReady("n1"));
      assert.deepEqual(reported.get("n2"), []);
      await beat(1500, nodes.slice(1));
      assert.ok(!isReady("n1"));
      dispatcher[Symbol.dispose]();
    });

    it("leaves a node whose weftd is being restarted alone for a minute, while its host runs", async () => {
      for (const hostRuns of [true, false]) {
        const { beat, isReady, ends, ids, awake, dispatcher } = await swarm();
        if (hostRuns) awake.add("10.0.0.9");
        dispatcher.awaitReturn("n1", ids.get("n1") ?? "");
        ends.get("n1")?.abort(new Error("reset"));
        await beat(14_000, nodes.slice(1));
        assert.ok(isReady("n1"));
        await beat(44_000, nodes.slice(1));
        assert.equal(isReady("n1"), hostRuns);
        await beat(3000, nodes.slice(1));
        assert.ok(!isReady("n1"));
        dispatcher[Symbol.dispose]();
      }
    });

    it("takes a stream that is opened anew for no end", async () => {
      const { beat, told: reported, ends, join } = await swarm();
      const before = ends.get("n1");
      await join("n1");
      before?.abort(new Error("reset"));
      await beat(2000, nodes.slice(1));
      assert.deepEqual(reported.get("n2"), ["10.9.0.1"], "it fell silent later");
    });

    it("waits for a stuck process on a host that answers, and for itself", async () => {
      const { told: reported, beat, isReady, awake, block } = await swarm();
      awake.add("10.0.0.9");
      await beat(8000, nodes.slice(1));
      assert.ok(isReady("n1"));
      block(20_000);
      await beat(500, nodes);
      for (const node of nodes) assert.ok(isReady(node));
      assert.deepEqual(reported.get("n2"), []);
    });

    it("requests fewer heartbeats while it is late itself", async () => {
      const { dispatcher, ids, beat, block } = await swarm();
      const periodMs = () => durationMs(dispatcher.heartbeat("n1", ids.get("n1") ?? "").period ?? assert.fail());
      for (let times = 0; times < 10; times++) {
        block(1000);
        await beat(100, nodes);
      }
      assert.ok(periodMs() > 4000);
      await beat(10_000, nodes);
      assert.ok(periodMs() < 600);
    });

    it("calls a node that leaves down at once", async () => {
      const { dispatcher, ids, beat, isReady, told: reported } = await swarm();
      dispatcher.goodbye("n1", ids.get("n1") ?? "");
      await beat(100, []);
      assert.ok(!isReady("n1"));
      assert.deepEqual(reported.get("n2"), ["10.9.0.1"]);
    });

    it("forgets a node that is removed, and does not blame a new one on the same address", async () => {
      const { dispatcher, objects, ids, beat, told: reported } = await swarm();
      dispatcher.goodbye("n1", ids.get("n1") ?? "");
      await beat(100, []);
      await objects.write((draft) => draft.delete("node", "n1"));
      await beat(100, []);
      assert.deepEqual(reported.get("n2"), []);
    });
  });

  it("stores what becomes of a lost node a second later if it cannot at once", async () => {
    const { objects, session, advance, settle, stateOf, dispatcher, failOnce } = await setUp();
    await session("n1");
    failOnce();
    advance(20_000);
    await assert.rejects(settle());
    assert.equal(stateOf("n1")?.state, NodeStatus_State.READY);
    advance(1000);
    await settle();
    assert.equal(stateOf("n1")?.state, NodeStatus_State.DOWN);
    await nextTurn();
    failOnce();
    advance(24 * 3_600_000);
    await assert.rejects(settle());
    assert.notEqual(objects.get("task", "t1"), undefined);
    advance(1000);
    await settle();
    assert.equal(objects.get("task", "t1"), undefined);

    await session("n2");
    failOnce();
    advance(20_000);
    await assert.rejects(settle());
    dispatcher[Symbol.dispose]();
    advance(1000);
    await settle();
    assert.equal(stateOf("n2")?.state, NodeStatus_State.READY, "what is closed writes nothing");
  });

  it("gives up what ran on a node that was down for a day", async () => {
    const { objects, session, advance, settle } = await setUp();
    await session("n1");
    const task = (id: string, state: TaskState) =>
      create(TaskSchema, { id, nodeId: "n1", serviceId: "s", status: { state, message: "before" } });
    await objects.write((draft) => {
      draft.put("task", task("running", TaskState.RUNNING));
      draft.put("task", task("ended", TaskState.COMPLETE));
    });
    advance(20_000);
    await settle();
    advance(23 * 3_600_000);
    await settle();
    assert.equal(objects.get("task", "running")?.status?.state, TaskState.RUNNING);
    advance(2 * 3_600_000);
    await settle();
    assert.equal(objects.get("task", "running")?.status?.state, TaskState.ORPHANED);
    assert.equal(objects.get("task", "ended")?.status?.state, TaskState.COMPLETE);
    assert.equal(objects.get("task", "t1"), undefined, "an attachment goes");
  });
});
