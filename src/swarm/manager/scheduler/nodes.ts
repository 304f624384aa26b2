import type { Node, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { type GenericResource, PortConfig_PublishMode, TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { View } from "../../shared/state/objects.ts";
import { stateOf } from "../../shared/state/tasks.ts";

const failureWindowMs = 5 * 60_000;
/** After this many recent failures a node comes after all others (reference: swarm-control-plane 12.3). */
export const maxFailures = 5;
/**
 * A slot that fails again on a node within this time counts as that many. The delay between restarts doubles, so five
 * attempts would keep a task on a broken node for over two minutes.
 */
const relapseMs = 60_000;

interface Failure {
  readonly slot: bigint;
  readonly atMs: number;
  readonly weight: number;
}

/** A node as the scheduler sees it: the object, and sums over its tasks, updated by changes. */
export class NodeLoad {
  node: Node;
  /** The swarm's other objects, for what does not depend on a task alone. */
  readonly swarm: Pick<View, "list"> | undefined;
  /** Tasks that should run. */
  activeTasks = 0;
  reservedNanoCpus = 0n;
  reservedMemoryBytes = 0n;
  readonly #byService = new Map<string, number>();
  readonly #hostPorts = new Map<string, number>();
  /** Numbers of counted resources, and values of named ones. */
  readonly #discrete = new Map<string, bigint>();
  readonly #named = new Map<string, Map<string, number>>();
  readonly #failures = new Map<string, readonly Failure[]>();

  constructor(node: Node, swarm?: Pick<View, "list">) {
    this.node = node;
    this.swarm = swarm;
  }

  add(task: Task): void {
    this.#count(task, 1);
  }

  remove(task: Task): void {
    this.#count(task, -1);
  }

  activeOf(serviceId: string): number {
    return this.#byService.get(serviceId) ?? 0;
  }

  hasHostPort(port: string): boolean {
    return this.#hostPorts.has(port);
  }

  freeNanoCpus(): bigint {
    return (this.node.description?.resources?.nanoCpus ?? 0n) - this.reservedNanoCpus;
  }

  freeMemoryBytes(): bigint {
    return (this.node.description?.resources?.memoryBytes ?? 0n) - this.reservedMemoryBytes;
  }

  /** The larger of the reserved shares of CPU and memory, from 0 to 1. */
  reservedShare(): number {
    const share = (reserved: bigint, total: bigint | undefined) =>
      reserved <= 0n ? 0 : Number(reserved) / Math.max(1, Number(total ?? 0n));
    const { nanoCpus, memoryBytes } = this.node.description?.resources ?? {};
    return Math.max(share(this.reservedNanoCpus, nanoCpus), share(this.reservedMemoryBytes, memoryBytes));
  }

  /** How many of a counted resource are free. */
  freeDiscrete(kind: string): bigint {
    let total = 0n;
    for (const { resource } of this.node.description?.resources?.generic ?? []) {
      if (resource.case === "discreteResourceSpec" && resource.value.kind === kind) total += resource.value.value;
    }
    return total - (this.#discrete.get(kind) ?? 0n);
  }

  /** Which values of a named resource are free. */
  freeNamed(kind: string): readonly string[] {
    const used = this.#named.get(kind);
    return (this.node.description?.resources?.generic ?? []).flatMap(({ resource }) =>
      resource.case === "namedResourceSpec" && resource.value.kind === kind && !used?.has(resource.value.value)
        ? [resource.value.value]
        : [],
    );
  }

  /** Notes that one of the service's tasks ended badly here. */
  failed(group: string, slot: bigint, nowMs: number): void {
    // Old entries would stay forever if their services are gone or have a newer spec.
    for (const other of [...this.#failures.keys()]) this.#recent(other, nowMs);
    const recent = this.#recent(group, nowMs);
    const isRelapse = recent.some((one) => one.slot === slot && nowMs - one.atMs < relapseMs);
    this.#failures.set(group, [...recent, { slot, atMs: nowMs, weight: isRelapse ? maxFailures : 1 }]);
  }

  /** Forgets the failures of a service's tasks, because this node has what they lacked. */
  forgive(group: string): void {
    this.#failures.delete(group);
  }

  recentFailures(group: string, nowMs: number): number {
    return this.#recent(group, nowMs).reduce((sum, { weight }) => sum + weight, 0);
  }

  #recent(group: string, nowMs: number): readonly Failure[] {
    const known = this.#failures.get(group);
    if (known === undefined) return [];
    const recent = known.filter(({ atMs }) => nowMs - atMs < failureWindowMs);
    if (recent.length === 0) this.#failures.delete(group);
    return recent;
  }

  #count(task: Task, sign: 1 | -1): void {
    if (task.desiredState <= TaskState.COMPLETE) {
      this.activeTasks += sign;
      bump(this.#byService, task.serviceId, sign);
    }
    const reserved = task.spec?.resources?.reservations;
    this.reservedNanoCpus += BigInt(sign) * (reserved?.nanoCpus ?? 0n);
    this.reservedMemoryBytes += BigInt(sign) * (reserved?.memoryBytes ?? 0n);
    for (const port of hostPortsOf(task)) bump(this.#hostPorts, port, sign);
    for (const resource of task.assignedGenericResources) this.#countGeneric(resource, sign);
  }

  #countGeneric({ resource }: GenericResource, sign: 1 | -1): void {
    if (resource.case === "discreteResourceSpec") {
      const { kind, value } = resource.value;
      this.#discrete.set(kind, (this.#discrete.get(kind) ?? 0n) + BigInt(sign) * value);
    } else if (resource.case === "namedResourceSpec") {
      const { kind, value } = resource.value;
      const values = this.#named.getOrInsertComputed(kind, () => new Map<string, number>());
      bump(values, value, sign);
    }
  }
}

/** `protocol/port` of a task's host ports. */
export function hostPortsOf(task: Task): readonly string[] {
  return (task.endpoint?.ports ?? []).flatMap(({ publishMode, publishedPort, protocol }) =>
    publishMode === PortConfig_PublishMode.HOST && publishedPort !== 0 ? [`${protocol}/${publishedPort}`] : [],
  );
}

/** Whether the task uses resources of its node. */
export function usesResources(task: Task): boolean {
  return task.nodeId !== "" && stateOf(task) >= TaskState.ASSIGNED && stateOf(task) <= TaskState.RUNNING;
}

function bump(counts: Map<string, number>, key: string, by: number): void {
  const count = (counts.get(key) ?? 0) + by;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}
