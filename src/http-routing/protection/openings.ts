// Decides whether a change opens a route. Warnings, events, locks and the plan of a deployment all use this.
import { isDeepStrictEqual } from "node:util";
import {
  type Owner,
  ownerOf,
  type RequestedGuards,
  type RouteAccess,
  type RoutingState,
  type ServiceAccess,
} from "./access.ts";
import { readAllAccess } from "./access-cache.ts";
import { type Guard, lostGuards } from "./guards.ts";
import { isSameService, type Rerouting, reroutingsOf } from "./rerouting.ts";

/** A route that has lost protection, or whose requests another stack has taken. */
export interface Opening {
  /** Such as `shop.example.com/admin`. */
  readonly route: string;
  /** The service that had the route. */
  readonly owner: Owner;
  /** Such as `loses its password`. */
  readonly effect: string;
}

export function describeRouteOpening({ route, owner, effect }: Opening): string {
  return `HTTP route ${route} of ${owner.name} ${effect}`;
}

interface StateChange {
  readonly before: RoutingState;
  readonly after: RoutingState;
  /** The guards that a new service requested when it last existed, if that is known. */
  readonly formerly: (owner: Owner) => readonly RequestedGuards[] | undefined;
}

/** Pure. */
export function findOpenings(change: StateChange): readonly Opening[] {
  const [before, after] = [readAllAccess(change.before), readAllAccess(change.after)];
  const ofRequests = reroutingsOf(before, after)
    .filter((one) => !isSignInPage(one, after))
    .flatMap((one) => openedByRerouting(one) ?? []);
  const changed = [...after].filter(([name, next]) => before.get(name) !== next);
  const ofServices = changed.flatMap(([name, next]) => {
    const old = before.get(name);
    if (ofRequests.some(({ owner }) => owner.name === name)) return [];
    if (old !== undefined) return openedInService(old, next);
    const owner = ownerOf(next.service);
    return openedInLabels({ owner, requested: change.formerly(owner) ?? [], routes: [] }, next);
  });
  return [...new Map([...ofRequests, ...ofServices].map((one) => [describeRouteOpening(one), one])).values()];
}

/** A sign-in service needs a path of its own below the site, such as `/oauth2`. */
function isSignInPage({ from, to }: Rerouting, after: ReadonlyMap<string, ServiceAccess>): boolean {
  if (isSameService(from, to) || to.route.entry.path.length <= from.route.entry.path.length) return false;
  const signIns = after.get(from.route.owner.name)?.routes.flatMap((route) => route.signIns) ?? [];
  return signIns.some(({ name }) => name === to.route.owner.name);
}

function openedByRerouting(rerouting: Rerouting): Opening | undefined {
  const { host, from, to } = rerouting;
  const effect = isSameService(from, to) ? weakening(from.route, to.route) : transfer(rerouting);
  const [path] = [from, to].map(({ route }) => route.entry.path).sort((a, b) => b.length - a.length);
  return effect === undefined ? undefined : { route: `${host}${path}`, owner: from.route.owner, effect };
}

/** How a route of a service protects less than one that it had. */
function weakening(old: RouteAccess, next: RouteAccess): string | undefined {
  if (!old.isServed || !next.isServed) return undefined;
  const lost = lostGuards(old.guards, next.guards);
  if (lost.length > 0) return loses(lost);
  const [former] = old.signIns;
  const foreign = next.signIns.find(
    (one) => !isSameStack(one, old.owner) && !old.signIns.some(({ name }) => name === one.name),
  );
  return former && foreign && `gets its sign-in from ${foreign.name} instead of ${former.name}`;
}

/** Describes what is wrong with requests that go to another service than before. */
function transfer({ from, to, isContested }: Rerouting): string | undefined {
  const [old, next] = [from.route, to.route];
  // A wildcard is for the names that no other service has, so these come and go.
  if (to.width < from.width || (to.width > from.width && !isContested)) return undefined;
  const lost = next.isServed ? lostGuards(old.guards, next.guards) : [];
  if (lost.length > 0) return `${loses(lost)}, because ${next.owner.name} gets its requests`;
  if (!isContested || isSameStack(old.owner, next.owner)) return weakening(old, next);
  const isSubpath = next.entry.path.length > old.entry.path.length && old.guards.length === 0;
  const isCanary = to.rank === from.rank && old.owner.stack === "" && next.owner.stack === "";
  const onlyRedirected = !old.isServed && old.guards.length === 0;
  const isToHttps = next.entry.byTls === "never";
  return isSubpath || isCanary || onlyRedirected || isToHttps ? undefined : `loses requests to ${next.owner.name}`;
}

function isSameStack(one: Owner, other: Owner): boolean {
  return one.stack !== "" && one.stack === other.stack;
}

/** Finds what no single request shows: tasks that are exposed by a new name, or by a route that was not served. */
function openedInService(old: ServiceAccess, next: ServiceAccess): readonly Opening[] {
  const owner = ownerOf(old.service);
  const served = old.routes.filter(({ isServed }) => isServed);
  const exposed = next.routes.flatMap((route) => {
    const effects = served.map((one) => weakening(one, route));
    const [effect] = effects;
    return effect === undefined || effects.includes(undefined) ? [] : { route: nameOf(route), owner, effect };
  });
  const labelsOf = ({ service }: ServiceAccess) => service.spec?.annotations?.labels;
  const namesOf = ({ routes }: ServiceAccess) => new Set(routes.map(nameOf));
  const isComparable = old.faulty.length + next.faulty.length === 0 && namesOf(next).isSubsetOf(namesOf(old));
  if (exposed.length > 0 || isComparable || isDeepStrictEqual(labelsOf(old), labelsOf(next))) return exposed;
  return openedInLabels({ owner, requested: old.requested, routes: old.routes }, next);
}

function openedInLabels(
  { owner, requested, routes }: Pick<ServiceAccess, "requested" | "routes"> & { readonly owner: Owner },
  next: ServiceAccess,
): readonly Opening[] {
  const lost = next.requested.flatMap(({ router, guards }) => {
    const same = requested.filter((one) => one.router === router);
    const gone = requested.filter((one) => !next.requested.some((other) => other.router === one.router));
    return (same.length > 0 ? same : gone).flatMap((one) => lostGuards(one.guards, guards));
  });
  const lacking = next.routes.filter(({ isServed, guards }) => isServed && lost.some((one) => !guards.includes(one)));
  const changed = lacking.filter(({ key }) => !routes.some((one) => one.key === key));
  const [route] = [...changed.map(nameOf), ...next.faulty, ...lacking.map(nameOf)];
  return route === undefined || lost.length === 0 ? [] : [{ route, owner, effect: loses([...new Set(lost)]) }];
}

function nameOf({ entry }: RouteAccess): string {
  return `${entry.hosts[0]}${entry.path}`;
}

function loses(guards: readonly Guard[]): string {
  return `loses its ${guards.join(" and ")}`;
}
