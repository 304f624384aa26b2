import { type Backend, type ConditionalRoute, defaultCookie } from "../table.ts";
import { connectionLogLines, logTarget, requestLogLines, slowRequestRules } from "./access-log.ts";
import { affinityLines, hasAffinity } from "./affinity.ts";
import { protectedPrefix, unroutedBackend } from "./backend-names.ts";
import { bufferLines } from "./buffers.ts";
import { calleeLines, callsFrontend, resolversSection } from "./calls.ts";
import { checkEventLines, checkEventsSection } from "./check-events.ts";
import { clientRules } from "./client-rules.ts";
import { conditionalRules, escaped, type Lookup } from "./conditions.ts";
import { type ConnectionLimits, connectionLimitRules, connectionTable } from "./connection-limits.ts";
import { connectionGuard, dropTrailers, forwardedRules, hasTlsRoutes, isHttps, trustedAcl } from "./forwarded.ts";
import { healthCheckLines } from "./health-check.ts";
import { chainRules } from "./middleware-rules.ts";
import { ignoreHttpErrorsRule } from "./outage.ts";
import { type ProcessSockets, privateBind } from "./process-sockets.ts";
import { proxyProtocolRules } from "./proxy-protocol.ts";
import {
  configuredPool,
  repeatOnceLines,
  responseTimeout,
  retries,
  retryDefaults,
  safeMethodsRule,
} from "./retries.ts";
import { firstCheckMs, type ProxyServer, serverOptions } from "./server.ts";
import type { ProxySettings } from "./settings.ts";
import { hasLoosePath, isPlainSpelling, otherReadingRule, spellingRules } from "./spellings.ts";
import { standbyLines, usesStandby } from "./standby.ts";
import { hasStickyClients, stickyClientLines } from "./sticky-clients.ts";
import {
  findSuccessorRule,
  isForSuccessor,
  isFromPredecessor,
  predecessorRules,
  successionRules,
  successorBackend,
  successorSection,
} from "./successor.ts";
import { firstDescriptor } from "./supervisor.ts";
import { unavailable } from "./unavailable-page.ts";
import { connectionIdLine, findHoldAction, frontendHoldRules } from "./waiting.ts";

/** The names of the files in the proxy's directory. */
export const files = {
  config: "haproxy.cfg",
  routes: "routes.map",
  /** The routes for requests without TLS. */
  plainRoutes: "plain-routes.map",
  /** The routes of host names without redirects, for requests without TLS and with it. */
  quickPlain: "quick-plain.map",
  quickSecure: "quick-secure.map",
  names: "names.map",
  /** The backends whose tasks are being replaced, with the milliseconds for which a request waits. */
  held: "held.map",
  /** Host names whose plain requests are redirected to HTTPS. */
  secure: "secure.map",
  certificates: "certificates.list",
  defaultCertificate: "default.crt",
  /** Host names for which the proxy answers the requests of a certificate authority. */
  automatic: "automatic.map",
  /** Addresses that redirect to others. */
  redirects: "redirects.map",
  /** Host names whose TLS connections are passed on to a backend. */
  passed: "passed.map",
  /** The ranks of routes, against which routes with conditions are compared. */
  ranks: "ranks.map",
  /** Host names with a protected route. */
  guarded: "guarded.map",
  /** The addresses of nodes, containers and the mesh. */
  swarm: "swarm.map",
  /** The backends that have tasks on standby. */
  standby: "standby.map",
  /** The backends whose slow requests are logged. */
  slow: "slow.map",
  /** The certificates against which servers outside the swarm are checked. */
  authorities: "authorities.crt",
  actions: "actions.lua",
  /** This file exists from the first start on that serves something. */
  ready: "ready",
} as const;

/** The settings that HAProxy only reads when it starts. */
export interface Layout {
  /** The path of the proxy's files, as HAProxy sees it. */
  readonly directory: string;
  readonly settings: ProxySettings;
  readonly crowdLimits: ConnectionLimits;
  /** The key for cookies that name a task. It is the same on every node. */
  readonly cookieKey: string;
  /** The socket by which TLS connections come back to HAProxy if no task gets them as they are. */
  readonly innerSocket: string;
  readonly sockets: ProcessSockets;
  /** The routes that no map can hold, each with the name of its backend. */
  readonly conditional: readonly (ConditionalRoute & { readonly slot: string })[];
  /** The number of backends without lines of their own, which routes can take at run time. */
  readonly slots: Readonly<Record<SlotKind, number>>;
  /** Backends with options that need lines of their own, by name. */
  readonly own: ReadonlyMap<string, Backend>;
}

/**
 * The name of the admin socket. Each start has its own, so that an earlier process never gets commands for the next
 * one.
 */
export function adminSocket(generation: string): string {
  return `admin-${generation}.sock`;
}

/** A `sticky` slot has the lines for sticky clients and for tasks on standby, which most Compose projects have. */
export const slotKinds = ["slot", "sticky"] as const;
export type SlotKind = (typeof slotKinds)[number];

export function slotNames(kind: SlotKind, counts: Layout["slots"]): readonly string[] {
  return Array.from({ length: counts[kind] }, (_, index) => `${kind}${index}`);
}

/** Undefined if the backend needs lines of its own. In a slot, its servers may still have options. */
export function slotKindOf(backend: Backend): SlotKind | undefined {
  if (!isPlain(backend) || backend.cookie !== defaultCookie) return undefined;
  if (hasStickyClients(backend.options)) return "sticky";
  return usesStandby(backend.options) ? undefined : "slot";
}

function isPlain({ options, stripped, clients, chain, callee, isConditional }: Backend): boolean {
  if ([clients, chain, callee, isConditional, options.healthCheck, options.holdMs].some((one) => one !== undefined))
    return false;
  if (hasAffinity(options)) return false;
  const { sticky, passesTls, hidesHost, outage } = options;
  return sticky === undefined && passesTls !== true && hidesHost !== true && outage === undefined && stripped === "/";
}

/** Whether some tasks get TLS connections as they are. HAProxy then has to read the name in each connection first. */
export function passesTls({ own }: Pick<Layout, "own">): boolean {
  return [...own.values()].some(({ options }) => options.passesTls === true);
}

/** Whether some routes keep clients out. HAProxy then looks closer at how requests spell their host and path. */
export function hasProtected({ own }: Pick<Layout, "own">): boolean {
  return [...own.keys()].some((name) => name.startsWith(protectedPrefix));
}

function hasCallees({ own }: Pick<Layout, "own">): boolean {
  return [...own.values()].some(({ callee }) => callee !== undefined);
}

/** The value in the maps `passed` and `secure` for names whose TLS ends at this proxy. */
export const terminated = "terminated";

/**
 * HAProxy's configuration. Routes and servers come and go at run time, so the text has only those that exist at this
 * start. Pure.
 *
 * @param generation names this start.
 * @param serversOf returns the server lines of a backend, by its name.
 */
export function configText(
  layout: Layout,
  generation: string,
  serversOf: (backend: string) => readonly string[],
): string {
  const stickyLines = [
    ...repeatOnceLines,
    ...stickyClientLines(defaultCookie, layout.settings),
    ...standbyLines(`${layout.directory}/${files.standby}`, {}),
  ];
  const section = (name: string, lines: readonly string[]) =>
    [`backend ${name}`, ...[...checkEventLines, ...lines, ...serversOf(name)].map((line) => `  ${line}`)].join("\n");
  const own = [...layout.own].map(([name, backend]) => ({ name, backend, ...chainRules(backend) }));
  return [
    head(layout, generation),
    ...(passesTls(layout) ? [passingFrontend(layout)] : []),
    frontend(layout),
    connectionTable,
    checkEventsSection,
    successorSection(layout.sockets),
    `backend ${unroutedBackend}\n  http-request return status 503 ${unavailable.none}`,
    ...slotNames("slot", layout.slots).map((name) => section(name, repeatOnceLines)),
    ...slotNames("sticky", layout.slots).map((name) => section(name, stickyLines)),
    ...(hasCallees(layout) ? [callsFrontend(layout.sockets.calls)] : []),
    ...([...layout.own.values()].some(({ callee }) => callee?.outside !== undefined) ? [resolversSection] : []),
    ...own.map(({ name, backend, lines }) =>
      section(name, ownLines(backend, lines, { ...layout, socket: ownSocket(layout, generation) })),
    ),
    ...new Set(own.flatMap(({ sections }) => sections)),
    "",
  ].join("\n");
}

export function serverLine(server: ProxyServer, { options }: Backend): string {
  return `server ${server.name} ${server.address}:${server.port} ${configuredPool.options}${serverOptions(server, options)}`;
}

/**
 * The socket at which HAProxy's own Lua script sends it commands. HAProxy cannot open the admin socket in the
 * directory, because it has given up root's rights. Nobody else is in its network namespace.
 */
function ownSocket({ innerSocket }: Layout, generation: string): string {
  return `abns@${innerSocket}-${generation}`;
}

function head(layout: Layout, generation: string): string {
  const { directory, own } = layout;
  const countsFailures = [...own.values()].some(({ options }) => options.outage !== undefined);
  return `global
  description ${generation}
  stats socket ${directory}/${adminSocket(generation)} mode 600 level admin${
    countsFailures ? `\n  stats socket ${ownSocket(layout, generation)} level admin` : ""
  }
  stats timeout 24d
  ${logTarget}
  expose-experimental-directives
  lua-load-per-thread ${directory}/${files.actions}
  max-spread-checks ${firstCheckMs}
  ${bufferLines(
    [...own.values()].map(({ chain }) => chain?.middlewares ?? []),
    layout.settings,
  ).join("\n  ")}
  ${configuredPool.globalLines.join("\n  ")}
  fd-hard-limit 100000
  uid 65534
  gid 65534
defaults
  mode http
  option dontlognull
  ${dropTrailers.join("\n  ")}
  http-error status 503 ${unavailable.noTask}
  option idle-close-on-response
  ${retryDefaults.join("\n  ")}
  timeout connect 2s
  timeout check 2s
  timeout http-request 30s
  timeout http-keep-alive 60s
  timeout client 600s
  timeout server ${responseTimeout}
  timeout tunnel 1h
  balance roundrobin`;
}

/** Matches paths that may have another form, such as `//app`, `/x/../app` and `/%61pp`, and an authority's requests. */
const isOdd = "{ path -m sub // /. %2d %2D %2e %2E %3 %4 %5 %6 %7 }";
/**
 * This variable is set for few requests, so that all others cost no more than this look. `full` in the rules that
 * use it is for HAProxy 2.6, which would read `path-strip-dotdot if` as another rule. It would misread
 * `percent-decode-unreserved if` likewise, so that rule has no condition.
 */
const odd = "{ var(txn.odd) -m found }";

/** The rule that stores in the variable which backend gets the TLS connections of a name as they are. */
function findPassed(rule: string, variable: string, directory: string): string {
  const passed = `map(${directory}/${files.passed})`;
  const unknown = `unless { var(${variable}) -m found }`;
  return `  ${rule} set-var(${variable}) var(txn.host),${passed}
  ${rule} set-var(${variable}) var(txn.host),regsub(^[^.]+,*),${passed} ${unknown}
  ${rule} set-var(${variable}) str(*),${passed} ${unknown}
`;
}

/**
 * The frontend that reads the name in a client's first message. Connections that no task gets as they are go to the
 * next frontend.
 */
function passingFrontend({ directory, innerSocket, settings, crowdLimits: connectionLimits }: Layout): string {
  return `frontend tls
  mode tcp
  bind fd@${firstDescriptor + 1}
  ${proxyProtocolRules(settings, `${directory}/${files.swarm}`).join("\n  ")}
  ${trustedAcl(settings).join("\n  ")}
  ${connectionLimitRules(connectionLimits)}
  ${connectionLogLines(settings, `${directory}/${files.names}`).join("\n  ")}
  ${connectionIdLine}
  tcp-request inspect-delay 10s
  tcp-request content set-var(txn.host) req.ssl_sni,lower,rtrim(.) if { req.ssl_hello_type gt 0 }
${findPassed("tcp-request content", "txn.to", directory)}  tcp-request content ${findHoldAction(`${directory}/${files.held}`)}
  tcp-request content lua.hold_connection if { var(txn.to) -m found } { var(txn.to),nbsrv eq 0 } !{ stopping }
  use_backend %[var(txn.to)] if { var(txn.to) -m found }
  default_backend ${terminated}
backend ${terminated}
  mode tcp
  server here abns@${innerSocket} send-proxy-v2 proxy-v2-options unique-id`;
}

/**
 * The frontend for all requests. Most requests have a route to which nothing else applies, and a task is ready: they
 * pass after one lookup in a map. The rules after `allow` are for all others. A request without a task gets
 * its 503 from the backend, which counts it.
 *
 * Paths are compared in one form. Otherwise `/x/../app` would reach another service than the one that owns `/app`. The
 * tasks get the paths as they were sent.
 */
function frontend(layout: Layout): string {
  const { directory, settings, sockets } = layout;
  const { httpsPort, thumbprint } = settings;
  const secure = `fd@${firstDescriptor + (passesTls(layout) ? 2 : 1)},${privateBind(sockets.tls)}`;
  const otherNames =
    settings.defaultCertificate === "self-signed" ? `crt ${directory}/${files.defaultCertificate}` : "strict-sni";
  const toHttps = `http-request redirect code 308 location https://%[var(txn.host)]${portOf(httpsPort, 443)}%[pathq] if !${hasTlsRoutes}`;
  const secureMap = `map(${directory}/${files.secure}) -m found`;
  const quick = (file: string) => `base,concat(/),map_beg(${directory}/${file})`;
  const away = `concat(,txn.key),map_beg(${directory}/${files.redirects})`;
  const isUsual = hasProtected(layout) ? isPlainSpelling : `!${isOdd}`;
  const redirectsToHttps = `${toHttps} { var(txn.any) -m found } { var(txn.any),field(1,/),${secureMap} }`;
  return `frontend http
  bind fd@${firstDescriptor}
  bind ${secure} ssl ${otherNames} crt-list ${directory}/${files.certificates} alpn h2,http/1.1
  ${proxyProtocolRules(settings, `${directory}/${files.swarm}`).join("\n  ")}
  ${trustedAcl(settings).join("\n  ")}
  ${predecessorRules.connection.join("\n  ")}
  ${connectionLimitRules(layout.crowdLimits)}
  ${predecessorRules.session}
  ${requestLogLines(settings, `${directory}/${files.names}`).join("\n  ")}
  ${slowRequestRules(settings, { names: `${directory}/${files.names}`, slow: `${directory}/${files.slow}` }).join("\n  ")}
  ${safeMethodsRule}
  ${[connectionGuard, ...forwardedRules(settings)].join("\n  ")}
  http-request set-var(txn.to) ${quick(files.quickPlain)} if !{ ssl_fc } ${isUsual}
  http-request set-var(txn.to) ${quick(files.quickSecure)} if { ssl_fc } ${isUsual}
  http-request allow if { var(txn.to),nbsrv gt 0 } !{ stopping } !${isFromPredecessor}
  ${successionRules.join("\n  ")}
  http-request set-var(txn.odd) int(1) if ${isOdd}
  http-request set-var(txn.sent) pathq
  http-request normalize-uri percent-decode-unreserved
  http-request normalize-uri path-strip-dot if ${odd}
  http-request normalize-uri path-merge-slashes if ${odd}
  http-request normalize-uri path-strip-dotdot full if ${odd}
  http-request set-var(txn.host) req.hdr(host),field(1,:),lower,rtrim(.)
  http-request set-var(txn.path) path
  http-request set-var(txn.key) str(),concat(,txn.host),concat(,txn.path,/)
  http-request set-pathq %[var(txn.sent)] if { var(txn.sent) -m found }
${indented(schemeRules(layout))}${hasProtected(layout) ? indented([...spellingRules(`${directory}/${files.guarded}`), ...looseLookup(layout)]) : ""}${passesTls(layout) ? misdirected(directory) : ""}${thumbprint === undefined ? "" : challengeResponse(directory, thumbprint)}  http-request set-var(txn.away) str(http:),${away} unless { ssl_fc }
  http-request set-var(txn.away) str(https:),${away} if { ssl_fc } || ${isHttps}
  http-request redirect code 301 location %[var(txn.away),bytes(3)]%[pathq] if { var(txn.away) -m beg 301 }
  http-request redirect code 302 location %[var(txn.away),bytes(3)]%[pathq] if { var(txn.away) -m beg 302 }
  ${toHttps} { var(txn.host),${secureMap} }
${indented(lookupRules(layout, sentLookup, [redirectsToHttps]))}${hasProtected(layout) ? indented([otherReadingRule(loose.to, protectedPrefix)]) : ""}  http-request ${findHoldAction(`${directory}/${files.held}`)}
  ${frontendHoldRules(layout.own).join("\n  ")}
  ${findSuccessorRule}
  use_backend ${successorBackend} if ${isForSuccessor}
  use_backend %[var(txn.to)]
  default_backend ${unroutedBackend}`;
}

/** A trusted proxy that has ended TLS gets the routes for HTTPS in place of the redirect, which would be a loop. */
function schemeRules({ directory, settings }: Layout): readonly string[] {
  const isRedirected = `map(${directory}/${files.secure}) -m str ${terminated}`;
  const hasPlainRoute = `{ var(txn.key),map_beg(${directory}/${files.plainRoutes}) -m found }`;
  const redirected = [
    `{ var(txn.host),${isRedirected} }`,
    `{ var(txn.host),regsub(^[^.]+,*),${isRedirected} } !${hasPlainRoute}`,
  ];
  return [
    "http-request set-var(txn.tls) ssl_fc",
    ...(settings.trusted.length === 0
      ? []
      : redirected.map((one) => `http-request set-var(txn.tls) bool(1) if ${isHttps} ${one}`)),
  ];
}

/** The variables of a lookup in the maps: `key` has `host/path/`, and `any` the same for a wildcard. */
interface MapLookup extends Lookup {
  readonly key: string;
  readonly any: string;
}

const sentLookup: MapLookup = { path: "txn.path", key: "txn.key", any: "txn.any", to: "txn.to", rank: "txn.rank" };
const loose: MapLookup = {
  path: "txn.loose",
  key: "txn.loose_key",
  any: "txn.loose_any",
  to: "txn.loose_to",
  rank: "txn.loose_rank",
};

function looseLookup(layout: Layout): readonly string[] {
  return [
    `http-request set-var(${loose.key}) var(txn.host),concat(,${loose.path},/) if ${hasLoosePath}`,
    ...lookupRules(layout, loose),
  ];
}

/**
 * The rules that find a request's backend: by its host name, by a wildcard, and among the routes with conditions. They
 * do nothing if the variable `key` is not set.
 * @param forWildcard rules that apply before wildcards are looked up.
 */
function lookupRules(
  { directory, conditional }: Layout,
  lookup: MapLookup,
  forWildcard: readonly string[] = [],
): readonly string[] {
  const { key, any, path, to, rank } = lookup;
  const isOpen = `{ var(${key}) -m found } !{ var(${to}) -m found }`;
  const find = (variable: string, condition = "") =>
    [`${files.plainRoutes}) if !${hasTlsRoutes}`, `${files.routes}) if ${hasTlsRoutes}`].map(
      (map) => `http-request set-var(${to}) var(${variable}),map_beg(${directory}/${map} ${condition}`,
    );
  const rankOf = (variable: string) =>
    `http-request set-var(${rank}) var(txn.tls),iif(https:,http:),concat(,${variable}),map_beg_int(${directory}/${files.ranks},${lowestRank}) if { var(${variable}) -m found }`;
  return [
    ...find(key),
    `http-request set-var(${any}) var(${key}),regsub(^[^./]+,*) if ${isOpen}`,
    ...forWildcard,
    ...find(any, isOpen),
    `http-request set-var(${any}) str(*),concat(,${path},/) if ${isOpen}`,
    ...find(any, isOpen),
    ...(conditional.length === 0 ? [] : [rankOf(key), rankOf(any), ...conditionalRules(conditional, lookup)]),
  ];
}

const lowestRank = Number.MIN_SAFE_INTEGER;

function indented(lines: readonly string[]): string {
  return lines.map((line) => `  ${line}\n`).join("");
}

/**
 * RFC 9110 section 15.5.20: browsers use one connection for all names of its certificate, even for names whose TLS ends
 * at tasks. After this answer they ask again on another connection.
 */
function misdirected(directory: string): string {
  const isPassed = `{ var(txn.passed) -m found } !{ var(txn.passed) -m str ${terminated} }`;
  return `${findPassed("http-request", "txn.passed", directory)}  http-request return status 421 if { ssl_fc } ${isPassed}
`;
}

/**
 * The response to a certificate authority (RFC 8555 section 8.3). It is made of the request and our account, so every
 * node can give it at once.
 */
function challengeResponse(directory: string, thumbprint: string): string {
  const isChallenge = "{ path -m reg ^/\\.well-known/acme-challenge/[A-Za-z0-9_-]+$ }";
  const isOurs = `{ var(txn.host),map(${directory}/${files.automatic}) -m found }`;
  const answer = `lf-string "%[path,field(4,/)].${thumbprint}"`;
  return `  http-request return status 200 content-type text/plain ${answer} if ${isChallenge} ${isOurs}\n`;
}

function portOf(port: number, usual: number): string {
  return port === usual ? "" : `:${port}`;
}

/** @param chain the lines of the backend's middlewares. */
function ownLines(
  backend: Backend,
  chain: readonly string[],
  { cookieKey, directory, socket, settings }: Layout & { readonly socket: string },
): readonly string[] {
  const { options, stripped, cookie, callee } = backend;
  if (callee !== undefined) return [...repeatOnceLines, ...calleeLines(callee, `${directory}/${files.authorities}`)];
  const { sticky, passesTls, hidesHost, outage, healthCheck } = options;
  const lines: string[] = [
    ...(passesTls === true ? ["mode tcp"] : repeatOnceLines),
    ...clientRules(backend, settings),
    ...chain,
  ];
  if (healthCheck !== undefined) lines.push(...healthCheckLines(healthCheck));
  if (hasAffinity(options)) lines.push(...affinityLines(retries));
  if (stripped !== "/") lines.push(...strippingLines(stripped));
  // `serverOf` (backend-tasks.ts) names these servers by their addresses.
  if (hidesHost === true) lines.push("http-send-name-header host");
  if (outage !== undefined && healthCheck === undefined && passesTls !== true) lines.push(ignoreHttpErrorsRule(socket));
  switch (sticky?.kind) {
    case undefined:
      break;
    case "header":
      lines.push(`balance hdr(${sticky.name})`, "hash-type consistent");
      break;
    case "address":
      lines.push("balance source", "hash-type consistent");
      break;
    case "application-cookie":
      // The proxy's own cookie decides. This node's table helps clients that return only the application's cookie.
      lines.push(
        "stick-table type binary len 32 size 100k expire 24h srvkey addr",
        `stick on ${digestOf(`req.cook(${sticky.name})`)}`,
        `stick store-response ${digestOf(`res.cook(${sticky.name})`)}`,
        ...insertedCookie(cookie, cookieKey),
      );
      break;
    case "cookie":
      lines.push(...insertedCookie(cookie, cookieKey));
      break;
  }
  if (hasStickyClients(options)) lines.push(...stickyClientLines(cookie, settings));
  if (usesStandby(options)) lines.push(...standbyLines(`${directory}/${files.standby}`, options));
  return lines;
}

/**
 * The lines that take a prefix off the path. A path that does not begin with the prefix as it was sent is first
 * replaced by the form in which paths are compared.
 */
function strippingLines(path: string): readonly string[] {
  // Accepted paths have no quotation marks, so they can stand between some.
  const begin = `^${escaped(path)}`;
  return [
    `http-request set-path %[var(txn.path)] if ${odd} !{ path -m reg '${begin}(/|$)' }`,
    `http-request replace-path '${begin}/?(.*)$' '/\\1'`,
    `http-request add-header x-forwarded-prefix '${path}'`,
  ];
}

/**
 * Hashes the whole value of a cookie, because signed tokens are long and begin alike. An empty value means that the
 * application has deleted the cookie, so it counts as none.
 */
function digestOf(cookie: string): string {
  return `${cookie},sha2(256) if { ${cookie} -m len gt 0 }`;
}

/**
 * The lines for a cookie that the proxy sets. Its value is made from the task's address and the key, so every node
 * understands it.
 */
function insertedCookie(name: string, cookieKey: string): readonly string[] {
  return [
    `dynamic-cookie-key ${cookieKey}`,
    `cookie ${name} insert indirect nocache httponly dynamic attr SameSite=Lax`,
  ];
}
