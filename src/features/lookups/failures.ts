import { type HostFailure, hostFailureSchema, isLocalName, type Networks } from "../../core/network/mod.ts";
import type { Clock } from "../../lib/base/clock.ts";
import type { FailedLookup } from "../../lib/problems/mod.ts";
import { LookupCalls } from "../../lib/wire/gen/node_lookups_pb.ts";
import {
  answersOf,
  type Coverage,
  coverageOf,
  isCurrentTask,
  NodeTasks,
  nameOfNode,
  nameOfService,
  type Swarm,
  taskName,
} from "../../swarm/shared/mod.ts";
import { hasAppeared, hintFor, neighboursOf, type SwarmFacts, serviceNames } from "./hints.ts";
import { maxFailuresOfNode } from "./node-calls.ts";

export interface FailureReport extends Coverage {
  /** Those with a hint come first, and then the most frequent. */
  readonly failures: readonly FailedLookup[];
}

interface Sources {
  readonly swarm: Pick<Swarm, "askNodes" | "control">;
  readonly networks: Pick<Networks, "list">;
  readonly clock: Clock;
}

interface NodeFailure extends HostFailure {
  readonly nodeId: string;
  readonly node: string;
  /** The manager's time when it asked the node, to which the ages refer. */
  readonly askedMs: number;
}

const failuresSchema = hostFailureSchema.array().max(maxFailuresOfNode);
/** The doctor and a failing deployment wait for the nodes. */
const timeoutMs = 3000;
/** The search for similar names compares each of them with all of a service's neighbours. */
const maxNamesOfService = 64;

/** Collects the failed lookups of all nodes, on a manager. @param serviceId empty for all services. */
export async function readFailedLookups(
  { swarm, networks, clock }: Sources,
  serviceId: string,
  signal: AbortSignal,
): Promise<FailureReport> {
  const control = swarm.control();
  const replies = await swarm.askNodes(
    {
      service: LookupCalls,
      limit: 16,
      timeoutMs,
      async ask(client, until, node): Promise<readonly NodeFailure[]> {
        const origin = { nodeId: node.id, node: nameOfNode(node), askedMs: clock.wall().getTime() };
        const { failures } = await client.listFailedLookups({ serviceId }, until);
        return failuresSchema.parse(failures).map((failure) => ({ ...failure, ...origin }));
      },
    },
    signal,
  );
  const found = answersOf(replies).flat();
  if (found.length === 0) return { failures: [], ...coverageOf(replies) };

  const overlays = (await networks.list()).filter(({ spec }) => spec.driver === "overlay");
  const facts = {
    services: await control.services(),
    tasks: await control.tasks(),
    overlays: new Map(overlays.map(({ id, spec }) => [id, spec.name])),
  };
  return { failures: summarise(found, facts), ...coverageOf(replies) };
}

/** Adds the nodes' failures up by service and name, and explains them. Removed services are left out. Pure. */
function summarise(found: readonly NodeFailure[], facts: SwarmFacts): readonly FailedLookup[] {
  const nodeTasks = new NodeTasks(facts.tasks);
  const believed = found.filter(({ nodeId, serviceId }) => nodeTasks.hasService(nodeId, serviceId));
  const byService = Map.groupBy(believed, ({ serviceId }) => serviceId);
  const tasksByName = new Map(facts.tasks.map((task) => [taskName(task), task]));
  const names = serviceNames(facts);

  const failures = facts.services.flatMap((service) => {
    const own = byService.get(service.id);
    if (own === undefined) return [];

    const isOfCurrentTask = (failure: NodeFailure) => {
      const task = tasksByName.get(failure.task);
      return task?.nodeId === failure.nodeId && isCurrentTask(task, service);
    };
    const sums = [...Map.groupBy(own, ({ name }) => name)].map(([name, all]) => {
      return { service: nameOfService(service), name, ...sumOf(all), isCurrent: all.some(isOfCurrentTask) };
    });

    const neighbours = neighboursOf(service, names);
    return sums
      .sort((a, b) => Number(isLocalName(b.name)) - Number(isLocalName(a.name)) || b.count - a.count)
      .slice(0, maxNamesOfService)
      .filter((sum) => !hasAppeared(neighbours, sum))
      .map((sum) => {
        // A name that has resolved is neither misspelt nor on another network.
        const hint = hintFor(neighbours, sum.name) ?? null;
        return { ...sum, hint: sum.answered === 0 || hint?.kind === "no-task" ? hint : null };
      });
  });

  return failures.sort((a, b) => Number(a.hint === null) - Number(b.hint === null) || b.count - a.count);
}

function sumOf(all: readonly NodeFailure[]) {
  const firstSeenOf = ({ askedMs, firstAgeMs }: NodeFailure) => Math.round(askedMs - firstAgeMs);
  const lastSeenOf = ({ askedMs, lastAgeMs }: NodeFailure) => Math.round(askedMs - lastAgeMs);
  const latest = all.reduce((a, b) => (lastSeenOf(a) >= lastSeenOf(b) ? a : b));
  const total = (of: (failure: NodeFailure) => number) => all.reduce((sum, failure) => sum + of(failure), 0);

  return {
    count: total((one) => one.count),
    answered: total((one) => one.answered),
    lastMinute: { failed: total((one) => one.lastMinuteFailed), answered: total((one) => one.lastMinuteAnswered) },
    status: latest.status,
    firstSeenMs: Math.min(...all.map(firstSeenOf)),
    lastSeenMs: lastSeenOf(latest),
    nodes: [...new Set(all.map(({ node }) => node))].sort((a, b) => a.localeCompare(b)),
  };
}
