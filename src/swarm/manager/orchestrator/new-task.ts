import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { type Cluster, type Service, type Task, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState, TaskStatusSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { mustListen } from "../../shared/awaited-ports.ts";
import type { NewTask } from "./model.ts";
import type { Siblings } from "./siblings.ts";

/** A new task for the service's current spec, without addresses and mostly without a node. */
export function newTask(
  wanted: NewTask,
  of: {
    readonly id: string;
    readonly service: Service;
    readonly cluster: Cluster;
    /** A task that stops first must already have that as its desired state. */
    readonly siblings?: Siblings;
    readonly nowMs: number;
  },
): Task {
  const { service, cluster, siblings, id, nowMs } = of;
  const { spec } = service;
  const logDriver = spec?.task?.logDriver ?? cluster.spec?.taskDefaults?.logDriver;
  const iteration = service.jobStatus?.jobIteration;
  return create(TaskSchema, {
    id,
    serviceId: service.id,
    slot: wanted.slot,
    nodeId: wanted.nodeId,
    desiredState: wanted.desiredState,
    status: {
      ...create(TaskStatusSchema),
      state: TaskState.NEW,
      message: "created",
      timestamp: timestampFromMs(nowMs),
    },
    // Without this, a task without networks looks like one with an empty endpoint.
    endpoint: spec?.endpoint === undefined ? {} : { spec: spec.endpoint },
    ...(spec?.task === undefined ? {} : { spec: spec.task }),
    ...(spec?.annotations === undefined ? {} : { serviceAnnotations: spec.annotations }),
    ...(service.specVersion === undefined ? {} : { specVersion: service.specVersion }),
    ...(logDriver === undefined ? {} : { logDriver }),
    ...(iteration === undefined ? {} : { jobIteration: iteration }),
    weftAwaitedPorts: [...(siblings?.awaitedPorts() ?? [])],
    weftMustListen: mustListen(service, siblings?.inSlot(wanted) ?? []),
  });
}
