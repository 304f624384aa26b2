import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { NodeDescriptionSchema, NodeStatus_State, PlacementSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { bound, putNode, putRecord, withRecords } from "../../shared/volumes/testing.ts";
import { constraintProblemOf } from "./constraint-changes.ts";

test(
  "new constraints must allow the node of a kept volume, unless the service cannot run there anyway",
  withRecords((draft) => {
    const spec = draft.get("service", "db")?.spec ?? assert.fail();
    const on = (id: string) => {
      const placement = create(PlacementSchema, { constraints: [`node.id==${id}`] });
      return { ...spec, task: { ...(spec.task ?? assert.fail()), placement } };
    };
    const problemOf = (from: string, to: string) => constraintProblemOf(draft, { before: on(from), spec: on(to) });
    assert.equal(problemOf("n1", "n2"), undefined);
    putRecord(draft, { bindings: [bound("db", "n1")] });
    assert.match(problemOf("n1", "n2") ?? "", /exclude node host1.*weft volume move data NODE/);
    assert.equal(problemOf("n1", "n1"), undefined);
    assert.equal(problemOf("n2", "n3"), undefined);
    putNode(draft, "n1", { state: NodeStatus_State.DOWN });
    assert.equal(problemOf("n1", "n2"), undefined);
  }),
);

test(
  "a new platform must leave a node that the constraints allow, and that has the kept volume",
  withRecords((draft) => {
    for (const node of draft.list("node")) {
      const platform = { os: "linux", architecture: node.id === "n2" ? "aarch64" : "x86_64" };
      const description = create(NodeDescriptionSchema, { hostname: node.description?.hostname ?? "", platform });
      draft.put("node", { ...node, description });
    }
    const spec = draft.get("service", "db")?.spec ?? assert.fail();
    const problemOf = (architecture: string, ...constraints: string[]) => {
      const specFor = (architecture: string) => {
        const placement = create(PlacementSchema, { constraints, platforms: [{ os: "linux", architecture }] });
        return { ...spec, task: { ...(spec.task ?? assert.fail()), placement } };
      };
      return constraintProblemOf(draft, { before: specFor("amd64"), spec: specFor(architecture) }) ?? "";
    };
    assert.equal(problemOf("arm64"), "");
    assert.match(problemOf("arm64", "node.id==n1"), /now for linux\/arm64.*any node.*use an image for linux\/amd64/);
    assert.match(problemOf("s390x"), /now for linux\/s390x/);
    assert.equal(problemOf("s390x", "node.id==n2"), "");
    putRecord(draft, { bindings: [bound("db", "n1")] });
    assert.match(problemOf("arm64"), /cannot run on node host1, which has its volume "data"/);
    assert.equal(problemOf("amd64"), "");
  }),
);
