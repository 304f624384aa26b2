import { allCookies, type Header, type Middleware } from "../middlewares.ts";
import { type Caller, parseCalled } from "./callees.ts";
import { compressedTypes, parseHeader, parseStatuses, parseUsers, rateWindow } from "./middleware-values.ts";
import { withSeparators } from "./pattern.ts";
import { LabelError, parseFlag, parseHeaderName, parseList } from "./values.ts";

const prefix = "weft.http.";

/** The names of the labels, without the prefix. */
export const middlewareLabels = [
  "auth",
  "auth.headers",
  "users",
  "rate",
  "hsts",
  "cors",
  "compress",
  "errors",
  "errors.status",
];
/** The labels whose names end with the name of a header. */
export const headerLabels = { request: `${prefix}request-header.`, response: `${prefix}response-header.` } as const;

/** The header in which tasks get the name of a user with a password. Authelia uses the same. */
const userHeader = "remote-user";
/** Authelia's, authentik's and oauth2-proxy's headers. */
const usualIdentity = withSeparators(
  "^(remote-(user|groups|name|email)$|x-forwarded-(user|groups|email|preferred-username)$|x-authentik-|x-auth-request-)",
);
const signInLabels = [`${prefix}users`, `${prefix}auth`];

export function hasSignIn(labels: Readonly<Record<string, string>>): boolean {
  return signInLabels.some((label) => Object.hasOwn(labels, label));
}

/**
 * Reads Weft's own labels for middlewares. Their order is fixed: headers and error pages also apply to refusals,
 * browsers send no password with a preflight request, and the rate limit protects the sign-in. Pure.
 */
export function readOwnMiddlewares(caller: Caller): readonly Middleware[] {
  const { labels } = caller.facts;
  const read = (name: string, parse: (label: string, text: string) => readonly Middleware[]) => {
    const text = labels[`${prefix}${name}`];
    return text === undefined ? [] : parse(`${prefix}${name}`, text);
  };
  const headers = (side: "request" | "response"): readonly Middleware[] => {
    const own = Object.entries(labels).filter(([label]) => label.startsWith(headerLabels[side]));
    const all = own.map(([label, text]) => parseHeader(label, label.slice(headerLabels[side].length), text));
    return all.length === 0 ? [] : [{ kind: `${side}-headers`, headers: all.sort() }];
  };
  for (const [name, option] of [
    ["auth", "headers"],
    ["errors", "status"],
  ]) {
    const label = `${prefix}${name}.${option}`;
    if (Object.hasOwn(labels, label) && labels[`${prefix}${name}`] === undefined)
      throw new LabelError(label, `set ${prefix}${name} too`);
  }
  return [
    ...headers("response"),
    ...read("hsts", strictTransport),
    ...read("cors", cors),
    ...read("compress", (label, text) =>
      parseFlag(label, text) ? [{ kind: "compress", types: compressedTypes }] : [],
    ),
    ...read("errors", (label, text) => {
      const { callee, path } = parseCalled(label, text, caller);
      const statuses = parseStatuses(`${label}.status`, labels[`${prefix}errors.status`] ?? "500-599");
      return [{ kind: "error-pages", callee, path, statuses, rewrites: [] }];
    }),
    ...read("rate", rateLimit),
    // Applications believe these, whichever of them the sign-in sets.
    ...(hasSignIn(labels) ? [{ kind: "drop-identity", names: [], pattern: usualIdentity } as const] : []),
    ...read("users", (label, text) => [
      { kind: "passwords", users: parseUsers(label, text), realm: "restricted", userHeader, removesHeader: true },
    ]),
    ...read("auth", (label, text) => [forwardAuth(label, text, caller)]),
    ...headers("request"),
  ];
}

function forwardAuth(label: string, text: string, caller: Caller): Middleware {
  const given = caller.facts.labels[`${prefix}auth.headers`];
  const names = parseList(given).map((name) => parseHeaderName(`${label}.headers`, name));
  return {
    kind: "forward-auth",
    ...parseCalled(label, text, caller),
    identity: { names, ...(given === undefined && { pattern: usualIdentity }) },
    requestHeaders: [],
    // A sign-in renews its session in these.
    cookies: [allCookies],
    // A proxy in front may pass on what clients claim in the others.
    trustedHeaders: ["x-forwarded-for", "x-forwarded-proto"],
    keepsMethod: false,
    keepsLocation: true,
  };
}

const yearSeconds = 365 * 24 * 3600;
const strictValues = new Map([
  ["true", `max-age=${yearSeconds}`],
  ["subdomains", `max-age=${yearSeconds}; includeSubDomains`],
]);

function strictTransport(label: string, text: string): readonly Middleware[] {
  if (text === "false") return [];
  const value = strictValues.get(text);
  if (value === undefined) throw new LabelError(label, `${JSON.stringify(text)} is not true, subdomains or false`);
  return [{ kind: "response-headers", headers: [["strict-transport-security", value]], isForHttps: true }];
}

function cors(label: string, text: string): readonly Middleware[] {
  const origins = parseList(text);
  const odd =
    origins.length === 0
      ? text
      : origins.find((one) => one !== "*" && (URL.parse(one)?.origin !== one || one.includes("*")));
  if (odd !== undefined)
    throw new LabelError(label, `${JSON.stringify(odd)} is neither * nor an origin such as https://a.example`);
  // Browsers refuse credentials together with `*`, and with credentials they take `*` in other headers for a name.
  const isPublic = origins.includes("*");
  const response: readonly Header[] = isPublic ? [] : [["access-control-allow-credentials", "true"]];
  const preflight: readonly Header[] = [
    ...response,
    ["access-control-allow-methods", "GET,HEAD,POST,PUT,PATCH,DELETE"],
    ["access-control-allow-headers", `Authorization,Content-Type,${isPublic ? "*" : "X-Requested-With"}`],
    ["access-control-max-age", "600"],
  ];
  return [{ kind: "cors", origins, originPatterns: [], preflight, response, varies: !isPublic }];
}

const periodsMs = new Map(Object.entries({ s: 1000, m: 60_000, h: 3_600_000 }));

function rateLimit(label: string, text: string): readonly Middleware[] {
  const [, count, unit = ""] = /^([1-9]\d{0,8})\/(\w)$/.exec(text) ?? [];
  const periodMs = periodsMs.get(unit);
  if (periodMs === undefined)
    throw new LabelError(label, `${JSON.stringify(text)} is not a rate such as 10/s, 100/m or 1000/h`);
  return [{ kind: "rate-limit", ...rateWindow({ average: Number(count), periodMs, burst: Number(count) }), depth: 1 }];
}
