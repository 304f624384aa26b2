// The frontends of HAProxy's configuration, which find the backend for a connection or a request.
import { connectionLogLines, requestLogLines, slowRequestRules } from "./access-log.ts";
import { protectedPrefix, unroutedBackend } from "./backend-names.ts";
import { conditionalRules, type Lookup } from "./conditions.ts";
import { connectionLimitRules } from "./connection-limits.ts";
import { connectionGuard, forwardedRules, hasTlsRoutes, isHttps, trustedAcl } from "./forwarded.ts";
import { files, hasProtected, type Layout, passesTls, terminated } from "./layout.ts";
import { privateBind } from "./process-sockets.ts";
import { proxyProtocolRules } from "./proxy-protocol.ts";
import { safeMethodsRule } from "./retries.ts";
import { hasLoosePath, isPlainSpelling, otherReadingRule, spellingRules } from "./spellings.ts";
import {
  findSuccessorRule,
  isForSuccessor,
  isFromPredecessor,
  predecessorRules,
  successionRules,
  successorBackend,
} from "./successor.ts";
import { firstDescriptor } from "./supervisor.ts";
import { swarmMapLines } from "./swarm-addresses.ts";
import { privatePoolRule, tunnelRules } from "./task-connections.ts";
import { connectionIdLine, findHoldAction, frontendHoldRules } from "./waiting.ts";

/** Matches paths that may have another form, such as `//app`, `/x/../app` and `/%61pp`, and an authority's requests. */
const isOdd = "{ path -m sub // /. %2d %2D %2e %2E %3 %4 %5 %6 %7 }";
/**
 * This variable is set for few requests, so that all others cost no more than this look. `full` in the rules that
 * use it is for HAProxy 2.6, which would read `path-strip-dotdot if` as another rule. It would misread
 * `percent-decode-unreserved if` likewise, so that rule has no condition.
 */
export const odd = "{ var(txn.odd) -m found }";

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
export function passingFrontend({ directory, innerSocket, settings, crowdLimits: connectionLimits }: Layout): string {
  return `frontend tls
  mode tcp
  bind fd@${firstDescriptor + 1}
  ${proxyProtocolRules(settings, `${directory}/${files.swarm4}`).join("\n  ")}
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
export function frontend(layout: Layout): string {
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
  ${swarmMapLines(directory).join("\n  ")}
  ${proxyProtocolRules(settings, `${directory}/${files.swarm4}`).join("\n  ")}
  ${trustedAcl(settings).join("\n  ")}
  ${predecessorRules.connection.join("\n  ")}
  ${connectionLimitRules(layout.crowdLimits)}
  ${predecessorRules.session}
  ${requestLogLines(settings, `${directory}/${files.names}`).join("\n  ")}
  ${slowRequestRules(settings, { names: `${directory}/${files.names}`, slow: `${directory}/${files.slow}` }).join("\n  ")}
  ${safeMethodsRule}
  ${[connectionGuard, ...forwardedRules(settings), ...tunnelRules, privatePoolRule].join("\n  ")}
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
    ...(conditional.length === 0
      ? []
      : [rankOf(key), rankOf(any), ...conditionalRules(conditional, lookup, directory)]),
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
