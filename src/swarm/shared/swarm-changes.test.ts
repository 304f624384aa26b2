import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { create } from "@bufbuild/protobuf";
import { NodeSchema, SecretSchema, ServiceSchema, TaskSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability } from "../../lib/wire/gen/swarm_specs_pb.ts";
import { NodeStatus_State, TaskState, UpdateStatus_UpdateState } from "../../lib/wire/gen/swarm_types_pb.ts";
import { viewOf } from "./state/fixed-view.ts";
import { swarmChangeOf } from "./swarm-changes.ts";

const stored = { view: viewOf([]), batch: [] };
const service = (replicas: bigint, state?: UpdateStatus_UpdateState, image = "loom") =>
  create(ServiceSchema, {
    id: "s",
    spec: {
      annotations: { name: "web" },
      mode: { case: "replicated", value: { replicas } },
      task: { runtime: { case: "container", value: { image } } },
    },
    ...(state === undefined ? {} : { updateStatus: { state } }),
  });
const node = (state: NodeStatus_State, availability: NodeSpec_Availability = NodeSpec_Availability.ACTIVE) =>
  create(NodeSchema, { id: "n", spec: { availability }, status: { state }, description: { hostname: "host-1" } });
const attributesOf = (before: ReturnType<typeof service>, after: ReturnType<typeof service>) =>
  swarmChangeOf({ kind: "service", id: "s", before, after }, stored, [])?.attributes;

describe("swarmChangeOf()", () => {
  it("reports creations and removals by name", () => {
    const after = create(SecretSchema, { id: "x", spec: { annotations: { name: "key" } } });
    const reported = { kind: "secret", id: "x", name: "key", attributes: {} } as const;
    assert.deepEqual(swarmChangeOf({ kind: "secret", id: "x", before: undefined, after }, stored, []), {
      ...reported,
      action: "create",
    });
    assert.deepEqual(swarmChangeOf({ kind: "secret", id: "x", before: after, after: undefined }, stored, []), {
      ...reported,
      action: "remove",
    });
  });

  it("tells from how many replicas to how many, and from which image to which", () => {
    assert.deepEqual(attributesOf(service(1n), service(2n)), { "replicas.old": "1", "replicas.new": "2" });
    assert.deepEqual(attributesOf(service(1n), service(1n, undefined, "loom:2")), {
      "image.old": "loom",
      "image.new": "loom:2",
    });
    assert.deepEqual(attributesOf(service(1n), service(1n)), {});
  });

  it("reports how an update goes, the first state without one before it", () => {
    const { UPDATING, COMPLETED } = UpdateStatus_UpdateState;
    assert.deepEqual(attributesOf(service(1n), service(1n, UPDATING)), { "updatestate.new": "updating" });
    assert.deepEqual(attributesOf(service(1n, UPDATING), service(1n, COMPLETED)), {
      "updatestate.old": "updating",
      "updatestate.new": "completed",
    });
    assert.deepEqual(attributesOf(service(1n, COMPLETED), service(1n)), {});
  });

  it("reports a node's state and availability, under its host name when it has no other", () => {
    const { READY, DOWN } = NodeStatus_State;
    const change = (before: ReturnType<typeof node>, after: ReturnType<typeof node>) =>
      swarmChangeOf({ kind: "node", id: "n", before, after }, stored, []);
    assert.deepEqual(change(node(READY), node(DOWN))?.attributes, { "state.old": "ready", "state.new": "down" });
    const drained = change(node(READY), node(READY, NodeSpec_Availability.DRAIN));
    assert.deepEqual(drained?.attributes, { "availability.old": "active", "availability.new": "drain" });
    assert.equal(drained?.name, "host-1");
  });

  it("reports a task's service, node and state", () => {
    const task = (state: TaskState) =>
      create(TaskSchema, {
        id: "t",
        serviceId: "s",
        nodeId: "n",
        slot: 2n,
        serviceAnnotations: { name: "web" },
        status: { state },
      });
    const [before, after] = [task(TaskState.RUNNING), task(TaskState.FAILED)];
    const place = { service: "s", node: "n" };
    assert.deepEqual(swarmChangeOf({ kind: "task", id: "t", before, after }, stored, []), {
      kind: "task",
      action: "update",
      id: "t",
      name: "web.2",
      attributes: { ...place, "state.old": "running", "state.new": "failed" },
    });
    const removed = swarmChangeOf({ kind: "task", id: "t", before, after: undefined }, stored, []);
    assert.deepEqual(removed?.attributes, place);
  });
});
