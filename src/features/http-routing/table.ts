import { createHash } from "node:crypto";
import { enterGroup } from "../../lib/base/groups.ts";
import { automaticNames } from "./automatic-names.ts";
import { type Callee, calleeOf, isProtected, type Middleware, type Target } from "./middlewares.ts";
import {
  anyHost,
  type Entry,
  type EntryOptions,
  hasTasks,
  isForPlain,
  type Match,
  type RoutedService,
  withoutTasks,
} from "./model.ts";
import { redirectTable } from "./redirect-table.ts";
import { type Member, orderRoutes } from "./route-order.ts";

/** Tasks that share requests: the tasks of one service, or of several services with the same route. */
export interface Backend {
  /** The same on every node for the same targets and options. */
  readonly key: string;
  /** The service whose options these are. */
  readonly serviceId: string;
  readonly targets: readonly Target[];
  readonly options: EntryOptions;
  /** The path that is taken off before tasks get the request; `/` for none. */
  readonly stripped: string;
  /** The name of the cookie that keeps a client on its task, if there is one. */
  readonly cookie: string;
  /** Set if services limit their clients. A client must be in each list. */
  readonly clients?: { readonly lists: readonly (readonly string[])[] };
  readonly chain?: { readonly middlewares: readonly Middleware[] };
  /** Set if middlewares send the requests, not clients. */
  readonly callee?: Callee;
  /** Set if a route with conditions leads here. */
  readonly isConditional?: true;
}

export const defaultCookie = "weft_route";

/** A route that no map can hold. It wins over routes of a lower rank. */
export interface ConditionalRoute extends Pick<Match, "hosts" | "path" | "isPartial" | "conditions"> {
  readonly isTls: boolean;
  readonly rank: number;
  readonly backend: Backend;
}

export interface RouteTable {
  /** Backends by `host/` or `host/path/`. The longest route that fits a request wins. */
  readonly routes: ReadonlyMap<string, Backend>;
  /** The routes for requests without TLS. Tasks that need TLS are left out. */
  readonly plainRoutes: ReadonlyMap<string, Backend>;
  /** The rank of each of these routes, by scheme and route. */
  readonly ranks: ReadonlyMap<string, number>;
  /** The winners come last. */
  readonly conditional: readonly ConditionalRoute[];
  /** Host names whose TLS ends here, and whether all their routes stay on plain HTTP despite a certificate. */
  readonly hosts: ReadonlyMap<string, { readonly isPlain: boolean }>;
  /** Host names with a route that not everybody may use. */
  readonly guarded: ReadonlySet<string>;
  /** Backends that get TLS connections as they are, by host name. */
  readonly passed: ReadonlyMap<string, Backend>;
  /** The backends of all these routes, by key. */
  readonly backends: ReadonlyMap<string, Backend>;
  /** The routes of each backend as users know them, such as `shop.example.com/api`, by its key. */
  readonly routeNames: ReadonlyMap<string, ReadonlySet<string>>;
  /** The services whose tasks these backends have. */
  readonly serviceIds: ReadonlySet<string>;
  /** The targets of redirects, by scheme, host and path. */
  readonly redirects: ReadonlyMap<string, string>;
  /** Host names for which a certificate authority may ask any proxy. */
  readonly automatic: ReadonlySet<string>;
  /** The names for which services want a certificate served, by the certificate's id. */
  readonly named: ReadonlyMap<string, ReadonlySet<string>>;
}

/**
 * Decides which services answer which routes. Services with the same host and path share the requests, and the options
 * of the oldest one count. Pure.
 * @param isOurs whether these proxies serve the service.
 */
export function routeTable(all: Iterable<RoutedService>, isOurs = (_: RoutedService) => true): RouteTable {
  const known = [...all].sort(byAge);
  const services = known.filter(isOurs);
  const members = services.flatMap((service) => entriesOf(service).map((entry): Member => ({ service, entry })));
  const isPassed = ({ entry }: Member) => entry.options.passesTls === true;
  const ended = members.filter((member) => !isPassed(member));
  const backends = new Backends();
  const secure = backends.route(
    ended.filter(({ entry }) => entry.byTls !== "never"),
    "https",
  );
  const plain = backends.route(
    ended.filter(({ entry }) => isForPlain(entry)),
    "http",
  );
  const passed = backends.route(members.filter(isPassed), "https").routes;
  const hosts = new Map<string, { readonly isPlain: boolean }>();
  for (const { entry } of ended) {
    if (entry.byTls === "never" || isClosed(entry)) continue;
    const isPlain = entry.options.isPlain === true;
    for (const host of entry.hosts) if (!hosts.has(host) || !isPlain) hosts.set(host, { isPlain });
  }
  const named = new Map<string, Set<string>>();
  for (const { hosts: served, certificate } of members.map(({ entry }) => entry)) {
    if (certificate === undefined) continue;
    const names = named.getOrInsert(certificate, new Set());
    for (const host of served) if (host !== anyHost) names.add(host);
  }
  return {
    automatic: automaticNames(known),
    routes: secure.routes,
    plainRoutes: plain.routes,
    ranks: new Map([...secure.ranks, ...plain.ranks]),
    conditional: [...secure.conditional, ...plain.conditional],
    hosts,
    guarded: new Set(ended.flatMap(({ entry }) => (isProtected(entry.middlewares) ? entry.hosts : []))),
    passed: new Map([...passed].map(([route, backend]) => [route.slice(0, -1), backend])),
    backends: backends.all,
    routeNames: backends.routeNames,
    serviceIds: new Set([...backends.all.values()].flatMap(({ targets }) => targets.map(({ serviceId }) => serviceId))),
    redirects: redirectTable(
      services.flatMap(({ redirects = [] }) => redirects),
      secure.routes.keys(),
    ),
    named,
  };
}

/** The entries of a service, with one for each closed route. */
export function entriesOf({ entries, closed = [] }: RoutedService): readonly Entry[] {
  return [
    ...entries,
    ...closed.map((match): Entry => ({ ...match, ...withoutTasks, middlewares: [{ kind: "closed" }] })),
  ];
}

function isClosed({ middlewares }: Entry): boolean {
  return middlewares?.[0]?.kind === "closed";
}

/** Collects the backends of routes. Equal ones become one. */
class Backends {
  readonly all = new Map<string, Backend>();
  readonly routeNames = new Map<string, Set<string>>();

  route(members: readonly Member[], scheme: "http" | "https") {
    const isTls = scheme === "https";
    const ordered = orderRoutes(members, { isTls });
    const all = [...ordered.routes].map(([route, { sharing }]) => [route, backendOf(sharing)] as const);
    const whole = new Set(all.flatMap(([route, { key }]) => (/^[^/]*\/$/.test(route) ? key : [])));
    const routes = new Map(
      all.map(([route, one]) => [route, this.#add(whole.has(one.key) ? one : withOwnCookie(one))]),
    );
    for (const [route, { key }] of routes) {
      const { hosts = [], path } = ordered.routes.get(route)?.sharing[0].entry ?? {};
      const host = route.slice(0, route.indexOf("/"));
      // A name also has the routes of its wildcards.
      if (hosts.includes(host)) enterGroup(this.routeNames, key, `${host}${path}`);
    }
    return {
      routes,
      ranks: [...ordered.routes].map(([route, { rank }]) => [`${scheme}:${route}`, rank] as const),
      conditional: ordered.conditional.map(({ rank, sharing }): ConditionalRoute => {
        const { hosts, path, isPartial, conditions = [] } = sharing[0].entry;
        const made = withOwnCookie(backendOf(sharing));
        const backend = this.#add({ ...made, key: `${made.key}-if`, isConditional: true });
        for (const host of hosts) enterGroup(this.routeNames, backend.key, `${host}${path}`);
        return { hosts, path, ...(isPartial && { isPartial }), conditions, isTls, rank, backend };
      }),
    };
  }

  #add(backend: Backend): Backend {
    const known = this.all.get(backend.key);
    if (known !== undefined) return known;
    this.all.set(backend.key, backend);
    for (const callee of backend.chain?.middlewares.flatMap((one) => calleeOf(one) ?? []) ?? []) {
      const { target, protocol } = callee;
      const [targets, options] = [target === undefined ? [] : [target], protocol === undefined ? {} : { protocol }];
      this.#add({
        key: calleeKey(callee),
        serviceId: backend.serviceId,
        targets,
        options,
        stripped: "/",
        cookie: "",
        callee,
      });
    }
    return backend;
  }
}

/** The key of the backend by which middlewares reach the callee. */
export function calleeKey(callee: Callee): string {
  return keyOf(["callee", callee]);
}

function keyOf(parts: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 16);
}

/**
 * Gives the backend a cookie name of its own. A cookie is for a whole host name, so two backends under one name would
 * overwrite each other's.
 */
function withOwnCookie(backend: Backend): Backend {
  const { key, options, cookie } = backend;
  const { sticky, isClientSticky } = options;
  if (sticky?.kind !== "cookie" && sticky?.kind !== "application-cookie" && !isClientSticky) return backend;
  return { ...backend, key: `${key}-own`, cookie: `${cookie}_${key.slice(0, 8)}` };
}

function backendOf(members: readonly [Member, ...Member[]]): Backend {
  const [{ service, entry: first }] = members;
  const { options, path, middlewares } = first;
  const targets = members.flatMap(({ service: { id }, entry }) =>
    hasTasks(entry) ? { serviceId: id, network: entry.network, port: entry.port } : [],
  );
  const stripped = options.stripsPath === true ? path : "/";
  const lists = members.flatMap(({ entry }) => (entry.clients === undefined ? [] : [entry.clients]));
  const limits = {
    ...(lists.length > 0 && { clients: { lists } }),
    ...(middlewares !== undefined && { chain: { middlewares } }),
  };
  // compat: cookies are named after the key, in which 0.5.0 has these empty lists.
  const keyed = Object.values(limits).map((one) => ({ ...one, sources: { hosts: [], hidden: [] } }));
  // A refusal by HAProxy must name the right service, also for a backend without tasks.
  const key = keyOf([targets.length > 0 ? targets : service.id, options, stripped, ...keyed]);
  return { key, serviceId: service.id, targets, options, stripped, cookie: defaultCookie, ...limits };
}

type Aged = Pick<RoutedService, "id" | "createdMs">;

export function byAge(a: Aged, b: Aged): number {
  return a.createdMs - b.createdMs || (a.id < b.id ? -1 : a.id > b.id ? 1 : 0);
}
