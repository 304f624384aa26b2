// Explains an unknown name by the names that services have. Pure.

import { nearestName } from "../../lib/base/nearest-name.ts";
import type { LookupHint } from "../../lib/problems/mod.ts";
import type { Service, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { changedMs, isUp, nameOfService, networksOfService, stackOf } from "../../swarm/shared/mod.ts";

export interface SwarmFacts {
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  /** The names of the overlays, by id. Services have no names on other networks. */
  readonly overlays: ReadonlyMap<string, string>;
}

/** A name or alias that a service has on a network. */
interface ServiceName {
  readonly name: string;
  readonly networkId: string;
  readonly network: string;
  readonly service: Service;
  /** Since when its oldest healthy task runs; undefined if it has none. */
  readonly runningSinceMs: number | undefined;
}

/** The names of all services, from the view of one. */
export interface Neighbours {
  readonly caller: Service;
  /** Those on its own networks. */
  readonly near: readonly ServiceName[];
  readonly far: readonly ServiceName[];
}

/** The time in which a new task's names reach all nodes. */
const gossipDelayMs = 10_000;
/** Any two names with two letters are similar. */
const minSimilarLength = 3;

export function serviceNames({ services, tasks, overlays }: SwarmFacts): readonly ServiceName[] {
  const running = Map.groupBy(tasks.filter(isUp), ({ serviceId }) => serviceId);

  return services.flatMap((service) => {
    const startTimes = running.get(service.id)?.map(changedMs);
    const runningSinceMs = startTimes && Math.min(...startTimes);

    return networksOfService(service).flatMap(({ target: networkId, aliases }) => {
      const network = overlays.get(networkId);
      if (network === undefined) return [];

      const names = [nameOfService(service), ...aliases].map((name) => name.toLowerCase());
      return names.map((name) => ({ name, networkId, network, service, runningSinceMs }));
    });
  });
}

export function neighboursOf(caller: Service, names: readonly ServiceName[]): Neighbours {
  const ownNetworks = new Set(networksOfService(caller).map(({ target }) => target));
  const near = names.filter(({ networkId }) => ownNetworks.has(networkId));
  const far = names.filter(({ networkId }) => !ownNetworks.has(networkId));
  return { caller, near, far };
}

/** Whether a service with that name has started since the name last failed. */
export function hasAppeared({ near }: Neighbours, asked: { name: string; lastSeenMs: number }): boolean {
  const wanted = withoutTasksPrefix(asked.name);
  return near.some(({ name, runningSinceMs }) => {
    return name === wanted && runningSinceMs !== undefined && asked.lastSeenMs < runningSinceMs + gossipDelayMs;
  });
}

/**
 * The first of these rules applies:
 *
 *   a service on the caller's networks has the name, and a healthy task       no hint
 *   it has the name, but no such task                                         no-task
 *   it is the full name of a service elsewhere, or an alias in its stack      other-network
 *   another service on its networks has a similar name                        similar
 */
export function hintFor(neighbours: Neighbours, asked: string): LookupHint | undefined {
  const name = withoutTasksPrefix(asked);

  const holders = neighbours.near.filter((one) => one.name === name);
  if (holders.some(({ runningSinceMs }) => runningSinceMs !== undefined)) return undefined;

  const [holder] = holders;
  if (holder !== undefined) return { kind: "no-task", name: nameOfService(holder.service), network: holder.network };

  const remote = findElsewhere(neighbours, name);
  if (remote !== undefined)
    return { kind: "other-network", name: nameOfService(remote.service), network: remote.network };

  const similar = findSimilar(neighbours, name);
  const prefix = name === asked ? "" : "tasks.";
  return similar && { kind: "similar", name: `${prefix}${similar.name}`, network: similar.network };
}

/** Another stack's `redis` is not the one that a program misses. A network of the caller's own stack is preferred. */
function findElsewhere({ caller, far }: Neighbours, name: string): ServiceName | undefined {
  const stack = stackOf(caller);
  const meant = far.filter((one) => {
    if (one.name !== name) return false;

    const isOfSameStack = stack !== undefined && stack === stackOf(one.service);
    return isOfSameStack || name === nameOfService(one.service).toLowerCase();
  });
  return meant.find(({ network }) => network.startsWith(`${stack}_`)) ?? meant[0];
}

/** A name with a dot is external, and one that ends in a number is that of a cluster's member, such as `rabbit-2`. */
function findSimilar({ caller, near }: Neighbours, name: string): ServiceName | undefined {
  const couldBeMisspelt = name.length >= minSimilarLength && /^[\w-]*[a-z]$/.test(name);
  if (!couldBeMisspelt) return undefined;

  const others = near.filter(({ service }) => service !== caller);
  const otherNames = others.map((one) => one.name);
  const nearest = nearestName(name, otherNames);
  return others.find((one) => one.name === nearest);
}

function withoutTasksPrefix(name: string): string {
  return name.replace(/^tasks\./, "");
}
