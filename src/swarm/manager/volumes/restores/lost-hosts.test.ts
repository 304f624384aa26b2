import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeRole, NodeStatus_State, TaskState } from "../../../../lib/wire/gen/swarm_types_pb.ts";
import { VolumeMove_Phase } from "../../../../lib/wire/gen/volumes_pb.ts";
import type { Draft } from "../../../shared/state/objects.ts";
import { missingDataReason } from "../../../shared/volumes/missing-data.ts";
import {
  bound,
  copy,
  inShop,
  putMove,
  putNode,
  putRecord,
  putRelease,
  putService,
  putTask,
  withRecords,
} from "../../../shared/volumes/testing.ts";
import { forgetMoves, recoverService } from "./lost-hosts.ts";
import { planRestore } from "./plan.ts";
import { switchToRestored } from "./switch.ts";

const pinned = { hostPaths: ["/srv"], labels: inShop, constraints: ["node.id==n2"] };
const waits = (draft: Draft, service: string) =>
  missingDataReason(draft, putTask(draft, service, { id: "next" })) !== undefined;
const pinOf = (draft: Draft, service: string) =>
  draft.get("service", service)?.spec?.task?.placement?.constraints.join();

test(
  "a restore takes a stack's pinned services off a lost node, and those with files there wait",
  withRecords((draft) => {
    putService(draft, "db", { ...pinned, readonly: true });
    putService(draft, "logs", { ...pinned, volumes: [] });
    putService(draft, "placed", { ...pinned, volumes: [], hostPaths: [] });
    putRecord(draft, { bindings: [bound("db", "n2", "a:1")], copies: [copy("n2", "a:1")] });
    putTask(draft, "db");
    const plan = () => planRestore(draft, { names: ["data"], service: "", nodeId: "n3" });
    putNode(draft, "n2", { state: NodeStatus_State.DOWN });
    assert.throws(plan, /remove the constraint/, "without weft deploy, the user has written it");
    putRelease(draft, 1);
    putNode(draft, "n2");
    assert.throws(plan, /constraint/, "the node still has the files");
    putNode(draft, "n2", { state: NodeStatus_State.DOWN });
    switchToRestored(
      draft,
      { ...plan(), volumes: [{ name: "data", restoredAs: "new", savedAtMs: 0, services: ["db"] }] },
      "id",
    );
    assert.deepEqual(
      ["db", "logs", "placed"].map((name) => pinOf(draft, name)),
      ["node.id==n3", "node.id==n3", "node.id==n2"],
    );
    assert.deepEqual(draft.get("task", "db")?.spec?.placement?.constraints, ["node.id==n3"]);
    assert.deepEqual([waits(draft, "db"), waits(draft, "logs")], [false, true]);
  }),
);

test(
  "a volume that was leaving the lost leader is restored on its successor",
  withRecords((draft) => {
    putRecord(draft, { bindings: [bound("db", "n1", "a:1")], copies: [copy("n1", "a:1")] });
    const plan = () => planRestore(draft, { names: ["data"], service: "", nodeId: "n1" });
    for (const phase of [VolumeMove_Phase.COPYING, VolumeMove_Phase.SWITCHED]) {
      putMove(draft, phase);
      assert.throws(plan, /move/);
      forgetMoves(draft);
      assert.equal(plan().nodeId, "n1");
    }
  }),
);

test(
  "if only the managers are lost, a worker's service goes on with its files",
  withRecords((draft) => {
    draft.put("node", { ...(draft.get("node", "n1") ?? assert.fail()), role: NodeRole.MANAGER });
    const recover = (name: string, nodeId: string) => {
      putService(draft, name, { volumes: [], hostPaths: ["/srv"] });
      putTask(draft, name, { nodeId });
      recoverService(draft, name, { nodeId: "n1", lost: "managers" });
      return [draft.get("task", name)?.desiredState, waits(draft, name)];
    };
    assert.deepEqual(recover("near", "n1"), [TaskState.SHUTDOWN, true]);
    assert.deepEqual(recover("far", "n2"), [TaskState.RUNNING, false]);
  }),
);
