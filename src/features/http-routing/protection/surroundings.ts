// The part of a swarm that decides what a change does to its routes. Comparing it finds what comparing all would.
import { anyHost } from "../model.ts";
import type { ServiceAccess } from "./access.ts";
import type { FormerRecords } from "./former-records.ts";
import { type FormerRoutes, groupOf } from "./former-routes.ts";
import { hostsOf, type Rereading, type RouteIndex } from "./route-index.ts";

export interface Surroundings {
  /** The services that were read again, and those that have a host name of theirs or of `former`. By their names. */
  readonly before: ReadonlyMap<string, ServiceAccess>;
  readonly after: ReadonlyMap<string, ServiceAccess>;
  /** The records of their stacks, and those that have their names or host names. By the names of their stacks. */
  readonly former: ReadonlyMap<string, FormerRoutes>;
}

/** @param swarm as it is after the change. */
export function surroundingsOf(
  rereadings: readonly Rereading[],
  swarm: { readonly routes: RouteIndex; readonly former: FormerRecords },
): Surroundings {
  const changed = rereadings.flatMap(({ old, next }) => (old === next ? [] : [old ?? [], next ?? []].flat()));
  const names = changed.map(({ owner }) => owner.name);
  const hosts = changed.flatMap(hostsOf);
  // A wildcard may take or give up the requests of any name.
  const affectsAll = hosts.some((host) => host.startsWith(anyHost));

  const groups = changed.map(({ owner }) => groupOf(owner));
  const former = affectsAll ? swarm.former.all() : swarm.former.around({ groups, names, hosts });
  const formerHosts = [...former.values()].flatMap(({ history }) => history.flatMap(({ entry }) => entry.hosts));
  const formerNames = [...former.values()].flatMap(({ removed }) => removed.map(({ name }) => name));
  const after = affectsAll
    ? swarm.routes.all()
    : swarm.routes.around({ names: [...names, ...formerNames], hosts: [...hosts, ...formerHosts] });

  const earlier = new Map(rereadings.map(({ old, next }) => [next, old]));
  const staying = after.flatMap((access) => (earlier.has(access) ? (earlier.get(access) ?? []) : access));
  const removed = rereadings.flatMap(({ old, next }) => (next === undefined ? (old ?? []) : []));
  return { before: byName([...staying, ...removed]), after: byName(after), former };
}

function byName(all: readonly ServiceAccess[]): ReadonlyMap<string, ServiceAccess> {
  return new Map(all.map((access) => [access.owner.name, access]));
}
