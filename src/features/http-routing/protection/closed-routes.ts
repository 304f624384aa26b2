// While the service of a protected route is absent, the proxies answer 503, so that no open route gets its requests.
import { isForPlain, type Match, type RoutedService } from "../model.ts";
import { missingPartner } from "./access.ts";
import {
  type FormerRoute,
  type FormerRoutes,
  isRestricted,
  isSurrounding,
  matchKey,
  restoredRoutes,
} from "./former-routes.ts";
import { successors, weakening, withClientList } from "./openings.ts";
import { type byHost, isSameService, type Rerouting } from "./rerouting.ts";
import { type Routing, refreshedRoutes } from "./routing.ts";

export interface ClosedRoute {
  readonly group: string;
  /** The name of the service that had the route. */
  readonly service: string;
  readonly cluster: string;
  readonly match: Match;
  /** The service that would get its requests, and the labels that it needs for that. */
  readonly taker: string;
  readonly missing: readonly string[];
}

type RoutesOn = ReturnType<typeof byHost>;

/** The stored routes whose requests would go to a route that protects less. */
export function closedRoutes(former: ReadonlyMap<string, FormerRoutes>, routing: Routing): readonly ClosedRoute[] {
  if (![...former.values()].some(({ history }) => history.some(isRefusing))) return [];
  const routes = refreshedRoutes(routing);
  return closedRoutesAmong(former, (host) => routes.routesOn(host));
}

export function closedRoutesAmong(
  former: ReadonlyMap<string, FormerRoutes>,
  routesOn: RoutesOn,
): readonly ClosedRoute[] {
  return [...former].flatMap(([group, { history }]) =>
    history.filter(isRefusing).flatMap((route) => {
      const closed = fallsOf(route, { group, routesOn }).filter(({ missing }) => missing.length > 0);
      const [first] = closed;
      if (first === undefined) return [];
      const match = matchOf(route, [...new Set(closed.map(({ host }) => host))]);
      return {
        group,
        service: route.service,
        cluster: route.cluster,
        match,
        taker: first.taker,
        missing: first.missing,
      };
    }),
  );
}

interface GroupContext {
  readonly group: string;
  readonly routesOn: RoutesOn;
}

/** Leaves out each host whose requests have gone to services that say so. Returns `history` if there is none. */
export function withoutLiftedRoutes(history: readonly FormerRoute[], around: GroupContext): readonly FormerRoute[] {
  let isChanged = false;
  const kept = history.flatMap((route) => {
    const falls = isRestricted(route) ? Map.groupBy(fallsOf(route, around), ({ host }) => host) : undefined;
    const isLifted = (host: string) => falls?.get(host)?.every(({ missing }) => missing.length === 0) === true;
    const hosts = route.entry.hosts.filter((host) => !isLifted(host));
    if (hosts.length === route.entry.hosts.length) return route;
    isChanged = true;
    return hosts.length === 0 ? [] : { ...route, entry: { ...route.entry, hosts } };
  });
  return isChanged ? kept : history;
}

/** A route that only has a rule for some clients has always left the others to the next route. */
function isRefusing(route: FormerRoute): boolean {
  return isRestricted(route) && (route.isProtected || route.entry.clients !== undefined);
}

/** The requests of a stored route that would go to one that protects less, with the labels that this one lacks. */
function fallsOf(route: FormerRoute, { group, routesOn }: GroupContext) {
  // A closed route has the rank of a protected one.
  return successors(restoredRoutes([{ ...route, isProtected: true }], group), routesOn).flatMap((rerouting) => {
    const missing = missingForFall(rerouting);
    return missing === undefined ? [] : { host: rerouting.host, taker: rerouting.to.route.owner.name, missing };
  });
}

/** Undefined if the requests stay as protected as they were. */
function missingForFall(rerouting: Rerouting): readonly string[] | undefined {
  const { host, from, to } = rerouting;
  if (from.width > 0 || to.rank > from.rank) return undefined;
  const weakened = weakening(withClientList(from.route), withClientList(to.route));
  if (!isSameService(from, to) && isSurrounding(rerouting)) {
    if (!to.route.isServed) return undefined;
    // The password or address list of another service's site may admit other people than that of this path.
    return isRestricted(to.route) ? missingPartner(from.route, to.route) : weakened?.missing;
  }
  // The leader has checked each step by which a service has replaced its own guards.
  const isSameRoute = isSameService(from, to) && matchKey(from.route, host) === matchKey(to.route, host);
  return isSameRoute && isRestricted(to.route) ? undefined : weakened?.missing;
}

function matchOf({ entry }: FormerRoute, hosts: readonly string[]): Match {
  const { path, isPartial, conditions, priority, byTls } = entry;
  return {
    hosts,
    path,
    ...(isPartial && { isPartial }),
    ...(conditions && { conditions }),
    ...(priority !== undefined && { priority }),
    ...(byTls && { byTls }),
    ...(!isForPlain(entry) && { needsTls: true }),
  };
}

/** The routes as services without tasks, which nodes of earlier releases understand too. As the oldest, they win ties. */
export function asServices(routes: readonly ClosedRoute[]): readonly RoutedService[] {
  const services = new Map<string, RoutedService>();
  for (const { service: name, cluster, match } of routes) {
    const id = `former.${name}.${cluster}`;
    const closed = [...(services.get(id)?.closed ?? []), match];
    services.set(id, { id, name, createdMs: 0, entries: [], closed, ...(cluster !== "" && { cluster }) });
  }
  return [...services.values()];
}
