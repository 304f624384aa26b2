import type { DescEnum } from "@bufbuild/protobuf";
import { durationMs, type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import type { Clock } from "../../base/clock.ts";
import type { ContainerList, ContainerRecord } from "../../engine/mod.ts";
import {
  type ContainerFacts,
  findWorkloadProblems,
  groupTasks,
  type NodeFacts,
  type ServiceFacts,
  type TaskFacts,
} from "../../problems/mod.ts";
import type { Swarm } from "../../swarm/mod.ts";
import type { Node, Service, Task } from "../../wire/gen/swarm_objects_pb.ts";
import {
  NodeStatus_StateSchema,
  RaftMemberStatus_ReachabilitySchema,
  TaskStateSchema,
  UpdateStatus_UpdateStateSchema,
} from "../../wire/gen/swarm_types_pb.ts";
import { cause, type HostCheck } from "./check.ts";
import type { WorkloadReadings } from "./readings.ts";

/** Reports what the dashboard shows about services, jobs, managers and containers. */
export const workloadCheck: HostCheck = {
  name: "services and containers",
  seen: ({ workloads }) =>
    workloads === undefined
      ? { untested: "only checked on request" }
      : `${workloads.services.length} services managed here, ${workloads.containers.length} other containers`,
  find: ([, { workloads }]) => {
    if (workloads === undefined) return [];
    const tasks = groupTasks(workloads.tasks, { services: byId(workloads.services), nodes: byId(workloads.nodes) });
    return findWorkloadProblems({ ...workloads, ...tasks }, workloads.nowMs).map(
      ({ code, severity, what, evidence, command }) => cause(code, severity, { what, evidence, remedy: command }),
    );
  },
};

export interface WorkloadSources {
  readonly swarm: Pick<Swarm, "info" | "nodes" | "control">;
  readonly containers: Pick<ContainerList, "list">;
  readonly clock: Clock;
}

export interface SwarmObjects {
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
}

/** Undefined unless this host is a manager with a leader. */
export async function readSwarmObjects(swarm: WorkloadSources["swarm"]): Promise<SwarmObjects | undefined> {
  const { controlAvailable, isLeaderless } = swarm.info();
  // Without a leader nobody updates the records.
  if (!controlAvailable || isLeaderless) return undefined;
  const [nodes, services, tasks] = await Promise.all([
    swarm.nodes(),
    swarm.control().services(),
    swarm.control().tasks(),
  ]);
  return { nodes, services, tasks };
}

export async function readWorkloads({ swarm, containers, clock }: WorkloadSources): Promise<WorkloadReadings> {
  const { nodes = [], services = [], tasks = [] } = (await readSwarmObjects(swarm)) ?? {};
  return {
    nowMs: clock.wall().getTime(),
    nodes: nodes.map(nodeFacts),
    services: services.map(serviceFacts),
    tasks: tasks.map(taskFacts),
    containers: containers
      .list()
      .filter(({ spec }) => spec.task === undefined)
      .map(containerFacts),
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
    error: status?.err ?? "",
  };
}

function containerFacts({ id, name, state, health }: ContainerRecord): ContainerFacts {
  if (state.kind === "exited" && state.willRestart === true)
    return { id, name, status: `restarting (${state.exitCode})` };
  const isChecked = state.kind === "running" && state.paused !== true && health !== undefined;
  return { id, name, status: isChecked ? `running (${health.status})` : state.kind };
}

/** Docker's name for a state is that of the protobuf value in small letters. */
function nameOf(schema: DescEnum, value: number | undefined): string {
  return value === undefined ? "" : (schema.value[value]?.name.toLowerCase() ?? "");
}

function byId<T extends { readonly id: string }>(all: readonly T[]): ReadonlyMap<string, T> {
  return new Map(all.map((one) => [one.id, one]));
}
