// A lock remembers by host and path which routes its stack has given up, so that they cannot return open under the name
// of another service or router.
import { routesOf } from "../model.ts";
import { type Owner, ownerOf, type RouteAccess, type ServiceAccess } from "./access.ts";
import { type FormerRoute, formerRouteOf } from "./former-protection.ts";

/** A route that was served. */
export interface PastRoute extends FormerRoute {
  /** The name of its service. */
  readonly service: string;
  readonly cluster: string;
  /** The names of its sign-in services. */
  readonly signIns: readonly string[];
}

/** All routes that a service had when it gave up at least one of them. */
export interface Withdrawal {
  readonly owner: Owner;
  readonly routes: readonly PastRoute[];
}

type Route = Pick<RouteAccess, "cluster" | "entry">;

/** The same for routes that match the same requests for this host. */
export function matchKey({ cluster, entry }: Route, host: string): string {
  return JSON.stringify([cluster, host, entry.path, entry.isPartial, entry.conditions?.map(conditionKey)]);
}

/** The order of the fields differs after a route was stored. */
function conditionKey({ subject, name, test, values, isNegated }: NonNullable<Route["entry"]["conditions"]>[number]) {
  return [subject, name, test, values, isNegated];
}

export function matchKeys(routes: readonly Route[]): ReadonlySet<string> {
  return new Set(routes.flatMap((route) => route.entry.hosts.map((host) => matchKey(route, host))));
}

export function servedRoutes(access: ServiceAccess | undefined): readonly RouteAccess[] {
  return access?.routes.filter(({ isServed }) => isServed) ?? [];
}

/** Undefined if the service still serves all its routes. Pure. */
export function withdrawalOf(old: ServiceAccess, next: ServiceAccess | undefined): Withdrawal | undefined {
  if (old === next || matchKeys(servedRoutes(old)).isSubsetOf(matchKeys(servedRoutes(next)))) return undefined;
  const owner = ownerOf(old.service);
  const routes = servedRoutes(old).map((route) => ({
    ...formerRouteOf(route),
    service: owner.name,
    cluster: route.cluster,
    signIns: route.signIns.map(({ name }) => name),
  }));
  return { owner, routes };
}

/**
 * Adds routes at the end. They replace those with the same match, but an open route never replaces a protected one.
 * The open paths that the same service or its predecessor had below a protected route are forgotten. Pure.
 */
export function withWithdrawal(history: readonly PastRoute[], { owner, routes }: Withdrawal): readonly PastRoute[] {
  const guarded = routes.filter(({ guards }) => guards.length > 0);
  const [allKeys, guardedKeys] = [matchKeys(routes), matchKeys(guarded)];
  const replaced = history.filter((route) => !matchKeys([route]).isDisjointFrom(allKeys));
  const predecessors = new Set([owner.name, ...replaced.map(({ service }) => service)]);
  const isBelowGuard = ({ entry: { path } }: PastRoute, host: string) =>
    guarded.some(
      ({ entry }) => entry.hosts.includes(host) && routesOf("", entry).some((one) => `${path}/`.startsWith(one)),
    );
  const isOutdated = (route: PastRoute, host: string) =>
    route.guards.length > 0
      ? guardedKeys.has(matchKey(route, host))
      : allKeys.has(matchKey(route, host)) || (predecessors.has(route.service) && isBelowGuard(route, host));
  const kept = history.flatMap((route) => {
    const hosts = route.entry.hosts.filter((host) => !isOutdated(route, host));
    return hosts.length === 0 ? [] : { ...route, entry: { ...route.entry, hosts } };
  });
  return [...kept, ...routes];
}

/**
 * Whether another service had the route `to` beside the protected route `from`, such as a site around `/admin`. The
 * services of a stack are created in any order, so it may return first.
 */
export function wasBeside(
  history: readonly PastRoute[],
  { host, from, to }: { readonly host: string; readonly from: RouteAccess; readonly to: RouteAccess },
): boolean {
  const { path, conditions = [] } = from.entry;
  if (path === to.entry.path && conditions.every(({ subject }) => subject === "client")) return false;
  return history.some(
    (one) =>
      one.service !== from.owner.name &&
      one.guards.every((guard) => to.guards.includes(guard)) &&
      one.entry.priority === to.entry.priority &&
      one.entry.hosts.includes(host) &&
      matchKey(one, host) === matchKey(to, host),
  );
}
