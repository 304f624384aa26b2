import type { Header, Middleware } from "./middlewares.ts";

/**
 * A service as the proxies serve it, with everything resolved. Managers make it from the service and send it to the
 * nodes.
 */
export interface RoutedService {
  readonly id: string;
  readonly name: string;
  /** Milliseconds since 1970. If services say different things about one route, the oldest decides. */
  readonly createdMs: number;
  readonly entries: readonly Entry[];
  /** Routes that cannot be served as their labels request. No other route gets their requests. */
  readonly closed?: readonly Match[];
  readonly redirects?: readonly Redirect[];
  /** The name of the set of proxies that serves this service; undefined means the first set. */
  readonly cluster?: string;
  /** Whether its routes come from Traefik's labels, which not all sets of proxies read. */
  readonly isTraefik?: true;
  /** How long a task that is about to stop may finish its requests. */
  readonly drainMs?: number;
}

/** The requests that a route is for. */
export interface Match {
  /**
   * Names in lower case. `*.example.com` means every name one level below; `anyHost` means every name that no route
   * has.
   */
  readonly hosts: readonly string[];
  /** `/` or `/app`, without a final slash. */
  readonly path: string;
  /** Whether the path may end within a segment: `/app` then also matches `/apple`. */
  readonly isPartial?: true;
  /** A request must also meet all of these. */
  readonly conditions?: readonly Condition[];
  /** The matching route with the highest priority wins. `route-order.ts` has the default. */
  readonly priority?: number;
  /** The service's tasks get no requests that came without TLS, unless `isPlain` is set. */
  readonly needsTls?: true;
  /** Whether the route gets no requests that came with TLS, or only those that no route for HTTPS has. */
  readonly byTls?: "never" | "last";
}

/** A test of one part of a request. It is true if one of the values fits. */
export interface Condition {
  readonly subject: "host" | "path" | "method" | "header" | "client";
  /** The name of the header. */
  readonly name?: string;
  /** `is` takes ranges for clients, and for hosts the same forms as `hosts`. */
  readonly test: "is" | "begins" | "matches";
  readonly values: readonly string[];
  readonly isNegated?: true;
}

/** Requests that go to one port of the service's tasks. */
export interface Entry extends Match {
  /** Id of the network on which the tasks are reached. */
  readonly network: string;
  readonly port: number;
  readonly options: EntryOptions;
  /** The id of the certificate that these names are served with, even if it is not for them. */
  readonly certificate?: string;
  /** A request passes these in order before it reaches a task. */
  readonly middlewares?: readonly Middleware[];
  /** The peers of `weft.allow.clients` for this port: ranges, `internet`, `private` or `host`. Absent if all may. */
  readonly clients?: readonly string[];
}

/** The fields of an entry whose middlewares answer all requests themselves. */
export const withoutTasks = { network: "none", port: 0, options: {} } as const;

export function hasTasks({ network }: Pick<Entry, "network">): boolean {
  return network !== withoutTasks.network;
}

/** The entries that users know as routes. The others only redirect to HTTPS. */
export function shownEntries({ entries }: RoutedService): readonly Entry[] {
  return entries.filter(({ byTls }) => byTls !== "never");
}

/** Whether requests without TLS may reach the entry's tasks. */
export function isForPlain({ needsTls, options }: Entry): boolean {
  return needsTls !== true || options.isPlain === true;
}

/** A redirect from one address to another. The path of the request is kept. */
export interface Redirect {
  readonly host: string;
  /** The same as in an entry. */
  readonly path: string;
  /** `https://b.example/app`, without a final slash. */
  readonly to: string;
  readonly status: 301 | 302;
  /** The same as in an entry. */
  readonly hasNoTls?: true;
}

export const anyHost = "*";

/** The name and the wildcards that stand for it, from the narrowest to the widest. */
export function namesCovering(host: string): readonly string[] {
  return [...new Set([host, host.replace(/^[^.]+/, "*"), anyHost])];
}

/** The key of a route: `host/` or `host/path/`. Of all routes that a request begins with, the longest wins. */
export function routeOf(host: string, path: string): string {
  return path === "/" ? `${host}/` : `${host}${path}/`;
}

/** All routes of an entry under one of its hosts. Entries that are not partial may have the first of them, too. */
export function routesOf(host: string, { path, isPartial }: Pick<Entry, "path" | "isPartial">): readonly string[] {
  return [routeOf(host, path), ...(isPartial === true ? [`${host}${path}`] : [])];
}

/** The options of an entry. Those with their default are left out. */
export interface EntryOptions {
  /** Tasks get the path without the entry's own path. */
  readonly stripsPath?: true;
  /** Tasks see their own address as host name, not the name that the client requested. */
  readonly hidesHost?: true;
  readonly sticky?: Stickiness;
  /** No certificate is ordered, and a certificate authority's requests go to the tasks. */
  readonly hasNoTls?: true;
  /** Requests without TLS are served, although there is a certificate. */
  readonly isPlain?: true;
  /** Under a public name, a request without TLS is refused before it is asked for a password. */
  readonly hidesPassword?: true;
  /** Requests go to the service's virtual IP, not to single tasks. */
  readonly isByVirtualIp?: true;
  /** TLS connections go to the tasks as they are. The tasks have the certificate. */
  readonly passesTls?: true;
  /** The protocol that the tasks speak; HTTP/1.1 if undefined. */
  readonly protocol?: "h2c" | "https";
  /** A task that fails this often within the time gets no requests for as long. */
  readonly outage?: { readonly failures: number; readonly withinMs: number };
  readonly healthCheck?: HealthCheck;
  /** How long a request waits while no task is ready. */
  readonly holdMs?: number;
  /** The tasks that a proxy prefers: those on its node, or those that `weft.affinity` prefers there. */
  readonly affinity?: "node" | "inherit";
  /** Clients stay with their tasks. */
  readonly isClientSticky?: true;
  /** Tasks on standby serve the static files that the current tasks lack. */
  readonly hasStandbyAssets?: true;
  readonly logsSlowRequests?: true;
}

/** A request that each proxy sends to each task. A task gets other requests only while it passes. */
export interface HealthCheck {
  readonly method: string;
  readonly path: string;
  readonly headers: readonly Header[];
  /** Undefined for the entry's port and protocol. */
  readonly port?: number;
  readonly isTls?: boolean;
  /** Undefined for all from 200 to 399. */
  readonly status?: number;
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** How a client's requests are kept on one task. */
export type Stickiness =
  /** By a cookie that the proxy sets. */
  | { readonly kind: "cookie" }
  /** By a cookie of the application. Clients without it get the proxy's own cookie. */
  | { readonly kind: "application-cookie"; readonly name: string }
  | { readonly kind: "header"; readonly name: string }
  | { readonly kind: "address" };

/** Something that a service's labels request but do not get. */
export interface LabelProblem {
  /** The route that is not served, such as `shop.example.com/api`, or the label if it names no route. */
  readonly route: string;
  readonly reason: string;
  readonly code?: FaultCode;
}

/** The problems that programs can tell from others. */
export type FaultCode =
  | "invalid-labels"
  | "unknown-entry-point"
  /** Traefik's settings exclude the service. */
  | "excluded"
  | "no-proxy"
  | "no-certificate"
  | "no-task"
  /** The tasks may still be starting. */
  | "not-ready"
  | "unreachable"
  | "no-sign-in"
  /** HAProxy does not accept the options. */
  | "refused"
  | "shadowed"
  /** The tasks respond with errors, or not at all. */
  | "failing"
  /** Other proxies serve the route. */
  | "some-proxies";

/** The routes that were read from the labels of one service. */
export interface Reading {
  readonly entries: readonly Entry[];
  readonly closed?: readonly Match[];
  readonly redirects?: readonly Redirect[];
  readonly faults: readonly LabelProblem[];
}

/** The label that names the tasks' HTTP port without publishing it. */
export const namedPortLabel = "weft.port.http";
