import { getOwn } from "../../../lib/base/records.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { GenericResource, PlacementPreference } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { Filters } from "./filters.ts";
import { genericResourcesFor } from "./generic-resources.ts";
import { maxFailures, type NodeLoad } from "./nodes.ts";

const nodeLabels = "node.labels.";
const engineLabels = "engine.labels.";

export interface Choice {
  readonly load: NodeLoad;
  readonly genericResources: GenericResource[];
}

/** Identifies tasks of one service with the same version of its spec. */
export function groupOf(task: Task): string {
  return `${task.serviceId}/${task.specVersion?.index ?? 0n}`;
}

/**
 * Picks nodes for equal tasks, one after another: for each preference the branch with the fewest tasks of the
 * service, there the node with the fewest of them, then with the fewest tasks, then with the smallest reserved share.
 * Tasks that are being replaced do not count for that, but still use their resources and ports.
 * Each node is checked once for the group, and again when it got a task.
 */
export class Placement {
  readonly #tree: Branch;

  constructor(
    task: Task,
    loads: Iterable<NodeLoad>,
    { nowMs = 0, replaced = [] }: { readonly nowMs?: number; readonly replaced?: readonly Task[] } = {},
  ) {
    const replacedOn = Map.groupBy(replaced, ({ nodeId }) => nodeId);
    const group = groupOf(task);
    const filters = new Filters(task);
    const preferences = spreadsOf(task);
    this.#tree = new Branch();
    for (const load of loads) {
      const leaving = replacedOn.get(load.node.id)?.length ?? 0;
      const tasks = load.activeOf(task.serviceId) - leaving;
      let branch = this.#tree;
      for (const { labelOf } of preferences) {
        branch = branch.under(labelOf(load));
        branch.tasks += tasks;
      }
      if (filters.fits(load)) branch.candidates.push({ load, leaving, failures: load.recentFailures(group, nowMs) });
    }
  }

  /**
   * The node for the next task; undefined if there is none. The caller adds the task to the node's load before the
   * next call.
   */
  next(task: Task): Choice | undefined {
    const path = this.#tree.path();
    const leaf = path?.at(-1);
    const best = leaf?.best(task.serviceId);
    if (path === undefined || leaf === undefined || best === undefined) return undefined;
    for (const branch of path) branch.tasks += 1;
    const genericResources = genericResourcesFor(task, best.load);
    return { load: best.load, genericResources };
  }

  /** Updates whether the node can take another task, after it got one. */
  settle(task: Task, load: NodeLoad): void {
    if (!new Filters(task).fits(load)) this.#tree.drop(load);
  }
}

/** Why no node takes the task; empty if there are no nodes. */
export function explain(task: Task, loads: Iterable<NodeLoad>): string {
  const filters = new Filters(task);
  for (const load of loads) filters.fits(load);
  return filters.explain();
}

interface Candidate {
  readonly load: NodeLoad;
  /** The number of the service's tasks on the node that are being replaced. */
  readonly leaving: number;
  readonly failures: number;
}

/** Nodes with the same value of a preference. Without preferences the root is the only branch. */
class Branch {
  /** The service's tasks on all nodes below. */
  tasks = 0;
  candidates: Candidate[] = [];
  readonly #next = new Map<string, Branch>();

  under(value: string): Branch {
    return this.#next.getOrInsertComputed(value, () => new Branch());
  }

  /** Finds the way down to the leaf with the fewest tasks that has space. */
  path(): readonly Branch[] | undefined {
    if (this.#next.size === 0) return this.candidates.length > 0 ? [this] : undefined;
    const branches = [...this.#next.values()].sort((a, b) => a.tasks - b.tasks);
    for (const branch of branches) {
      const below = branch.path();
      if (below !== undefined) return [this, ...below];
    }
    return undefined;
  }

  best(serviceId: string): Candidate | undefined {
    return this.candidates.reduce<Candidate | undefined>(
      (best, next) => (best === undefined || isBetter(next, best, serviceId) ? next : best),
      undefined,
    );
  }

  drop(load: NodeLoad): void {
    this.candidates = this.candidates.filter((candidate) => candidate.load !== load);
    for (const branch of this.#next.values()) branch.drop(load);
  }
}

function isBetter(a: Candidate, b: Candidate, serviceId: string): boolean {
  if ((a.failures >= maxFailures || b.failures >= maxFailures) && a.failures !== b.failures) {
    return a.failures < b.failures;
  }
  const leaving = a.leaving - b.leaving;
  const ofService = a.load.activeOf(serviceId) - b.load.activeOf(serviceId) - leaving;
  if (ofService !== 0) return ofService < 0;
  const ofAll = a.load.activeTasks - b.load.activeTasks - leaving;
  if (ofAll !== 0) return ofAll < 0;
  const reserved = a.load.reservedShare() - b.load.reservedShare();
  return reserved !== 0 ? reserved < 0 : a.load.node.id < b.load.node.id;
}

/** A preference to spread over the values of a label. */
export interface Spread {
  readonly descriptor: string;
  readonly labelOf: (load: NodeLoad) => string;
}

export function spreadsOf(task: Task): readonly Spread[] {
  return (task.spec?.placement?.preferences ?? []).flatMap(spreadOf);
}

/** Nodes without the label are a branch of their own. Other kinds of keys are ignored. */
function spreadOf({ Preference }: PlacementPreference): readonly Spread[] {
  if (Preference.case !== "spread") return [];
  const descriptor = Preference.value.spreadDescriptor;
  const lower = descriptor.toLowerCase();
  if (lower.startsWith(nodeLabels) && lower.length > nodeLabels.length) {
    const label = descriptor.slice(nodeLabels.length);
    return [{ descriptor, labelOf: ({ node }) => getOwn(node.spec?.annotations?.labels, label) ?? "" }];
  }
  if (lower.startsWith(engineLabels) && lower.length > engineLabels.length) {
    const label = descriptor.slice(engineLabels.length);
    return [{ descriptor, labelOf: ({ node }) => getOwn(node.description?.engine?.labels, label) ?? "" }];
  }
  return [];
}
