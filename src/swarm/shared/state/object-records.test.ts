import assert from "node:assert/strict";
import { test } from "node:test";
import { create, fromBinary } from "@bufbuild/protobuf";
import { EndpointSchema, ServiceSchema, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { encodeObject } from "./object-records.ts";

test("an endpoint with many ports is encoded once, for its service and all versions of its tasks", (t) => {
  const ports = Array.from({ length: 100 }, (_, index) => ({ publishedPort: 5000 + index, targetPort: 80 }));
  const endpoint = create(EndpointSchema, { ports, spec: { ports } });
  const service = { ...create(ServiceSchema, { id: "s" }), endpoint };
  assert.deepEqual(fromBinary(ServiceSchema, encodeObject("service", service)), service);

  const reads = t.mock.property(endpoint.ports[0] ?? assert.fail(), "targetPort");
  const task = { ...create(TaskSchema, { id: "t", slot: 3n, desiredState: 512 }), endpoint };
  const decoded = fromBinary(TaskSchema, encodeObject("task", task));
  assert.equal(reads.mock.accessCount(), 0);

  reads.mock.restore();
  assert.deepEqual(decoded, task);
});
