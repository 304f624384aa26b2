import { createHash } from "node:crypto";
import { overlaps, parseCidr, tryParseCidr } from "../base/ip.ts";
import type { ClientSources } from "../network/mod.ts";
import { automaticNames } from "./automatic-names.ts";
import { anyHost, type Entry, type EntryOptions, isForPlain, type RoutedService, routesOf } from "./model.ts";
import { redirectTable } from "./redirect-table.ts";

/** The network and port at which a service's tasks answer. */
export interface Target {
  readonly serviceId: string;
  readonly network: string;
  readonly port: number;
}

/** Tasks that share requests: the tasks of one service, or of several services with the same route. */
export interface Backend {
  /** The same on every node for the same targets and options. */
  readonly key: string;
  readonly targets: readonly Target[];
  readonly options: EntryOptions;
  /** The path that is taken off before tasks get the request; `/` for none. */
  readonly stripped: string;
  /** The name of the cookie that keeps a client on its task, if there is one. */
  readonly cookie: string;
  /** Set if services limit their clients. A client must be in each list. */
  readonly clients?: ClientSources & { readonly lists: readonly (readonly string[])[] };
}

export interface RouteTable {
  /** Backends by `host/` or `host/path/`. The longest route that fits a request wins. */
  readonly routes: ReadonlyMap<string, Backend>;
  /** The routes for requests without TLS. Tasks that need TLS are left out. */
  readonly plainRoutes: ReadonlyMap<string, Backend>;
  /** Backends that get TLS connections as they are, by host name. */
  readonly passed: ReadonlyMap<string, Backend>;
  /** The backends of all these routes, by key. */
  readonly backends: ReadonlyMap<string, Backend>;
  /** The targets of redirects, by scheme, host and path. */
  readonly redirects: ReadonlyMap<string, string>;
  /** Host names for which a certificate authority may ask any proxy. */
  readonly automatic: ReadonlySet<string>;
  /** The names for which services want a certificate served, by the certificate's id. */
  readonly named: ReadonlyMap<string, ReadonlySet<string>>;
}

interface Member {
  readonly service: RoutedService;
  readonly entry: Entry;
  readonly sources: () => ClientSources;
}

/**
 * Decides which services answer which routes. Services with the same host and path share the requests, and the options
 * of the oldest one count. Pure.
 * @param isOurs whether these proxies serve the service.
 */
export function routeTable(
  all: Iterable<RoutedService>,
  isOurs = (_: RoutedService) => true,
  sources = (): ClientSources => ({ hosts: [], hidden: [] }),
): RouteTable {
  const known = [...all].sort(byAge);
  const services = known.filter(isOurs);
  const members = services.flatMap((service) => service.entries.map((entry): Member => ({ service, entry, sources })));
  const isPassed = ({ entry }: Member) => entry.options.passesTls === true;
  const backends = new Map<string, Backend>();
  const ended = members.filter((member) => !isPassed(member));
  const plain = ended.filter(({ entry }) => isForPlain(entry));
  const routes = backendsOf(ended, backends);
  const passed = backendsOf(members.filter(isPassed), backends);
  const named = new Map<string, Set<string>>();
  for (const { hosts: served, certificate } of members.map(({ entry }) => entry)) {
    if (certificate === undefined) continue;
    const names = named.get(certificate) ?? new Set();
    for (const host of served) if (host !== anyHost) names.add(host);
    named.set(certificate, names);
  }
  return {
    automatic: automaticNames(known),
    routes,
    plainRoutes: plain.length === ended.length ? routes : backendsOf(plain, backends),
    passed: new Map([...passed].map(([route, backend]) => [route.slice(0, -1), backend])),
    backends,
    redirects: redirectTable(
      services.flatMap(({ redirects = [] }) => redirects),
      routes.keys(),
    ),
    named,
  };
}

/**
 * The backend of each route.
 * @param backends gets all of these backends.
 */
function backendsOf(members: readonly Member[], backends: Map<string, Backend>): ReadonlyMap<string, Backend> {
  const shared = new Map<string, Member[]>();
  for (const member of members) {
    for (const route of member.entry.hosts.flatMap((host) => routesOf(host, member.entry))) {
      const before = shared.get(route);
      if (before === undefined) shared.set(route, [member]);
      // Two routers of one service may differ only in labels that have no effect here.
      else if (!before.some(({ service }) => service === member.service)) before.push(member);
    }
  }
  const all = [...shared].map(([route, sharing]) => [route, backendOf(sharing)] as const);
  const whole = new Set(all.flatMap(([route, { key }]) => (/^[^/]*\/$/.test(route) ? key : [])));
  const routes = new Map<string, Backend>();
  for (const [route, one] of all) {
    const made = whole.has(one.key) ? one : withOwnCookie(one);
    const backend = backends.get(made.key) ?? made;
    backends.set(made.key, backend);
    routes.set(route, backend);
  }
  return routes;
}

/**
 * Gives the backend a cookie name of its own. A cookie is for a whole host name, so two backends under one name would
 * overwrite each other's.
 */
function withOwnCookie(backend: Backend): Backend {
  const { key, options, cookie } = backend;
  if (options.sticky?.kind !== "cookie" && options.sticky?.kind !== "application-cookie") return backend;
  return { ...backend, key: `${key}-own`, cookie: `${cookie}_${key.slice(0, 8)}` };
}

function backendOf(members: readonly Member[]): Backend {
  const { options = {}, path = "/" } = members[0]?.entry ?? {};
  const targets = members.map(({ service, entry }) => ({
    serviceId: service.id,
    network: entry.network,
    port: entry.port,
  }));
  const stripped = options.stripsPath === true ? path : "/";
  const lists = members.flatMap(({ entry }) => (entry.clients === undefined ? [] : [entry.clients]));
  const clients =
    lists.length === 0 ? undefined : members[0] && { lists, ...sourcesFor(lists.flat(), members[0].sources()) };
  const key = createHash("sha256")
    .update(JSON.stringify([targets, options, stripped, ...(clients === undefined ? [] : [clients])]))
    .digest("hex")
    .slice(0, 16);
  return { key, targets, options, stripped, cookie: "weft_route", ...(clients !== undefined && { clients }) };
}

/** Leaves out the hosts where they decide nothing, because each change of a backend starts a new HAProxy. */
function sourcesFor(peers: readonly string[], sources: ClientSources): ClientSources {
  const hidden = sources.hidden.map(parseCidr);
  const needsHosts = peers.some((peer) => {
    const range = tryParseCidr(peer) ?? tryParseCidr(`${peer}/32`);
    return range === undefined || hidden.some((subnet) => overlaps(subnet, range));
  });
  return needsHosts ? sources : { ...sources, hosts: [] };
}

function byAge(a: RoutedService, b: RoutedService): number {
  return a.createdMs - b.createdMs || (a.id < b.id ? -1 : 1);
}
