// Decides whether a change opens a route. Refusals, warnings, events and the plan of a deployment all use this.
// It compares who gets each request, and who reaches each service's tasks, with the state before and with former routes.
import { isDeepStrictEqual } from "node:util";
import { liftingAdvice } from "../../../lib/base/labels/protecting.ts";
import {
  coversPath,
  isSameStack,
  missingPartner,
  type Owner,
  type RouteAccess,
  type ServiceAccess,
  servedRoutes,
} from "./access.ts";
import {
  type FormerRoutes,
  groupOf,
  isBack,
  isRestricted,
  isSurrounding,
  isSuspended,
  matchKey,
  mayComeFirst,
  restoredRoutes,
  restoredService,
} from "./former-routes.ts";
import { type Guard, lostGuards, missingLabels } from "./guards.ts";
import { diversionsOf } from "./redirects.ts";
import { byHost, isSameService, type Rerouting, reroutings, reroutingsOf } from "./rerouting.ts";

/** A route that has lost protection, or whose requests another stack has taken. */
export interface Opening {
  /** Such as `shop.example.com/admin`. */
  readonly route: string;
  /** The service that had the route. */
  readonly owner: Owner;
  /** Such as `loses its password`. */
  readonly effect: string;
  /** The service that gets the requests now. */
  readonly taker: string;
  /** The labels by which that one would say that it is meant, such as `weft.http.users=off`. With any, it is refused. */
  readonly missing: readonly string[];
}

type Effect = Pick<Opening, "effect" | "missing">;

export function describeRouteOpening({ route, owner, effect }: Opening): string {
  return `HTTP route ${route} of ${owner.name} ${effect}`;
}

/** The error for openings that lack labels. It names the first, and all labels that its service needs. */
export function describeRefusal(openings: readonly Opening[]): string {
  const [first] = openings;
  if (first === undefined) throw new TypeError("no opening");
  const missing = new Set(openings.flatMap((one) => (one.taker === first.taker ? one.missing : [])));
  return `with this change, the ${describeRouteOpening(first)}. ${liftingAdvice([...missing], first.taker)}`;
}

interface StateChange {
  /** All services, or their `Surroundings`, by their names. */
  readonly before: ReadonlyMap<string, ServiceAccess>;
  readonly after: ReadonlyMap<string, ServiceAccess>;
  /** By the names of their stacks. */
  readonly former?: ReadonlyMap<string, FormerRoutes> | undefined;
}

/** The routes of all services before and after a change. */
interface Indexes {
  readonly formerlyOn: ReturnType<typeof byHost>;
  readonly routesOn: ReturnType<typeof byHost>;
}

interface ServiceChange extends Indexes {
  readonly old: ServiceAccess | undefined;
  readonly next: ServiceAccess;
}

/** Pure. */
export function findOpenings({ before, after, former = new Map() }: StateChange): readonly Opening[] {
  const getsClosed = (one: Rerouting) => !after.has(one.from.route.owner.name) && isSurrounding(one);
  const ofRequests = reroutingsOf(before, after).flatMap((one) =>
    isSignInPage(one, after) || getsClosed(one) ? [] : checkRequests(one),
  );
  const indexes = { formerlyOn: lazyByHost(before), routesOn: lazyByHost(after) };
  const ofServices = [...after].flatMap(([name, next]) => {
    const change = { old: before.get(name), next, ...indexes };
    if (change.old === next) return [];
    const reported = ofRequests.filter(({ owner }) => owner.name === name);
    const isNews = ({ missing }: Opening) =>
      reported.length === 0 || missing.some((label) => !reported.some((one) => one.missing.includes(label)));
    const found = checkService(change, former.get(groupOf(next.owner))).filter(isNews);
    return [...found, ...diversionsOf(change, indexes.routesOn), ...copiedRoutes(change, ofRequests)];
  });
  const ofFormer = [...former].flatMap(([stack, routes]) => checkFormerRoutes(stack, routes, indexes));
  const all = [...ofRequests, ...ofServices, ...ofFormer];
  return [...new Map(all.map((one) => [describeRouteOpening(one), one])).values()];
}

/** Finds new routes that a service of another stack has too. If that one wins, these get its visitors once it is away. */
function copiedRoutes({ old, next, routesOn }: ServiceChange, reported: readonly Opening[]): readonly Opening[] {
  const { owner } = next;
  if (reported.some(({ taker, missing }) => taker === owner.name && missing.length > 0)) return [];
  const isForeign = ({ owner: other }: RouteAccess) => other.stack !== owner.stack;
  return servedRoutes(next).flatMap((route) =>
    route.entry.hosts.flatMap((host) => {
      const isSame = (one: RouteAccess) =>
        one.entry.hosts.includes(host) && matchKey(one, host) === matchKey(route, host);
      if (old?.routes.some(isSame)) return [];
      const original = routesOn(host).find((one) => one.isServed && isForeign(one) && isSame(one));
      const missing = original === undefined ? [] : missingPartner(original, next);
      if (original === undefined || missing.length === 0) return [];
      const effect = `is also requested by ${owner.name}`;
      return { route: `${host}${route.entry.path}`, owner: original.owner, effect, taker: owner.name, missing };
    }),
  );
}

function lazyByHost(all: ReadonlyMap<string, ServiceAccess>): ReturnType<typeof byHost> {
  let routesOn: ReturnType<typeof byHost> | undefined;
  return (host) => {
    routesOn ??= byHost([...all.values()].flatMap(({ routes }) => routes));
    return routesOn(host);
  };
}

/** Finds who gets the requests of stored routes. They must be for one set of proxies. */
export function successors(
  stored: readonly RouteAccess[],
  routesOn: Indexes["routesOn"],
  hosts = hostsOf({ routes: stored }),
): readonly Rerouting[] {
  const ofProxies = [...new Set([...hosts].flatMap(routesOn))].filter(({ cluster }) => cluster === stored[0]?.cluster);
  return [...reroutings(stored, ofProxies)];
}

/** Checks the new state against the hosts and paths that a stack has stopped serving. One that was open before blocks no change. */
function checkFormerRoutes(
  stack: string,
  { history }: FormerRoutes,
  { formerlyOn, routesOn }: Indexes,
): readonly Opening[] {
  const keysOf = (routes: readonly RouteAccess[]) => routes.map(({ key }) => key);
  const isChanged = (host: string) => !isDeepStrictEqual(keysOf(formerlyOn(host)), keysOf(routesOn(host)));
  const affected = history.filter(({ entry }) => entry.hosts.some(isChanged));
  const isOpen = (one: Rerouting) =>
    one.from.width === 0 &&
    one.to.width === 0 &&
    weakening(withClientList(one.from.route), withClientList(one.to.route)) !== undefined &&
    !isBack(one, formerlyOn(one.host)) &&
    !isSurrounding(one) &&
    !mayComeFirst(affected, one);
  const keyOf = ({ host, from, to }: Rerouting) => `${from.route.key} ${to.rank} ${matchKey(to.route, host)}`;
  return [...Map.groupBy(affected, (one) => `${one.service} ${one.cluster}`).values()].flatMap((routes) => {
    if (!routes.some(isRestricted)) return [];
    const stored = restoredRoutes(routes, stack);
    const earlier = new Set(successors(stored, formerlyOn).filter(isOpen).map(keyOf));
    return successors(stored, routesOn)
      .filter((one) => isOpen(one) && !earlier.has(keyOf(one)))
      .flatMap(({ from, to, ...rest }) =>
        checkRequests({
          ...rest,
          from: { ...from, route: withClientList(from.route) },
          to: { ...to, route: withClientList(to.route) },
        }),
      );
  });
}

/** While a service exists, `policy/` keeps its `weft.allow.clients`. For its former routes, that counts as a guard. */
export function withClientList(route: RouteAccess): RouteAccess {
  const isListed = route.entry.clients !== undefined && !route.guards.includes("address list");
  return isListed ? { ...route, guards: [...route.guards, "address list"] } : route;
}

/** Finds what no single request shows: tasks that are exposed by a new name, or by a route that was not served. */
function checkService(change: ServiceChange, stored: FormerRoutes | undefined): readonly Opening[] {
  const { old, next } = change;
  if (old !== undefined) {
    // The stored service shows what a missing middleware was.
    const isStored = isSuspended(old) && stored?.removed.some(({ name }) => name === old.owner.name) === true;
    let found = exposedTasks(old, next);
    if (!found.some(isRefused) && !isComparable(old, next))
      found = orElse(found, droppedLabels(isStored ? withoutUnknownGuards(old) : old, next));
    const gainsRoute = servedRoutes(next).some(({ key }) => !old.routes.some((one) => one.key === key));
    if (found.length > 0 || !isSuspended(old) || !gainsRoute) return found;
  }
  const former = stored && restoredService(stored, next);
  if (former === undefined) return [];
  let found = droppedLabels(former, next);
  const inherited = successors(former.routes, change.routesOn, hostsOf(next)).filter(({ to }) =>
    next.routes.includes(to.route),
  );
  if (found.length === 0) found = inherited.flatMap(checkRequests);
  return found.length > 0 ? found : exposedTasks(former, next);
}

function isRefused({ missing }: Opening): boolean {
  return missing.length > 0;
}

/** The second list is less exact, so it counts only if it says more. */
function orElse(first: readonly Opening[], second: readonly Opening[]): readonly Opening[] {
  return first.length === 0 || second.some(isRefused) ? second : first;
}

function withoutUnknownGuards(access: ServiceAccess): ServiceAccess {
  const requested = access.requested.map((one) => ({
    ...one,
    guards: one.guards.filter((guard) => guard !== "unknown middleware"),
  }));
  return { ...access, requested };
}

/** Whether the routes show all that the labels have changed. */
function isComparable(old: ServiceAccess, next: ServiceAccess): boolean {
  const namesOf = ({ routes }: ServiceAccess) => new Set(routes.map(nameOf));
  if (old.faulty.length + next.faulty.length === 0 && namesOf(next).isSubsetOf(namesOf(old))) return true;
  return isDeepStrictEqual(old.service.spec?.annotations?.labels, next.service.spec?.annotations?.labels);
}

/** A sign-in service needs a path of its own below the site, such as `/oauth2`. */
function isSignInPage({ from, to }: Rerouting, after: ReadonlyMap<string, ServiceAccess>): boolean {
  if (isSameService(from, to) || to.route.entry.path.length <= from.route.entry.path.length) return false;
  const signIns = after.get(from.route.owner.name)?.routes.flatMap((route) => route.signIns) ?? [];
  return signIns.some(({ name }) => name === to.route.owner.name);
}

function checkRequests(rerouting: Rerouting): readonly Opening[] {
  const { from, to } = rerouting;
  return openingOf(rerouting, isSameService(from, to) ? weakening(from.route, to.route) : transfer(rerouting));
}

function openingOf({ host, from, to }: Rerouting, effect: Effect | undefined): readonly Opening[] {
  const [path] = [from, to].map(({ route }) => route.entry.path).sort((a, b) => b.length - a.length);
  return effect === undefined
    ? []
    : [{ route: `${host}${path}`, owner: from.route.owner, taker: to.route.owner.name, ...effect }];
}

/** How a route of a service protects less than one that it had. */
export function weakening(old: RouteAccess, next: RouteAccess): Effect | undefined {
  if (!old.isServed || !next.isServed) return undefined;
  const lost = lostGuards(old.guards, next.guards);
  if (lost.length > 0) return loses(lost, next);
  const former = old.signIns.map(({ name }) => name);
  const foreign = next.signIns.find((one) => !isSameStack(one, old.owner) && !former.includes(one.name));
  if (former[0] === undefined || foreign === undefined) return undefined;
  // A label that names the sign-in says so itself. An alias or another service's middleware may lead anywhere.
  const missing = foreign.isStated ? [] : missingLabels(["sign-in"], next.consent.lifted);
  return { effect: `gets its sign-in from ${foreign.name} instead of ${former[0]}`, missing };
}

/** Describes what is wrong with requests that go to another service than before. */
function transfer({ from, to, isContested }: Rerouting): Effect | undefined {
  const old = from.route;
  const next = to.route;
  // A wildcard is for the names that no other service has, so these come and go.
  if (to.width < from.width || (to.width > from.width && !isContested)) return undefined;
  const lost = next.isServed ? lostGuards(old.guards, next.guards) : [];
  const isBelow = next.entry.path.length > old.entry.path.length;
  if (lost.length > 0) {
    const { effect, missing } = loses(lost, next);
    // A stack's services are created in any order, and a path that came first would never have been protected.
    const isOwnPath = isContested && isBelow && isSameStack(old.owner, next.owner);
    const partner = isContested && old.owner.stack !== next.owner.stack ? missingPartner(old, next) : [];
    const because = `${effect}, because ${next.owner.name} gets its requests`;
    return { effect: because, missing: isOwnPath ? [] : [...missing, ...partner] };
  }
  if (!isContested || isSameStack(old.owner, next.owner)) return weakening(old, next);
  const isSubpath = isBelow && old.guards.length === 0 && next.owner.stack === "";
  const isCanary = to.rank === from.rank && old.owner.stack === "" && next.owner.stack === "";
  const onlyRedirected = !old.isServed && old.guards.length === 0;
  const isToHttps = next.entry.byTls === "never";
  if (isSubpath || isCanary || onlyRedirected || isToHttps) return undefined;
  return { effect: `loses requests to ${next.owner.name}`, missing: missingPartner(old, next) };
}

/** Finds routes that protect less than all earlier ones of the service, and new names that lack a protected path. */
function exposedTasks(old: ServiceAccess, next: ServiceAccess): readonly Opening[] {
  const ifAllWeaken = (route: string, [effect, ...others]: readonly (Effect | undefined)[]) =>
    effect === undefined || others.includes(undefined)
      ? []
      : { route, owner: old.owner, taker: next.owner.name, ...effect };
  const served = servedRoutes(old);
  const exposed = next.routes.flatMap((to) => {
    const effects = served.map((from) => weakening(from, to));
    return ifAllWeaken(nameOf(to), effects);
  });
  if (exposed.length > 0) return exposed;
  const added = [...hostsOf(next).difference(hostsOf(old))];
  return served.flatMap((from) => {
    const { path, port } = from.entry;
    if (from.guards.length === 0 || path === "/") return [];
    const around = servedRoutes(next).filter(({ entry }) => coversPath(entry, path));
    return added.flatMap((host) => {
      const onHost = around.filter(({ entry }) => entry.hosts.includes(host));
      const effects = onHost.map((to) => (to.entry.port === port ? weakening(from, to) : undefined));
      return ifAllWeaken(`${host}${path}`, effects);
    });
  });
}

/** Finds guards that the labels of a router have stopped requesting. */
function droppedLabels({ owner, requested, routes }: ServiceAccess, next: ServiceAccess): readonly Opening[] {
  const lost = next.requested.flatMap(({ router, guards }) => {
    const same = requested.filter((one) => one.router === router);
    const gone = requested.filter((one) => !next.requested.some((other) => other.router === one.router));
    return (same.length > 0 ? same : gone).flatMap((one) => lostGuards(one.guards, guards));
  });
  const lacking = next.routes.filter(({ isServed, guards }) => isServed && lost.some((one) => !guards.includes(one)));
  const changed = lacking.filter(({ key }) => !routes.some((one) => one.key === key));
  const [route] = [...changed.map(nameOf), ...next.faulty, ...lacking.map(nameOf)];
  return route === undefined || lost.length === 0
    ? []
    : [{ route, owner, taker: next.owner.name, ...loses([...new Set(lost)], next) }];
}

function hostsOf({ routes }: Pick<ServiceAccess, "routes">): ReadonlySet<string> {
  return new Set(routes.flatMap(({ entry }) => entry.hosts));
}

function nameOf({ entry }: RouteAccess): string {
  return `${entry.hosts[0]}${entry.path}`;
}

function loses(guards: readonly Guard[], { consent }: Pick<RouteAccess, "consent">): Effect {
  return { effect: `loses its ${guards.join(" and ")}`, missing: missingLabels(guards, consent.lifted) };
}
