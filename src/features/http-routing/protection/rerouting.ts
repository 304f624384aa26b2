// Finds the requests that a change gives to another route. Names and paths are tried one by one. Other conditions may
// be true or false, so the result can have a pair that no real request links, but it lacks none.
import { literalEnds } from "../labels/pattern.ts";
import { anyHost, type Condition, isForPlain, namesCovering, routesOf } from "../model.ts";
import { rankOf } from "../route-order.ts";
import { byAge } from "../table.ts";
import type { RouteAccess, ServiceAccess } from "./access.ts";

/** A route that may match a request. */
export interface Candidate {
  readonly route: RouteAccess;
  /** How it matches the host: 0 by name, more for wider wildcards. */
  readonly width: number;
  readonly rank: number;
  /** The conditions that the host and path do not decide. */
  readonly undecided: readonly Condition[];
}

export interface Rerouting {
  readonly host: string;
  readonly from: Candidate;
  readonly to: Candidate;
  /** Whether the service that had the requests still has a route for them. */
  readonly isContested: boolean;
}

interface Sample {
  readonly host: string;
  readonly path: string;
  readonly isTls: boolean;
}

type AllAccess = ReadonlyMap<string, Pick<ServiceAccess, "routes">>;

/** Compares the services, which are given by their names. Pure. */
export function reroutingsOf(before: AllAccess, after: AllAccess): readonly Rerouting[] {
  const changedHosts = [...routesOnlyIn(before, after), ...routesOnlyIn(after, before)].flatMap(
    ({ entry }) => entry.hosts,
  );
  const affected = new Set(changedHosts.flatMap(namesCovering));
  const affectsAll = changedHosts.some((host) => host.startsWith(anyHost));
  const routesIn = (all: AllAccess) => {
    const byCluster = new Map<string, RouteAccess[]>();
    for (const { routes } of all.values()) {
      for (const route of routes) {
        const isAffected = affectsAll || route.entry.hosts.some((host) => affected.has(host));
        if (isAffected) byCluster.getOrInsertComputed(route.cluster, () => []).push(route);
      }
    }
    return byCluster;
  };
  const present = routesIn(after);
  return [...routesIn(before)].flatMap(([cluster, former]) => [...reroutings(former, present.get(cluster) ?? [])]);
}

function routesOnlyIn(one: AllAccess, other: AllAccess): readonly RouteAccess[] {
  return [...one].filter(([name, access]) => other.get(name) !== access).flatMap(([, { routes }]) => routes);
}

/** Compares the routes of one set of proxies. */
export function* reroutings(before: readonly RouteAccess[], after: readonly RouteAccess[]): Iterable<Rerouting> {
  const keysOf = (routes: readonly RouteAccess[]) => new Set(routes.map(({ key }) => key));
  const changedKeys = keysOf(before).symmetricDifference(keysOf(after));
  const all = [...before, ...after];
  const formerOn = byHost(before);
  const presentOn = byHost(after);
  const changedOn = byHost(all.filter(({ key }) => changedKeys.has(key)));
  for (const host of new Set(all.flatMap(hostsIn))) {
    const changed = changedOn(host);
    if (changed.length === 0) continue;
    const former = formerOn(host);
    const present = presentOn(host);
    const changedAt = byPath(changed);
    const formerAt = byPath(former);
    const presentAt = byPath(present);
    const compared = new Set<string>();
    for (const sample of samplesOf(host, [...former, ...present])) {
      if (changedAt(sample).length === 0) continue;
      const old = formerAt(sample);
      const next = presentAt(sample);
      const outcome = [old, next].map((side) => side.map(({ route, rank }) => `${rank}${route.key}`)).join("\n");
      if (!compared.has(outcome)) yield* pairsOf(host, { old, next }, changedKeys);
      compared.add(outcome);
    }
  }
}

/** Finds the routes for a host, with those of wildcards. */
export function byHost(routes: readonly RouteAccess[]): (host: string) => readonly RouteAccess[] {
  const index = new Map<string, RouteAccess[]>();
  for (const route of routes)
    for (const host of route.entry.hosts) index.getOrInsertComputed(host, () => []).push(route);
  return (host) => [...new Set(namesCovering(host).flatMap((name) => index.get(name) ?? []))];
}

/** A wildcard stands for the names below it that no route has. */
function hostsIn({ entry: { hosts, conditions = [] } }: RouteAccess): readonly string[] {
  return [
    ...hosts,
    ...conditions.flatMap(({ subject, test, values }) => (subject === "host" && test === "is" ? values : [])),
  ];
}

/** One request for each set of requests that the routes treat alike. No label has a space in a path. */
function samplesOf(host: string, routes: readonly RouteAccess[]): readonly Sample[] {
  const named = routes.flatMap(({ entry: { path, conditions = [] } }) => [
    path,
    ...conditions
      .filter(({ subject }) => subject === "path")
      .flatMap(({ test, values }) => (test === "matches" ? values.map((one) => literalEnds(one).start) : values)),
  ]);
  const paths = new Set(named.flatMap((path) => [path, `${path} `, `${path}/ `]));
  return [...paths].flatMap((path) => [true, false].map((isTls) => ({ host, path, isTls })));
}

/** Finds the candidates among the routes of one host, without trying those for other paths. */
function byPath(routes: readonly RouteAccess[]): (sample: Sample) => readonly Candidate[] {
  const index = new Map<string, number[]>();
  for (const [at, { entry }] of routes.entries())
    for (const prefix of routesOf("", entry)) index.getOrInsertComputed(prefix, () => []).push(at);
  const lengths = [...new Set([...index.keys()].map(({ length }) => length))];
  let isNamed: boolean | undefined;
  return (sample) => {
    isNamed ??= routes.some(({ entry }) => entry.hosts.includes(sample.host));
    const places = new Set(lengths.flatMap((length) => index.get(`${sample.path}/`.slice(0, length)) ?? []));
    const atPath = [...places].sort((a, b) => a - b).flatMap((at) => routes[at] ?? []);
    return candidates(atPath, { ...sample, isNamed });
  };
}

/** The winner comes first. `isNamed` is set if some route has the host itself rather than a wildcard. */
function candidates(
  routes: readonly RouteAccess[],
  sample: Sample & { readonly isNamed: boolean },
): readonly Candidate[] {
  const names = namesCovering(sample.host);
  const found = routes.flatMap((route) => {
    const { entry } = route;
    const { hosts, conditions = [], options } = entry;
    const isPassed = options.passesTls === true;
    const isForScheme = sample.isTls ? entry.byTls !== "never" : isForPlain(entry) && !isPassed;
    if (!isForScheme) return [];
    if (conditions.some((one) => fits(one, sample) === (one.isNegated === true))) return [];
    const width = names.findIndex((name) => hosts.includes(name));
    const ranked = conditions.length > 0 ? hosts : names.filter((name) => hosts.includes(name));
    const rank = ranked.reduce((most, name) => Math.max(most, rankOf(entry, name, sample)), -Infinity);
    // The name in the TLS handshake decides before any request is read.
    const isFirst = isPassed && (width === 0 || !sample.isNamed);
    const undecided = conditions.filter((one) => fits(one, sample) === undefined);
    return { route, width, rank: isFirst ? Number.MAX_SAFE_INTEGER - width : rank, undecided };
  });
  return found.sort((a, b) => b.rank - a.rank || bySpecificity(a, b) || byAge(a.route, b.route));
}

/** If ranks are equal, the maps prefer the narrower name and then the longer path. */
function bySpecificity(a: Candidate, b: Candidate): number {
  if (a.route.entry.conditions !== undefined) return 0;
  return a.width - b.width || b.route.entry.path.length - a.route.entry.path.length;
}

/** Whether one of the values fits; undefined if the sample does not decide that. Users' expressions are never run here. */
function fits({ subject, test, values }: Condition, { host, path }: Sample): boolean | undefined {
  if (subject !== "host" && subject !== "path") return undefined;
  if (test === "begins") return values.some((value) => path.startsWith(value));
  if (test === "is") return (subject === "path" ? [path] : namesCovering(host)).some((one) => values.includes(one));
  const name = host.startsWith(anyHost) ? { start: "", end: host.slice(1) } : { start: host, end: host };
  const mayFit = values
    .map(literalEnds)
    .some((ends) => (subject === "path" ? path.startsWith(ends.start) : maySpellSameHost(ends, name)));
  return mayFit ? undefined : false;
}

function maySpellSameHost(...both: readonly ReturnType<typeof literalEnds>[]): boolean {
  const [a = "", b = ""] = both.map(({ start }) => start.toLowerCase());
  const [y = "", z = ""] = both.map(({ end }) => end.toLowerCase());
  return (a.startsWith(b) || b.startsWith(a)) && (y.endsWith(z) || z.endsWith(y));
}

function* pairsOf(
  host: string,
  { old, next }: Record<"old" | "next", readonly Candidate[]>,
  changedKeys: ReadonlySet<string>,
): Iterable<Rerouting> {
  const isChanged = ({ route }: Candidate) => changedKeys.has(route.key);
  const changedRanks = new Set([...old, ...next].filter(isChanged).map(({ rank }) => rank));
  const reachable = (all: readonly Candidate[]) => all.filter((one) => winners(all, one.undecided).includes(one));
  const successors = reachable(next);
  for (const from of reachable(old)) {
    for (const to of successors) {
      // Unchanged routes keep their order. Only a change in their own rank can decide which of them share requests.
      if (!isChanged(from) && !isChanged(to) && (from.rank !== to.rank || !changedRanks.has(to.rank))) continue;
      if (from.undecided.some((one) => to.undecided.some((other) => excludeEachOther(one, other)))) continue;
      const assumed = [...from.undecided, ...to.undecided];
      const former = winners(old, assumed);
      if (!former.includes(from) || !winners(next, assumed).includes(to)) continue;
      // A service that shared the requests is compared with itself alone.
      if (!isSameService(from, to) && former.some((one) => isSameService(one, to))) continue;
      yield { host, from, to, isContested: matching(next, assumed).some((one) => isSameService(one, from)) };
    }
  }
}

export function isSameService(one: Candidate, other: Candidate): boolean {
  return one.route.owner.name === other.route.owner.name;
}

const conditionKeys = new WeakMap<Condition, string>();

export function conditionKey(condition: Condition): string {
  const { subject, name, test, values, isNegated } = condition;
  return conditionKeys.getOrInsertComputed(condition, () =>
    JSON.stringify([subject, name, test, values, isNegated === true]),
  );
}

function excludeEachOther(one: Condition, other: Condition): boolean {
  if (one.isNegated !== other.isNegated)
    return conditionKey({ ...one, isNegated: true }) === conditionKey({ ...other, isNegated: true });
  if (one.isNegated === true || one.subject !== other.subject) return false;
  if (one.subject === "method") return !one.values.some((method) => other.values.includes(method));
  const mayOverlap = (a: string) => other.values.some((b) => maySpellSameHost(literalEnds(a), literalEnds(b)));
  return one.subject === "host" && !one.values.some(mayOverlap);
}

function matching(all: readonly Candidate[], assumed: readonly Condition[]): readonly Candidate[] {
  const keys = new Set(assumed.map(conditionKey));
  return all.filter(({ undecided }) => undecided.every((one) => keys.has(conditionKey(one))));
}

/** The routes that share a request for which only the assumed conditions are true. */
function winners(all: readonly Candidate[], assumed: readonly Condition[]): readonly Candidate[] {
  const [first, ...others] = matching(all, assumed);
  if (first === undefined) return [];
  const shared = ({ width, route: { entry } }: Candidate) =>
    JSON.stringify([width, entry.path, entry.conditions, entry.middlewares]);
  const shares = (one: Candidate) =>
    one.rank === first.rank && !isSameService(one, first) && shared(one) === shared(first);
  return [first, ...others.filter(shares)];
}
