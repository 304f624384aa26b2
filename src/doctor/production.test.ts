import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { NodeSchema, TaskSchema } from "../wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../wire/gen/swarm_types_pb.ts";
import { checkProduction } from "./production.ts";

test("ingress is reported when more than half of its addresses are used, without those of ended tasks", () => {
  const network = { id: "n", spec: { ingress: true }, ipam: { configs: [{ subnet: "10.0.0.0/29" }] } };
  const isReported = (...states: readonly TaskState[]) => {
    const tasks = states.map((state) => create(TaskSchema, { status: { state }, networks: [{ network }] }));
    const swarm = { nodes: [create(NodeSchema, { attachments: [{ network }] })], services: [], tasks };
    return checkProduction({ node: "host1", containers: [], swarm }).findings.some(({ code }) => code === "WEFT903");
  };
  const { RUNNING: running, FAILED: failed } = TaskState;
  assert.deepEqual([isReported(running, running, failed), isReported(running, running, running)], [false, true]);
});
