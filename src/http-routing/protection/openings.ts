// Decides whether a change opens a route. Warnings, events, locks and the plan of a deployment all use this.
import { isDeepStrictEqual } from "node:util";
import { valueFor } from "../../base/groups.ts";
import { namesCovering, routesOf } from "../model.ts";
import { isSameStack, type Owner, ownerOf, type RouteAccess, type RoutingState, type ServiceAccess } from "./access.ts";
import { readAllAccess } from "./access-cache.ts";
import { type FormerProtection, isSuspended, protectionOf, restoredRoutes } from "./former-protection.ts";
import { type Guard, lostGuards } from "./guards.ts";
import { diversionsOf } from "./redirects.ts";
import { isSameService, type Rerouting, reroutingsOf } from "./rerouting.ts";
import {
  matchKey,
  matchKeys,
  type PastRoute,
  servedRoutes,
  type Withdrawal,
  wasBeside,
  withdrawalOf,
} from "./route-history.ts";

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
  /** The protection that a service had before it was removed or suspended, if that is known. */
  readonly formerly: (owner: Owner) => FormerProtection | undefined;
  /** The routes that the service's stack has given up, if they are known. */
  readonly history?: ((owner: Owner) => readonly PastRoute[]) | undefined;
}

type RoutesOn = (host: string) => readonly RouteAccess[];

export interface Suspension {
  readonly owner: Owner;
  /** Undefined if nothing protected the service. */
  readonly protection: FormerProtection | undefined;
}

/** The services that a change suspends. Pure. */
export function findSuspensions(change: Omit<StateChange, "formerly">): readonly Suspension[] {
  const after = readAllAccess(change.after);
  return [...readAllAccess(change.before)].flatMap(([name, old]) => {
    const next = after.get(name);
    const isBegun = next !== undefined && next !== old && isSuspended(next) && !isSuspended(old);
    return isBegun ? { owner: ownerOf(old.service), protection: protectionOf(old) } : [];
  });
}

/** The services that give up a route in a change. Pure. */
export function findWithdrawals(change: Omit<StateChange, "formerly">): readonly Withdrawal[] {
  const after = readAllAccess(change.after);
  return [...readAllAccess(change.before)].flatMap(([name, old]) => withdrawalOf(old, after.get(name)) ?? []);
}

/** Pure. */
export function findOpenings(change: StateChange): readonly Opening[] {
  const [before, after] = [readAllAccess(change.before), readAllAccess(change.after)];
  const ofRequests = reroutingsOf(before, after)
    .filter((one) => !isSignInPage(one, after))
    .flatMap((one) => openedByRerouting(one) ?? []);
  const changed = [...after].filter(([name, next]) => before.get(name) !== next);
  const [formerlyOn, routesOn] = [routesByHost(before), routesByHost(after)];
  const ofServices = changed.flatMap(([name, next]) => {
    const old = before.get(name);
    if (ofRequests.some(({ owner }) => owner.name === name)) return [];
    const opened = old === undefined ? [] : openedInService(old, next);
    if (opened.length > 0 || (old !== undefined && !isSuspended(old))) return opened;
    const former = change.formerly(ownerOf(next.service));
    return former === undefined ? [] : openedOnReturn(former, { old, next, routesOn });
  });
  const ofHistory = changed.flatMap(([name, next]) => {
    if (ofServices.some(({ owner }) => owner.name === name)) return [];
    const history = change.history?.(ownerOf(next.service)) ?? [];
    return openedInHistory(history, { old: before.get(name), next, formerlyOn, routesOn });
  });
  const ofRedirects = changed
    .flatMap(([name, next]) => diversionsOf({ old: before.get(name), next }, routesOn))
    .map(({ route, from, by }) => ({ route, owner: from.owner, effect: `loses requests to ${by}` }));
  const all = [...ofRequests, ...ofServices, ...ofHistory, ...ofRedirects];
  return [...new Map(all.map((one) => [describeRouteOpening(one), one])).values()];
}

/** Makes its index on first use. */
function routesByHost(all: ReadonlyMap<string, ServiceAccess>): RoutesOn {
  let index: Map<string, RouteAccess[]> | undefined;
  return (host) => {
    if (index === undefined) {
      index = new Map();
      for (const route of all.values().flatMap(({ routes }) => routes))
        for (const name of route.entry.hosts) valueFor(index, name, () => []).push(route);
    }
    return index.get(host) ?? [];
  };
}

interface ServiceChange {
  readonly old: ServiceAccess | undefined;
  readonly next: ServiceAccess;
  /** The routes of all services after the change. */
  readonly routesOn: RoutesOn;
}

/** The requests of former routes that the service now gets. Those that other services get are left out. */
function inheritedRequests(former: readonly RouteAccess[], { next, routesOn }: ServiceChange): readonly Rerouting[] {
  const hosts = new Set(next.routes.flatMap(({ entry }) => entry.hosts.flatMap(namesCovering)));
  const present = [...new Set([...hosts].flatMap(routesOn))];
  return reroutingsOf(new Map([["", { routes: former }]]), new Map([["", { routes: present }]])).filter(({ to }) =>
    next.routes.includes(to.route),
  );
}

/** Compares the routes that a service gains with the protected ones that any service of its stack has given up. */
function openedInHistory(
  history: readonly PastRoute[],
  change: ServiceChange & { readonly formerlyOn: RoutesOn },
): readonly Opening[] {
  const { old, next, formerlyOn } = change;
  if (history.length === 0) return [];
  const gained = matchKeys(servedRoutes(next)).difference(matchKeys(servedRoutes(old)));
  if (gained.size === 0) return [];
  const { cluster } = next;
  const { name, stack } = ownerOf(next.service);
  const hosts = new Set(next.routes.flatMap(({ entry }) => entry.hosts));
  const related = history.filter((one) => one.cluster === cluster && one.entry.hosts.some((host) => hosts.has(host)));
  // A route that is back is compared like all present ones.
  const back = matchKeys(
    [...hosts].flatMap(formerlyOn).filter(({ isServed, guards }) => isServed && guards.length > 0),
  );
  return [...Map.groupBy(related, ({ service }) => service)].flatMap(([service, routes]) => {
    if (routes.every(({ guards }) => guards.length === 0)) return [];
    const former = restoredRoutes(routes, { owner: { name: service, stack }, cluster });
    return inheritedRequests(former, change).flatMap((rerouting) => {
      const {
        host,
        from: { route: from },
        to: { route: to },
      } = rerouting;
      const isNew = from.entry.hosts.includes(host) && to.entry.hosts.includes(host) && gained.has(matchKey(to, host));
      if (!isNew || back.has(matchKey(from, host)) || wasBeside(related, { host, from, to })) return [];
      const lost = weakening(from, to);
      if (lost === undefined) return [];
      const effect = service === name ? lost : `${lost}, because ${name} gets its requests`;
      return { route: routeNameOf(rerouting), owner: from.owner, effect };
    });
  });
}

/** Compares a service that is created again, or is served again, with the protection that it had. */
function openedOnReturn(former: FormerProtection, change: ServiceChange): readonly Opening[] {
  const { old, next } = change;
  const owner = ownerOf(next.service);
  const { routers, signIns } = former;
  const routes = old?.routes ?? [];
  const lost = openedInLabels({ owner, requested: routers, routes }, next);
  const returned = next.routes.filter(({ isServed, key }) => isServed && !routes.some((one) => one.key === key));
  if (old !== undefined && returned.length === 0) return [];
  if (lost.length > 0) return lost;
  const moved = returned.flatMap((route) => {
    const effect = signInChange({ owner, signIns }, route);
    return effect === undefined ? [] : { route: nameOf(route), owner, effect };
  });
  const before = { ...next, routes: restoredRoutes(former.routes, { owner, cluster: next.cluster }) };
  const ofRequests = inheritedRequests(before.routes, change).flatMap((one) => openedByRerouting(one) ?? []);
  return [...moved, ...(ofRequests.length > 0 ? ofRequests : exposedTasks(before, next))];
}

/** A sign-in service needs a path of its own below the site, such as `/oauth2`. */
function isSignInPage({ from, to }: Rerouting, after: ReadonlyMap<string, ServiceAccess>): boolean {
  if (isSameService(from, to) || to.route.entry.path.length <= from.route.entry.path.length) return false;
  const signIns = after.get(from.route.owner.name)?.routes.flatMap((route) => route.signIns) ?? [];
  return signIns.some(({ name }) => name === to.route.owner.name);
}

function openedByRerouting(rerouting: Rerouting): Opening | undefined {
  const { from, to } = rerouting;
  const effect = isSameService(from, to) ? weakening(from.route, to.route) : transfer(rerouting);
  return effect === undefined ? undefined : { route: routeNameOf(rerouting), owner: from.route.owner, effect };
}

function routeNameOf({ host, from, to }: Rerouting): string {
  const [path] = [from, to].map(({ route }) => route.entry.path).sort((a, b) => b.length - a.length);
  return `${host}${path}`;
}

/** How a route of a service protects less than one that it had. */
function weakening(old: RouteAccess, next: RouteAccess): string | undefined {
  if (!old.isServed || !next.isServed) return undefined;
  const lost = lostGuards(old.guards, next.guards);
  if (lost.length > 0) return loses(lost);
  return signInChange({ owner: old.owner, signIns: old.signIns.map(({ name }) => name) }, next);
}

function signInChange(
  { owner, signIns }: Pick<FormerProtection, "signIns"> & { readonly owner: Owner },
  next: RouteAccess,
): string | undefined {
  const [former] = signIns;
  const foreign = next.signIns.find((one) => !isSameStack(one, owner) && !signIns.includes(one.name));
  return former && foreign && `gets its sign-in from ${foreign.name} instead of ${former}`;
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

/** Finds what no single request shows: tasks that are exposed by a new name, or by a route that was not served. */
function openedInService(old: ServiceAccess, next: ServiceAccess): readonly Opening[] {
  const owner = ownerOf(old.service);
  const exposed = exposedTasks(old, next);
  const labelsOf = ({ service }: ServiceAccess) => service.spec?.annotations?.labels;
  const namesOf = ({ routes }: ServiceAccess) => new Set(routes.map(nameOf));
  const isComparable = old.faulty.length + next.faulty.length === 0 && namesOf(next).isSubsetOf(namesOf(old));
  if (exposed.length > 0 || isComparable || isDeepStrictEqual(labelsOf(old), labelsOf(next))) return exposed;
  return openedInLabels({ owner, requested: old.requested, routes: old.routes }, next);
}

/** Finds routes that protect less than all earlier ones of the service, and new names that lack a protected path. */
function exposedTasks(old: ServiceAccess, next: ServiceAccess): readonly Opening[] {
  const owner = ownerOf(old.service);
  const served = old.routes.filter(({ isServed }) => isServed);
  const exposed = next.routes.flatMap((route) => {
    const effects = served.map((one) => weakening(one, route));
    const [effect] = effects;
    return effect === undefined || effects.includes(undefined) ? [] : { route: nameOf(route), owner, effect };
  });
  return exposed.length > 0 ? exposed : openedUnderNewNames(old, next);
}

/** Finds protected paths that an open route of the same tasks serves under a name that it has gained. */
function openedUnderNewNames(old: ServiceAccess, next: ServiceAccess): readonly Opening[] {
  const hostsOf = ({ routes }: ServiceAccess) => new Set(routes.flatMap(({ entry }) => entry.hosts));
  const added = [...hostsOf(next).difference(hostsOf(old))];
  const guarded = old.routes.filter(
    ({ isServed, guards, entry }) => isServed && guards.length > 0 && entry.path !== "/",
  );
  return guarded.flatMap((from) => {
    const { path, port } = from.entry;
    const around = next.routes.filter(
      ({ isServed, entry }) => isServed && routesOf("", entry).some((prefix) => `${path}/`.startsWith(prefix)),
    );
    return added.flatMap((host) => {
      const effects = around
        .filter(({ entry }) => entry.hosts.includes(host))
        .map((to) => (to.entry.port === port ? weakening(from, to) : undefined));
      const [effect] = effects;
      const isOpen = effect !== undefined && !effects.includes(undefined);
      return isOpen ? { route: `${host}${path}`, owner: from.owner, effect } : [];
    });
  });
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
