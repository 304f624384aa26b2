import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { messageOf } from "../../../../lib/base/errors.ts";
import {
  NodeStatus_State,
  RestartPolicy_RestartCondition,
  TaskState,
} from "../../../../lib/wire/gen/swarm_types_pb.ts";
import { VolumeMove_Phase as Phase, VolumeCopySchema } from "../../../../lib/wire/gen/volumes_pb.ts";
import type { Draft } from "../../../shared/state/objects.ts";
import { oneOffLabel } from "../../../shared/state/one-off.ts";
import { dataProblemOf } from "../../../shared/volumes/claims.ts";
import { volumeRecordOf } from "../../../shared/volumes/locations.ts";
import { isCurrent } from "../../../shared/volumes/status.ts";
import {
  bound,
  copy,
  describeBindings,
  identity,
  putBackupSettings,
  putMove,
  putNode,
  putRecord,
  putService,
  putTask,
  withRecords,
} from "../../../shared/volumes/testing.ts";
import { restartPolicy } from "../../orchestrator/testing-specs.ts";
import { openSwarm } from "../../orchestrator/testing-volumes.ts";
import { bindToCopy } from "../identities.ts";
import { rebindVolume } from "../rebind.ts";
import { switchToRestored, untilRestored } from "./switch.ts";

function restored({ sourceId = "n1", nodeId = "n1", services = ["db"], names = ["data"], tag = "r" } = {}) {
  return {
    sourceId,
    nodeId,
    volumes: names.map((name) => ({ name, restoredAs: `${name}.${tag}`, savedAtMs: 0, services })),
  };
}

function switchTo(draft: Draft, changes?: Parameters<typeof restored>[0]): string {
  switchToRestored(draft, restored(changes), "fresh");
  return describeBindings(draft);
}

/** The tasks that run or are about to, such as `db n1`. */
function currentTasks(draft: Draft): readonly string[] {
  const tasks = draft.list("task").filter(isCurrent);
  return tasks.map(({ serviceId, nodeId }) => `${serviceId} ${nodeId || "pending"}`).sort((a, b) => (a < b ? -1 : 1));
}

const db = bound("db", "n1", "a:1");
const copies = [copy("n1", "a:1")];

test(
  "one write replaces both volumes of a task, and stops it and a reader",
  withRecords((draft) => {
    putService(draft, "db", { volumes: ["data", "wal"] });
    putService(draft, "reader", { readonly: true });
    putRecord(draft, { bindings: [db, bound("reader", "n1", "a:1")], copies, unreportedNodeIds: ["n3"] });
    putRecord(draft, { bindings: [db], copies }, "wal");
    for (const service of ["db", "reader"]) putTask(draft, service, { nodeId: "n1" });
    assert.equal(switchTo(draft, { names: ["data", "wal"] }), "db n1 a:new RESTORED, reader n1 a:new RESTORED");
    assert.equal(volumeRecordOf(draft, "wal").bindings[0]?.claim?.setAsideAs, "wal.r");
    assert.deepEqual(volumeRecordOf(draft, "data").unreportedNodeIds, []);
    assert.deepEqual(currentTasks(draft), ["db pending", "reader pending"]);
  }),
);

test(
  "another service's copy of that name is left alone, also if it has the same identity or was removed",
  withRecords((draft) => {
    putService(draft, "other");
    putTask(draft, "other", { nodeId: "n2" });
    putRecord(draft, { bindings: [db, bound("other", "n2", "b:1")] });
    assert.equal(switchTo(draft, { nodeId: "n3" }), "db n3 a:new RESTORED, other n2 b:1 IDENTICAL");
    putRecord(draft, { bindings: [db, bound("other", "n2", "a:1")] });
    assert.equal(switchTo(draft), "db n1 fresh:new RESTORED, other n2 a:1 IDENTICAL");
    assert.deepEqual(currentTasks(draft), ["other n2"]);
    draft.delete("task", "other");
    putRecord(draft, { bindings: [{ service: "other", claim: { identity: identity("b:1") } }, db] });
    assert.equal(switchTo(draft), "other unbound, db n1 a:new RESTORED");
  }),
);

test(
  "services without replicas and removed ones get the volume, and no task",
  withRecords((draft) => {
    putService(draft, "db", { replicas: 0n });
    putTask(draft, "db", { nodeId: "n1", desiredState: TaskState.REMOVE });
    putRecord(draft, { bindings: [{ service: "db", outdatedNodeIds: ["n2"], claim: db.claim }] });
    assert.equal(switchTo(draft, { sourceId: "", nodeId: "n2" }), "db n2 a:new RESTORED");
    putRecord(draft, { bindings: [bound("removed", "n1")] });
    assert.equal(switchTo(draft, { services: ["removed"] }), "removed n1 fresh:new RESTORED");
    assert.deepEqual(currentTasks(draft), []);
  }),
);

test(
  "a one-off container is stopped, and its command is not repeated",
  withRecords((draft) => {
    putService(draft, "run", { labels: { [oneOffLabel]: "db" } });
    putRecord(draft, { bindings: [db], copies });
    putTask(draft, "run", { nodeId: "n1" });
    switchTo(draft);
    assert.deepEqual(currentTasks(draft), []);
  }),
);

test(
  "nothing is switched if the swarm has changed during the download",
  withRecords((draft) => {
    putRecord(draft, { bindings: [bound("db", "n2", "a:2")] });
    assert.throws(() => switchTo(draft), /another copy of volume "data"/);
    assert.throws(() => switchTo(draft, { nodeId: "n2" }), /service db has other data/);
    putRecord(draft, { bindings: [db], copies });
    putNode(draft, "n3", { state: NodeStatus_State.DOWN });
    assert.throws(() => switchTo(draft, { nodeId: "n3" }), /node host3 is down/);
    putMove(draft, Phase.COPYING);
    assert.throws(() => switchTo(draft), /is being moved/);
    assert.equal(describeBindings(draft), "db n1 a:1 IDENTICAL");
  }),
);

test(
  "a task whose volume is missing names weft volume restore only if the swarm has backups",
  withRecords((draft) => {
    putRecord(draft, { bindings: [db] });
    const problem = () => dataProblemOf(draft, { name: "data", record: volumeRecordOf(draft, "data") }, "n1") ?? "";
    assert.match(problem(), /is missing; restore it, then choose the copy with: weft volume use data NODE;/);
    putBackupSettings(draft);
    assert.match(problem(), /is missing; to go on with its last backup, run: weft volume restore data;/);
    switchTo(draft);
    assert.match(problem(), /^volume "data" on node host1 is being replaced by a backup/);
  }),
);

test("a task that waits for a lost node names weft volume restore only if the swarm has backups", async () => {
  const { world, deployOnN3, shown } = await openSwarm();
  const id = await deployOnN3({ label: "keep" });
  await world.setState("n3", NodeStatus_State.DOWN);
  assert.match(await shown(id), /which is down; if the node is lost for good, restore it on another node, then/);
  await world.objects.write((draft) => putBackupSettings(draft));
  await world.restartManager();
  assert.match(await shown(id), /which is down; .* to go on with its last backup, run: weft volume restore data;/);
});

/** As the tracker, when the node has reported the restored volume under its own name. */
function finish(draft: Draft, nodeId: string): void {
  const { claim } = volumeRecordOf(draft, "data").bindings[0] ?? {};
  bindToCopy(draft, "data", { services: [], copy: create(VolumeCopySchema, { nodeId, identity: claim?.identity }) });
}

for (const nodeId of ["n3", "n1"]) {
  const where = nodeId === "n3" ? "in place" : "of a lost node";
  test(`a service with the restart policy none starts again after a restore ${where}`, async () => {
    const { world, deployOnN3, shown } = await openSwarm();
    const id = await deployOnN3({ label: "keep" });
    const restart = restartPolicy({ condition: RestartPolicy_RestartCondition.NONE });
    await world.updateService(id, (spec) => ({ ...spec, task: spec.task && { ...spec.task, restart } }));
    assert.equal(await shown(id), "n3");
    if (nodeId !== "n3") await world.setState("n3", NodeStatus_State.DOWN);
    await world.run(600_000);
    const before = world.tasks(id).map((task) => task.id);
    await world.objects.write((draft) => switchTo(draft, { sourceId: "n3", nodeId }));
    assert.equal(await shown(id), nodeId);
    assert.equal(world.running(id).filter((task) => !before.includes(task.id)).length, 1);
  });
}

test("untilRestored ends with the node's report, its loss, or another choice", async () => {
  const outcomeOf = async (change: (draft: Draft) => void) => {
    const { world } = await openSwarm();
    await world.objects.write((draft) => {
      putRecord(draft, { bindings: [db], copies: [copy("n2")] });
      switchTo(draft);
    });
    const ended = untilRestored(world.objects, restored(), new AbortController().signal).then(() => "done", messageOf);
    await world.objects.write(change);
    return await ended;
  };
  assert.equal(await outcomeOf((draft) => finish(draft, "n1")), "done");
  assert.match(await outcomeOf((draft) => putNode(draft, "n1", { state: NodeStatus_State.DOWN })), /host1 is down/);
  assert.match(await outcomeOf((draft) => switchTo(draft, { tag: "s" })), /a different copy/);
  const use = { name: "data", service: "", nodeId: "n2" };
  assert.match(await outcomeOf((draft) => rebindVolume(draft, use, "fresh")), /a different copy/);
});
