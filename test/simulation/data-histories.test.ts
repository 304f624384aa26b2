// `CASES=n` and `SEED=n` in the environment choose more and other histories.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { searchOf } from "../../src/lib/base/testing-search.ts";
import { folderHistories, playFolderHistory } from "../data-histories/folder-history.ts";
import { History } from "../data-histories/history.ts";
import { deploy, knownHistories, on, projectHistory, sharingHistory } from "../data-histories/known-histories.ts";
import { mountHistories, playMountHistory } from "../data-histories/mount-history.ts";
import { SimulatedCluster } from "../data-histories/simulated-cluster.ts";
import { historiesWithSnapshots, isBackupStep, type Step } from "../data-histories/steps.ts";

async function play(steps: readonly Step[], seed: number): Promise<void> {
  using cluster = await SimulatedCluster.open(seed);
  const history = new History(cluster);
  await history.play(steps);
  await history.recover();
}

/** Several replicas without a label each get their own copy, which volume-copies.test.ts models. */
async function playWithoutLabel(steps: readonly Step[], seed: number): Promise<void> {
  using cluster = await SimulatedCluster.open(seed, {});
  const history = new History(cluster);
  await history.play(steps.filter(({ kind }) => kind !== "scale to 3"));
  await history.recover();
}

for (const [name, steps] of Object.entries(knownHistories)) test(name, () => playWithoutLabel(steps, 1));

test("one-off containers and rollbacks find the data", () => play(projectHistory, 1));

test("replicas keep the rows of a shared volume", () => play(sharingHistory, 1));

test("replicas that share a volume are updated and rolled back without a gap", async () => {
  using cluster = await SimulatedCluster.open(1);
  await applyAll(cluster, [{ kind: "share" }, on("move", 2)]);
  for (const kind of ["share", "rollback"] as const) {
    await cluster.apply({ kind });
    const counts: number[] = [];
    for (let turn = 0; turn < 300; turn++) {
      await cluster.settle(100);
      counts.push((await cluster.writers()).length);
    }
    assert.ok(Math.min(...counts) === 2 && Math.max(...counts) > 2, counts.join());
    assert.deepEqual(await cluster.writers(), [2, 2]);
  }
});

const snapshot: Step = { kind: "snapshot" };
const download = { kind: "download", skipped: 0, to: 0 } as const;
const switchOver: Step = { kind: "switch" };

/** The model accepts a command that is refused, so this also compares the rows on all disks at the end. */
async function rowsAfter(steps: readonly Step[]): Promise<readonly string[]> {
  using cluster = await SimulatedCluster.open(1);
  await new History(cluster).play([deploy, on("move", 2), snapshot, ...steps]);
  const copies = (await cluster.copies()).filter(({ rows }) => rows.includes(2));
  return copies.map(({ host, name, rows }) => `${host} ${name.replace(/-\w{8}$/, "")} ${rows}`);
}

test("prune spares a restored copy before the switch, and the former one after it", async () => {
  const rows = await rowsAfter([download, on("prune", 2), switchOver, on("prune", 2)]);
  assert.deepEqual(rows, ["2 shop_data.old 1,2,3,4,5", "2 shop_data 1,2,6,7"]);
});

test("a restore of an earlier snapshot goes on after its node and the manager have restarted", async () => {
  const restarts = [{ ...on("reboot", 2), hurryMs: 0 }, on("reboot", 1)];
  const rows = await rowsAfter([snapshot, { ...download, skipped: 1 }, { ...switchOver, hurryMs: 0 }, ...restarts]);
  assert.deepEqual(rows, ["2 shop_data.old 1,2,3,4,5", "2 shop_data 1,2,6"]);
});

test("a lost node that returns after a restore sets its copy aside", async () => {
  const rows = await rowsAfter([on("cut off", 2), { ...download, to: 3 }, switchOver, on("reconnect", 2)]);
  assert.deepEqual(rows, ["2 shop_data.old 1,2,3,4,5,6", "3 shop_data 1,2,7,8"]);
});

test("a one-off container does not go back to a copy that was given up", () =>
  play([deploy, on("move", 2), { kind: "scale to 0" }, { kind: "start empty" }, { kind: "weft run" }, deploy], 1));

test("a one-off container starts on a node that has rejected its service's first task", async () => {
  using cluster = await SimulatedCluster.open(1);
  const scale = (replicas: 0 | 1) => ({ kind: `scale to ${replicas}` }) as const;
  const failing = [{ kind: "mistype" }, { kind: "start empty" }, scale(1), on("drain", 2), on("drain", 3)] as const;
  await applyAll(cluster, [deploy, on("move", 3), scale(0), ...failing, on("prune", 2)]);
  assert.equal(await cluster.runOneOff(1, { isAbandoned: false }), true);
});

const { seed, count: numRuns } = searchOf({ sample: 10, round: 300 });

test(`in ${numRuns} generated histories, a kept service has its rows or waits with the reason (SEED=${seed})`, () =>
  fc.assert(fc.property(historiesWithSnapshots(20), fc.noShrink(fc.nat()), play), {
    numRuns,
    seed,
  }));

test(`in ${numRuns} generated histories, so does a service without a label (SEED=${seed})`, () =>
  fc.assert(fc.property(historiesWithSnapshots(20), fc.noShrink(fc.nat()), playWithoutLabel), {
    numRuns,
    seed: seed + 1,
  }));

test("no rollback returns to the overwrite of an interrupted deployment", async () => {
  for (const away of ["service rollback", "weft rollback"] as const) {
    for (const back of ["service rollback", "weft rollback"] as const) {
      await playFolderHistory([
        { kind: "deploy", overwrite: ["db"], isInterrupted: true },
        { kind: away, isInterrupted: false },
        { kind: "write", path: "db/table" },
        { kind: back, isInterrupted: false },
      ]);
    }
  }
});

const folderRuns = 3 * numRuns;

test(`in ${folderRuns} generated histories of a folder, edits arrive and containers' files stay (SEED=${seed})`, () =>
  fc.assert(fc.property(folderHistories(30), playFolderHistory), {
    numRuns: folderRuns,
    seed,
  }));

const mountRuns = 5 * numRuns;

test(`in ${mountRuns} generated histories of mounts, no typo empties a database, and the way back is open (SEED=${seed})`, () =>
  fc.assert(fc.property(mountHistories(8), playMountHistory), {
    numRuns: mountRuns,
    seed,
  }));

/** Applies steps without the model, which lets the operator choose any copy. */
async function applyAll(cluster: SimulatedCluster, steps: readonly Step[]): Promise<string | undefined> {
  for (const step of steps) {
    assert.ok(!isBackupStep(step) && (await cluster.apply(step)));
    await cluster.settle();
    for (const host of await cluster.writers()) await cluster.write(host, 1);
  }
  return (await cluster.service())?.reason;
}

test("a volume that was restored without its files is not taken, even if chosen, until it has some", async () => {
  using cluster = await SimulatedCluster.open(1);
  const steps = (["move", "back up", "restore", "mount", "use"] as const).map((kind) => on(kind, 2));
  assert.match((await applyAll(cluster, [deploy, ...steps])) ?? "", /restored without its files/);
  await cluster.write(2, 1);
  await applyAll(cluster, [on("use", 2)]);
  assert.deepEqual(await cluster.writers(), [2]);
});

test("a volume that is newer than the manager's backup is awaited on a node that is away", () =>
  play([on("back up", 1), deploy, on("move", 3), on("cut off", 3), on("restore", 1), deploy], 1));

test("the task on a chosen copy starts after the other one has stopped", async () => {
  using cluster = await SimulatedCluster.open(1);
  await applyAll(cluster, [deploy, on("move", 2), on("mount", 3)]);
  await cluster.apply(on("use", 3));
  const seen = new Set<string>();
  for (let turn = 0; turn < 100; turn++) {
    seen.add((await cluster.writers()).join());
    await cluster.settle(100);
  }
  assert.deepEqual([...seen].filter(Boolean), ["2", "3"]);
});

test("start-empty works when several nodes were restored without the volume's files", () =>
  play(
    [deploy, on("move", 1), on("back up", 1), on("move", 2), on("back up", 2), on("restore", 2), on("restore", 1)],
    1,
  ));

test("a task that was pending in the manager's backup runs again on the node that is stopping it", async () => {
  const pending = [deploy, on("move", 2), { kind: "scale to 0" }, on("cut off", 2), { kind: "scale to 1" }] as const;
  // The seed decides in which order the nodes connect.
  for (const order of [1, 2, 3])
    await play([...pending, on("back up", 1), on("reconnect", 2), on("restore", 1)], order);
});
