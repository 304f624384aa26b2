import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Hub } from "../../../lib/base/async.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { manualTimers } from "../../../lib/base/testing-clock.ts";
import { resyncTimeoutMs } from "../../gossip/mod.ts";
import { type KernelObject, lateTablePrefix, openFakeKernel } from "../../kernel/mod.ts";
import { RestartBarrier } from "./restart-barrier.ts";

const signal = new AbortController().signal;
const ns = { path: "/ns/client" };
const table = { family: "ip", name: lateTablePrefix, body: "set learntTasks { type ipv4_addr; }" } as const;
const [old, current] = ["10.0.0.5", "10.0.0.6"];

function tablesOf({ isWhole }: { readonly isWhole: boolean }): readonly KernelObject[] {
  return [{ kind: "nft-table", ns, table: { ...table, isWhole } }];
}

function element(key: string): KernelObject {
  return { kind: "nft-element", ns, element: { family: "ip", table: table.name, set: "learntTasks", key } };
}

/** A process whose predecessor has left a table with the `old` task in the sandbox `client`. */
async function restarted({ knowsAbsentNodes = true } = {}) {
  const namespace = [{ kind: "netns", ...ns }] as const;
  const before = openFakeKernel();
  await before.reconcile("sandbox", namespace, signal);
  await before.reconcile("tasks", [...tablesOf({ isWhole: true }), element(old)], signal);
  const kernel = before.restart();
  await kernel.reconcile("sandbox", namespace, signal);

  const synced = new Hub<string>();
  const whenSynced = (networkId: string, listener: () => void) =>
    synced.listen((id) => {
      if (id === networkId) listener();
    });
  const { clock, advanceInTurns } = manualTimers();
  const barrier = new RestartBarrier({ kernel, peerTable: { whenSynced, knowsAbsentNodes }, clock, log: silentLog });

  return {
    kernel,
    barrier,
    advanceInTurns,
    sync: (networkId: string) => synced.emit(networkId),
    tasks: () => kernel.elements(ns, table, "learntTasks"),
    recover: async () => {
      await kernel.sweep("/ns", signal);
      barrier.recovered();
    },
  };
}

/** The unit of the sandbox `client`. It says what it wants again when the barrier calls it. */
function clientUnit(barrier: RestartBarrier, { isAdopted = true } = {}) {
  using _adoption = isAdopted ? barrier.adopt("client") : undefined;
  let repeat = async () => false;
  const unit = barrier.openUnit({ sandboxId: "client", repeat: () => void repeat() });
  const want = (networks: readonly string[], tasks: readonly string[]) => {
    const tables = tablesOf({ isWhole: true });
    const objects = tasks.length > 0 ? [...tables, ...tasks.map(element)] : [];
    repeat = () => unit.reconcile({ name: "tasks", networks, objects, tables }, signal);
    return repeat();
  };
  return { want };
}

function hasResolved(promise: Promise<void>): Promise<boolean> {
  return Promise.race([promise.then(() => true), nextTurn(false)]);
}

for (const order of [
  ["recovery", "a", "b"],
  ["a", "b", "recovery"],
]) {
  test(`a unit's last change is applied when all of ${order.join(", ")} have come, however long that takes`, async () => {
    const { barrier, sync, recover, tasks, advanceInTurns } = await restarted();
    const { want } = clientUnit(barrier);
    assert.equal(await want(["a", "b"], ["10.0.0.9"]), false);
    assert.equal(await want(["a", "b"], [current]), false);
    const released = barrier.released("a");

    for (const event of order) {
      await advanceInTurns(10 * resyncTimeoutMs);
      assert.deepEqual([tasks(), await hasResolved(released)], [[old], false], `before ${event}`);
      if (event === "recovery") await recover();
      else sync(event);
    }
    await released;
    assert.deepEqual(tasks(), [current]);
    assert.equal(await want(["a", "b", "new"], [old]), true, "later changes wait for no network");
  });
}

test("a table that its unit no longer wants goes when the network is known", async () => {
  const { kernel, barrier, sync, recover, tasks } = await restarted();
  await clientUnit(barrier).want(["a"], []);
  await recover();
  assert.deepEqual(tasks(), [old]);
  sync("a");
  await barrier.released("a");
  assert.deepEqual(kernel.tables(ns), []);
});

test("a sandbox that is not being adopted waits for nothing", async () => {
  const { barrier, tasks } = await restarted();
  barrier.adopt("client")[Symbol.dispose]();
  assert.equal(await clientUnit(barrier, { isAdopted: false }).want(["a"], [current]), true);
  assert.deepEqual(tasks(), [current]);
});

test("a unit does not wait for a network that it has left", async () => {
  const { barrier, sync, recover, tasks } = await restarted();
  const { want } = clientUnit(barrier);
  await want(["a", "silent"], [current]);
  await recover();
  sync("a");
  assert.equal(await hasResolved(barrier.released("a")), false);
  assert.equal(await want(["a"], [current]), true);
  assert.deepEqual([tasks(), await hasResolved(barrier.released("silent"))], [[current], true]);
});

test("a unit stays held back while the kernel refuses its change", async (t) => {
  const { kernel, barrier, sync, recover } = await restarted();
  const unit = barrier.openUnit({ repeat() {} });
  const wanted = { name: "tasks", networks: ["a"], objects: [], tables: tablesOf({ isWhole: true }) };
  await unit.reconcile(wanted, signal);
  await recover();
  sync("a");
  const refusing = t.mock.method(kernel, "reconcile", () => Promise.reject(new Error("refused")));
  await assert.rejects(unit.reconcile(wanted, signal), /refused/);
  assert.equal(await hasResolved(barrier.released("a")), false);
  refusing.mock.restore();
  await unit.reconcile(wanted, signal);
  assert.deepEqual([kernel.tables(ns), await hasResolved(barrier.released("a"))], [[], true]);
});

test("a network is released by the removal of its held unit", async () => {
  const { barrier, recover } = await restarted();
  const unit = barrier.openUnit({ repeat() {} });
  unit.change(["a"], () => assert.fail("the change is not held back"));
  assert.equal(await hasResolved(barrier.released("other")), false, "before recovery any unit may come");
  await recover();
  assert.equal(await hasResolved(barrier.released("other")), true);
  const released = barrier.released("a");
  assert.equal(await hasResolved(released), false);
  unit.close();
  assert.equal(await hasResolved(released), true);
});

for (const knowsAbsentNodes of [true, false]) {
  const moment = knowsAbsentNodes ? "when the network is known" : "a timeout later, without absent nodes' records";
  test(`additions apply at once, and the rest is swept ${moment}`, async () => {
    const { kernel, barrier, sync, recover, tasks, advanceInTurns } = await restarted({ knowsAbsentNodes });
    await kernel.reconcile("tasks", [...tablesOf({ isWhole: false }), element(current)], signal);
    barrier.sweep("a", (until) => kernel.sweepPeers(ns, until));
    await recover();
    await advanceInTurns(10 * resyncTimeoutMs);
    assert.deepEqual(tasks(), [old, current]);
    sync("a");
    await advanceInTurns(resyncTimeoutMs - 1);
    assert.deepEqual(tasks(), knowsAbsentNodes ? [current] : [old, current]);
    await advanceInTurns(1);
    assert.deepEqual(tasks(), [current]);
  });
}

test("a sweep that fails is tried again until it is disposed", async () => {
  const { barrier, sync, recover, advanceInTurns } = await restarted();
  const attempts: AbortSignal[] = [];
  const sweep = barrier.sweep("a", async (until) => {
    attempts.push(until);
    throw new Error("refused");
  });
  await recover();
  sync("a");
  await advanceInTurns(15_000);
  sweep[Symbol.dispose]();
  await advanceInTurns(60_000);
  assert.deepEqual(
    attempts.map(({ aborted }) => aborted),
    [true, true],
  );
});
