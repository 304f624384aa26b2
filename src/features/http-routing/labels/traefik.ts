import { defaultSettings } from "../haproxy/settings.ts";
import { isProtected, type Middleware } from "../middlewares.ts";
import { type Entry, hasTasks, type LabelProblem, type Match, type Reading, withoutTasks } from "../model.ts";
import { maxPriority } from "../route-order.ts";
import { noPeers, type Peers } from "./callees.ts";
import { type Listening, routerPorts } from "./entry-points.ts";
import { checkChain } from "./middleware-values.ts";
import { type Alternatives, matchesOf, parseRule } from "./rule.ts";
import type { ServiceFacts } from "./target.ts";
import { readMiddlewares, type Scope } from "./traefik-middlewares.ts";
import { type Labels, namesFrom, type Router, SharedNames, traefikLabels } from "./traefik-names.ts";
import { hasTls, readHealthCheck, readTarget, refuseOthers, serviceOf } from "./traefik-service.ts";
import { isPassing, readPassing } from "./traefik-tcp.ts";
import { LabelError, routeProblem, truths } from "./values.ts";

/** Whether the labels request a route, or define something that another service's router may name. */
export function hasTraefik(labels: Readonly<Record<string, string>>): boolean {
  const routeLabel = /^traefik\.(http\.routers\.[^.]+\.rule$|(http|tcp)\.services\.)/i;
  return Object.keys(labels).some((name) => routeLabel.test(name) || isPassing(name));
}

/**
 * Reads Traefik's labels (Traefik 3, swarm provider). A router that requests anything unknown is not served: ignoring
 * it might open what was closed. No other router gets its requests either. Pure.
 * @param proxies the set of proxies that serve the service.
 * @param names the names in all services' labels.
 */
export function readTraefik(
  facts: ServiceFacts,
  proxies: Listening = defaultSettings,
  names = new SharedNames(() => [facts.labels]),
  peers: Peers = noPeers,
): Reading {
  const own = traefikLabels(facts.labels);
  const enable = own.get("enable") ?? "true";
  if (truths.get(enable) !== true) return { entries: [], faults: truths.has(enable) ? [] : unclear(own, enable) };
  const routers = names.routersOf(facts.labels, "http");
  const http = readRouters(routers, proxies, { facts, names, peers });
  const [entries, problems] = [[...http.entries], [...http.faults]];
  for (const router of names.routersOf(facts.labels, "tcp")) {
    const { name, labels } = router;
    // Other TCP routers are for ports of their own, which the service publishes itself.
    if (!labels.has(`tcp.routers.${name}.tls.passthrough`)) continue;
    try {
      entries.push(readPassing(facts, router, proxies));
    } catch (error) {
      problems.push(routeProblem(labels.get(`tcp.routers.${name}.rule`) ?? `router ${name}`, error));
    }
  }
  return { ...http, entries, faults: problems };
}

/** The problems of a service whose `traefik.enable` is neither true nor false. Traefik leaves out such a service. */
function unclear(labels: Labels, enable: string): readonly LabelProblem[] {
  const reason = `traefik.enable: ${JSON.stringify(enable)} is neither true nor false`;
  return [...labels].flatMap(([name, rule]) => (/\.routers\.[^.]+\.rule$/.test(name) ? { route: rule, reason } : []));
}

/** The requests that a router is for. */
interface Reach {
  readonly alternatives: Alternatives;
  readonly priority: number;
  readonly isForPlain: boolean;
  /** False if Traefik would give it only plain requests. */
  readonly isForTls: boolean;
}

/** Where a router's requests go. */
type Destination = Pick<Entry, "network" | "port" | "options"> & { readonly middlewares: readonly Middleware[] };

interface ReadRouter extends Router {
  readonly rule: string;
  readonly reach?: Reach;
  readonly destination?: Destination;
  readonly problem?: LabelProblem;
}

function readRouters(routers: readonly Router[], proxies: Listening, scope: Omit<Scope, "labels">): Reading {
  const all = routers.map((router) => readRouter(router, proxies, scope));
  const problems = all.flatMap(({ problem }) => problem ?? []);
  // Without its rule, nothing tells which requests a router was meant to keep from the others.
  const unknown = all.find(
    (one) =>
      one.problem !== undefined &&
      one.reach === undefined &&
      isOnPorts(one, proxies) &&
      mayBeClosed(one.labels, one.name),
  );
  if (unknown !== undefined) {
    const reason = `would answer requests of router ${unknown.name} without its middlewares and TLS options`;
    return {
      entries: [],
      faults: [
        ...problems,
        ...all.flatMap(({ rule, problem }) => (problem === undefined ? { route: rule, reason } : [])),
      ],
    };
  }
  return { ...routesOfRouters(all), faults: problems };
}

/** Kinds of middlewares that let everybody in. */
const openKinds =
  /^(addprefix|buffering|circuitbreaker|compress|contenttype|errors|grpcweb|headers|inflightreq|ratelimit|redirectregex|redirectscheme|replacepath|replacepathregex|retry|stripprefix|stripprefixregex)(\.|$)/;

/** Whether the router may request a sign-in, a listed address or a client's certificate. */
export function mayBeClosed(labels: Labels, router: string): boolean {
  const mayClose = (name: string) => {
    const prefix = `http.middlewares.${name}.`;
    const kinds = [...labels.keys()].flatMap((label) => (label.startsWith(prefix) ? [label.slice(prefix.length)] : []));
    // A middleware that is defined elsewhere can be of any kind.
    return kinds.length === 0 || !kinds.every((kind) => openKinds.test(kind));
  };
  return (
    labels.has(`http.routers.${router}.tls.options`) ||
    namesFrom(labels.get(`http.routers.${router}.middlewares`)).some(mayClose)
  );
}

function routesOfRouters(all: readonly ReadRouter[]): Omit<Reading, "faults"> {
  const routers = all.flatMap(({ reach, destination }) =>
    reach === undefined
      ? []
      : { ...reach, destination, keepsOut: destination === undefined || isProtected(destination.middlewares) },
  );
  const isExact = routers.length > 1 && routers.some(({ keepsOut }) => keepsOut);
  const hasTlsRouter = routers.some(({ isForPlain }) => !isForPlain);
  const hasRouterForBoth = routers.some(({ isForPlain, isForTls }) => isForPlain && isForTls);
  const [entries, closed]: [Entry[], Match[]] = [[], []];
  // Routers with TLS come first, so that they win over others of the same rank.
  for (const router of routers.sort((a, b) => Number(a.isForPlain) - Number(b.isForPlain))) {
    const { alternatives, priority, isForPlain, isForTls, destination, keepsOut } = router;
    // Where there is a certificate, routers for HTTP are served by HTTPS too, and must protect there what they do by HTTP.
    const isLast = !isForTls && !(keepsOut && hasRouterForBoth);
    const schemes: Pick<Match, "needsTls" | "byTls"> = {
      ...(!isForPlain && { needsTls: true }),
      ...(isLast && { byTls: "last" }),
    };
    const matches = matchesOf(alternatives, { isExact }).map((one): Match => ({ ...one, priority, ...schemes }));
    if (destination === undefined) closed.push(...matches);
    else entries.push(...matches.flatMap((match) => entriesOf(match, destination, { hasTlsRouter })));
  }
  return { entries, ...(closed.length > 0 && { closed }) };
}

function readRouter(router: Router, proxies: Listening, scope: Omit<Scope, "labels">): ReadRouter {
  const { name, labels } = router;
  const rule = labels.get(`http.routers.${name}.rule`) ?? "";
  let reach: Reach | undefined;
  try {
    reach = reachOf(router, rule, proxies);
    if (proxies.traefik?.provider !== undefined) refuseAmbiguous(router, scope);
    return { ...router, rule, reach, destination: destinationOf(name, { ...scope, labels }) };
  } catch (error) {
    return {
      ...router,
      rule,
      ...(reach !== undefined && { reach }),
      problem: routeProblem(rule || `router ${name}`, error),
    };
  }
}

/** Traefik drops such names. Proxies that do not follow its settings give each service its own definition. */
function refuseAmbiguous({ name, labels }: Router, { names, peers }: Omit<Scope, "labels">): void {
  const own = `http.routers.${name}`;
  for (const one of [own, ...namesFrom(labels.get(`${own}.middlewares`)).map((used) => `http.middlewares.${used}`)]) {
    peers.consume(one);
    if (names.isAmbiguous(one)) throw new Error(`several services define traefik.${one} differently: rename one`);
  }
}

function portsOf({ name, labels }: Router, proxies: Listening) {
  const label = `http.routers.${name}.entrypoints`;
  return routerPorts(`traefik.${label}`, labels.get(label), proxies);
}

function isOnPorts(router: Router, proxies: Listening): boolean {
  try {
    return portsOf(router, proxies) !== undefined;
  } catch {
    return false;
  }
}

function reachOf(router: Router, rule: string, proxies: Listening): Reach {
  const { name, labels } = router;
  const own = `http.routers.${name}`;
  const { isForHttp, isForHttps } = portsOf(router, proxies);
  const given = Number(labels.get(`${own}.priority`) ?? "");
  if (!Number.isInteger(given)) throw new LabelError(`traefik.${own}.priority`, "is not a whole number");
  const isTls = hasTls(labels, name);
  return {
    alternatives: parseRule(`traefik.${own}.rule`, rule),
    priority: Math.max(-maxPriority, Math.min(given || Buffer.byteLength(rule), maxPriority)),
    isForPlain: isForHttp && !isTls,
    isForTls: isForHttps || isTls,
  };
}

function destinationOf(router: string, scope: Scope): Destination {
  const { facts, labels } = scope;
  const own = `http.routers.${router}`;
  const middlewares: readonly Middleware[] = [
    // `TraefikView` sets this label for TLS options of Traefik's files.
    ...(labels.has(`${own}.tls.only13`) ? [{ kind: "tls-1.3" } as const] : []),
    ...readMiddlewares(`traefik.${own}.middlewares`, labels.get(`${own}.middlewares`), scope),
  ];
  checkChain(middlewares);
  const service = namesFrom(labels.get(`${own}.service`))[0] === noop ? noop : serviceOf(labels, router);
  refuseOthers(labels, router, service);
  if (service === noop) return { ...withoutTasks, middlewares };
  const { options, ...target } = readTarget(facts, labels, service);
  const healthCheck = readHealthCheck(labels, service);
  return { ...target, options: { ...options, ...(healthCheck !== undefined && { healthCheck }) }, middlewares };
}

const noop = "noop@internal";

/**
 * The entries of a router. One that redirects to HTTPS has an entry for each scheme, so that requests by HTTPS pass no
 * middleware for it.
 */
function entriesOf(
  match: Match,
  destination: Destination,
  { hasTlsRouter }: { readonly hasTlsRouter: boolean },
): readonly Entry[] {
  const { middlewares } = destination;
  const others = middlewares.filter(({ kind }) => kind !== "to-https");
  if (others.length === middlewares.length) return [entryOf(match, destination)];
  const secure = entryOf({ ...match, needsTls: true }, { ...destination, middlewares: others });
  if (match.needsTls === true) return [secure];
  // Such a router often has a wider rule than the one for HTTPS, and none of its middlewares.
  const onlyRedirects = !hasTasks(destination)
    ? others.length === 0
    : hasTlsRouter && (match.byTls === "last" || !isProtected(others));
  return [...(onlyRedirects ? [] : [secure]), entryOf({ ...match, byTls: "never" }, destination)];
}

/** Taking off the route's own path needs no middleware. */
function entryOf(match: Match, { middlewares, ...target }: Destination): Entry {
  const [only] = middlewares;
  const isOwnPath =
    middlewares.length === 1 &&
    only?.kind === "strip-prefix" &&
    only.arePatterns !== true &&
    only.prefixes.join() === match.path;
  if (isOwnPath && hasTasks(target)) return { ...match, ...target, options: { ...target.options, stripsPath: true } };
  return { ...match, ...target, ...((only !== undefined || !hasTasks(target)) && { middlewares }) };
}
