import type { DescEnum } from "@bufbuild/protobuf";
import { durationMs, type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import {
  findWorkloadProblems,
  groupTasks,
  type NodeFacts,
  type ServiceFacts,
  type TaskFacts,
} from "../../problems/mod.ts";
import type { Node, Service, Task } from "../../wire/gen/swarm_objects_pb.ts";
import {
  NodeStatus_StateSchema,
  RaftMemberStatus_ReachabilitySchema,
  TaskStateSchema,
  UpdateStatus_UpdateStateSchema,
} from "../../wire/gen/swarm_types_pb.ts";
import { cause } from "../host/check.ts";
import { commandLine } from "../remedy.ts";
import { about, type SwarmCheck, type SwarmResult, type SwarmSources } from "./check.ts";

/** Reports what the dashboard shows about services, jobs and managers. */
export const workloadCheck: SwarmCheck = {
  name: "services",
  examine: async ({ swarm, clock }) => findServiceProblems(await readSwarmObjects(swarm), clock.wall().getTime()),
};

export interface SwarmObjects {
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
}

export async function readSwarmObjects(swarm: SwarmSources["swarm"]): Promise<SwarmObjects> {
  const [nodes, services, tasks] = await Promise.all([
    swarm.nodes(),
    swarm.control().services(),
    swarm.control().tasks(),
  ]);
  return { nodes, services, tasks };
}

/** Pure. */
export function findServiceProblems(objects: SwarmObjects, nowMs: number): SwarmResult {
  const [nodes, services] = [objects.nodes.map(nodeFacts), objects.services.map(serviceFacts)];
  const tasks = groupTasks(objects.tasks.map(taskFacts), { services: byId(services), nodes: byId(nodes) });
  const problems = findWorkloadProblems({ nodes, services, containers: [], ...tasks }, nowMs);
  return {
    seen: `${services.length} services`,
    causes: problems.flatMap(({ code, severity, object, what, evidence, command }) =>
      // A service whose tasks crash alternates between WEFT610 and WEFT611, which is one problem.
      about(
        `${object.id} ${code === "WEFT611" ? "WEFT610" : code}`,
        cause(code, severity, { what, evidence, remedy: commandLine(command) }),
      ),
    ),
    undecided: nodes.filter(({ state }) => state === "down").map(({ id }) => `${id} WEFT420`),
  };
}

function nodeFacts({ id, description, status, managerStatus }: Node): NodeFacts {
  return {
    id,
    name: description?.hostname || id,
    state: nameOf(NodeStatus_StateSchema, status?.state),
    reachability: nameOf(RaftMemberStatus_ReachabilitySchema, managerStatus?.reachability),
  };
}

const modes = {
  replicated: "replicated",
  global: "global",
  replicatedJob: "replicated-job",
  globalJob: "global-job",
} as const;

function serviceFacts({ id, spec, updateStatus }: Service): ServiceFacts {
  const startPeriod =
    spec?.task?.runtime.case === "container" ? spec.task.runtime.value.healthcheck?.startPeriod : undefined;
  return {
    id,
    name: spec?.annotations?.name ?? id,
    mode: modes[spec?.mode.case ?? "replicated"],
    replicas: spec?.mode.case === "replicated" ? Number(spec.mode.value.replicas) : undefined,
    update: nameOf(UpdateStatus_UpdateStateSchema, updateStatus?.state),
    updateMessage: updateStatus?.message ?? "",
    startPeriodMs: startPeriod === undefined ? 0 : durationMs(startPeriod),
  };
}

function taskFacts({ serviceId, slot, nodeId, status, desiredState, meta }: Task): TaskFacts {
  const msOf = (time: Timestamp | undefined) => (time === undefined ? 0 : timestampMs(time));
  return {
    service: serviceId,
    slot: Number(slot),
    node: nodeId,
    state: nameOf(TaskStateSchema, status?.state),
    desired: nameOf(TaskStateSchema, desiredState),
    sinceMs: msOf(status?.timestamp),
    createdMs: msOf(meta?.createdAt),
    message: status?.message ?? "",
    error: status?.err ?? "",
  };
}

/** Docker's name for a state is that of the protobuf value in small letters. */
function nameOf(schema: DescEnum, value: number | undefined): string {
  return value === undefined ? "" : (schema.value[value]?.name.toLowerCase() ?? "");
}

function byId<T extends { readonly id: string }>(all: readonly T[]): ReadonlyMap<string, T> {
  return new Map(all.map((one) => [one.id, one]));
}
