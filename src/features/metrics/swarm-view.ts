import { timestampMs } from "@bufbuild/protobuf/wkt";
import { EngineError } from "../../lib/base/errors.ts";
import type { IpAddress } from "../../lib/base/ip.ts";
import { getOwn, setOwn } from "../../lib/base/records.ts";
import type { Service, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State, TaskState } from "../../lib/wire/gen/swarm_types_pb.ts";
import { allocatedAddresses, isIdle, stateOf } from "../../swarm/shared/mod.ts";
import type { MetricSources } from "./sources.ts";

/** The swarm as this node sees it. Nodes that are not managers only see themselves. */
export interface SwarmView {
  readonly nodeId: string;
  readonly swarmId: string;
  readonly isManager: boolean;
  readonly isLeader: boolean;
  readonly configs: number;
  readonly networks: number;
  readonly secrets: number;
  readonly services: number;
  /** The numbers of nodes and tasks, by swarmkit's names of their states. */
  readonly nodeStates: Readonly<Record<string, number>>;
  readonly taskStates: Readonly<Record<string, number>>;
  /** The numbers of tasks, by the name of their service. */
  readonly serviceTasks: readonly { readonly service: string; readonly wanted: number; readonly running: number }[];
  /** The addresses that this manager has given away, by network. */
  readonly addresses: ReadonlyMap<string, ReadonlySet<IpAddress>>;
  /**
   * How long tasks took from their creation to RUNNING, in seconds. Only tasks that have started since the last check
   * are included.
   */
  readonly startDelaysS: readonly number[];
}

const nothing: Omit<SwarmView, "nodeId"> = {
  swarmId: "",
  isManager: false,
  isLeader: false,
  configs: 0,
  networks: 0,
  secrets: 0,
  services: 0,
  nodeStates: {},
  taskStates: {},
  serviceTasks: [],
  addresses: new Map(),
  startDelaysS: [],
};

const nodeStateNames = namesOf(NodeStatus_State);
const taskStateNames = namesOf(TaskState);

/** Reads the swarm's state, and remembers which tasks were already running. */
export class SwarmSampler {
  readonly #sinceMs: number;
  #running: ReadonlySet<string> = new Set();

  /** @param sinceMs in milliseconds since 1970. Tasks that were running before do not count as started. */
  constructor(sinceMs: number) {
    this.#sinceMs = sinceMs;
  }

  async sample(swarm: MetricSources["swarm"]): Promise<SwarmView> {
    const { nodeId, cluster, controlAvailable } = swarm.info();
    if (!controlAvailable) return { ...nothing, nodeId };
    try {
      const control = swarm.control();
      const [nodes, services, tasks, secrets, configs] = await Promise.all([
        swarm.nodes(),
        control.services(),
        control.tasks(),
        control.secrets(),
        control.configs(),
      ]);
      const self = nodes.find(({ id }) => id === nodeId);
      return {
        nodeId,
        swarmId: cluster?.id ?? "",
        isManager: true,
        isLeader: self?.managerStatus?.leader ?? nodes.length === 1,
        configs: configs.length,
        networks: swarm.networks.list().length + swarm.networks.predefined().length,
        secrets: secrets.length,
        services: services.length,
        nodeStates: tally(nodes.map(({ status }) => nodeStateNames.get(status?.state ?? 0) ?? "unknown")),
        taskStates: tally(tasks.map((task) => taskStateNames.get(stateOf(task)) ?? "new")),
        serviceTasks: serviceTasks(services, tasks),
        addresses: allocatedAddresses({ nodes, services, tasks }),
        startDelaysS: this.#startDelays(tasks),
      };
    } catch (error) {
      // The node has stopped being a manager meanwhile.
      if (error instanceof EngineError) return { ...nothing, nodeId };
      throw error;
    }
  }

  #startDelays(tasks: readonly Task[]): readonly number[] {
    const running = tasks.filter((task) => stateOf(task) === TaskState.RUNNING);
    const fresh = running.filter(({ id }) => !this.#running.has(id));
    this.#running = new Set(running.map(({ id }) => id));
    return fresh.flatMap(({ meta, status }) => {
      if (meta?.createdAt === undefined || status?.timestamp === undefined) return [];
      const [createdMs, startedMs] = [timestampMs(meta.createdAt), timestampMs(status.timestamp)];
      // The result is never negative, although the clocks of the nodes differ a little.
      return startedMs < this.#sinceMs ? [] : [Math.max(0, startedMs - createdMs) / 1000];
    });
  }
}

/** The wanted and running tasks of each service. For a global service, the wanted number is that of its tasks. */
function serviceTasks(services: readonly Service[], tasks: readonly Task[]): SwarmView["serviceTasks"] {
  const byId = new Map(services.map((service) => [service.id, service]));
  const wanted = tasks.filter(
    (task) => task.desiredState <= TaskState.RUNNING && !isIdle(byId.get(task.serviceId), task),
  );
  const perService = tally(wanted.map(({ serviceId }) => serviceId));
  const running = tally(wanted.filter((task) => stateOf(task) === TaskState.RUNNING).map(({ serviceId }) => serviceId));
  return services.flatMap(({ id, spec }) => {
    const mode = spec?.mode;
    if (spec?.annotations === undefined || mode?.case === "replicatedJob" || mode?.case === "globalJob") return [];
    const replicas = mode?.case === "replicated" ? Number(mode.value.replicas) : (getOwn(perService, id) ?? 0);
    return [{ service: spec.annotations.name, wanted: replicas, running: getOwn(running, id) ?? 0 }];
  });
}

function tally(names: readonly string[]): Readonly<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const name of names) setOwn(counts, name, (getOwn(counts, name) ?? 0) + 1);
  return counts;
}

/** Turns `RUNNING: 512` into 512 -> `running`. */
function namesOf(states: Readonly<Record<string, number>>): ReadonlyMap<number, string> {
  return new Map(Object.entries(states).map(([name, number]) => [number, name.toLowerCase()]));
}
