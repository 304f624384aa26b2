import { messageOf } from "../../base/errors.ts";
import { defaultSettings } from "../haproxy/settings.ts";
import { type Entry, type EntryOptions, type LabelProblem, type Reading, routesOf } from "../model.ts";
import { type Listening, routerPorts, withOnlyEntryPoint } from "./entry-points.ts";
import { type ServiceFacts, targetNetwork, targetPort } from "./target.ts";
import { type Labels, namesFrom, namesOf, SharedNames, serviceFrom, traefikLabels } from "./traefik-names.ts";
import { isPassing, readPassing } from "./traefik-tcp.ts";
import { LabelError, parseFlag, parseHost, parsePath, truths } from "./values.ts";

/** Labels of a router and its service that are followed or have no effect here. */
const followed = [
  /^http\.routers\.[^.]+\.(entrypoints|service|rule|middlewares|tls|tls\.certresolver|tls\.domains\[\d+\]\.(main|sans))$/,
  /^http\.services\.[^.]+\.loadbalancer\.(server\.(port|scheme)|passhostheader)$/,
  /^http\.services\.[^.]+\.loadbalancer\.sticky\.cookie(\.(name|httponly|secure|samesite))?$/,
];

/** Whether the labels request a route, or define something that another service's router may name. */
export function hasTraefik(labels: Readonly<Record<string, string>>): boolean {
  const routeLabel = /^traefik\.(http\.routers\.[^.]+\.rule$|(http|tcp)\.services\.)/i;
  return Object.keys(labels).some((name) => routeLabel.test(name) || isPassing(name));
}

/**
 * Reads the part of Traefik's labels that most stack files use (Traefik 3, swarm provider). A router that requests
 * anything else is not served: ignoring its sign-in or its list of addresses would open what was closed. Other routers
 * of the service must not answer its requests either. Pure.
 * @param settings the sets of proxies that serve the service.
 * @param names the names in all services' labels.
 */
export function readTraefik(
  facts: ServiceFacts,
  settings: Listening = defaultSettings,
  names = new SharedNames([facts.labels]),
): Reading {
  const proxies = withOnlyEntryPoint(settings, names.entryPoints);
  const own = traefikLabels(facts.labels);
  const enable = own.get("enable") ?? "true";
  if (truths.get(enable) !== true) return { entries: [], faults: truths.has(enable) ? [] : unclear(own, enable) };
  const entries: Entry[] = [];
  const problems: LabelProblem[] = [];
  const open: { readonly rule: string; readonly entry: Entry; readonly isForHttps: boolean }[] = [];
  const closed: { readonly router: string; readonly match: Match | undefined }[] = [];
  for (const { name: router, labels } of names.routersOf(facts.labels, "http")) {
    if (onlyLeadsToHttps(labels, router)) continue;
    const rule = labels.get(`http.routers.${router}.rule`) ?? "";
    let match: Match | undefined;
    try {
      match = parseRule(`traefik.http.routers.${router}.rule`, rule);
      const at = `http.routers.${router}.entrypoints`;
      const { isForHttp, isForHttps } = routerPorts(`traefik.${at}`, labels.get(at), proxies);
      const needsTls = !isForHttp || hasTls(labels, router) || leadsToHttps(labels, router);
      const entry = readRouter(facts, labels, router, match);
      open.push({ rule, entry: { ...entry, ...(needsTls && { needsTls }) }, isForHttps });
    } catch (error) {
      problems.push({ route: rule || `router ${router}`, reason: messageOf(error) });
      if (mayBeClosed(labels, router)) closed.push({ router, match });
    }
  }
  // Where there is a certificate, routers for HTTP are served by HTTPS too, after those that are meant for HTTPS.
  for (const { rule, entry } of open.sort((a, b) => Number(b.isForHttps) - Number(a.isForHttps))) {
    const refused = closed.find(({ match }) => match === undefined || wouldAnswer(entry, match));
    if (refused === undefined) entries.push(entry);
    else {
      const reason = `would answer requests of router ${refused.router} without its middlewares and TLS options`;
      problems.push({ route: rule, reason });
    }
  }
  for (const router of names.routersOf(facts.labels, "tcp")) {
    const { name, labels } = router;
    // Other TCP routers are for ports of their own, which the service publishes itself.
    if (!labels.has(`tcp.routers.${name}.tls.passthrough`)) continue;
    try {
      entries.push(readPassing(facts, router, proxies));
    } catch (error) {
      problems.push({ route: labels.get(`tcp.routers.${name}.rule`) ?? `router ${name}`, reason: messageOf(error) });
    }
  }
  return { entries, faults: problems };
}

/** The problems of a service whose `traefik.enable` is neither true nor false. Traefik leaves out such a service. */
function unclear(labels: Labels, enable: string): readonly LabelProblem[] {
  const reason = `traefik.enable: ${JSON.stringify(enable)} is neither true nor false`;
  return [...labels].flatMap(([name, rule]) => (/\.routers\.[^.]+\.rule$/.test(name) ? { route: rule, reason } : []));
}

/** Whether the router requests TLS. As in Traefik, any text in `tls` but `true` overrules the labels below it. */
export function hasTls(labels: Labels, router: string): boolean {
  const own = `http.routers.${router}.tls`;
  const value = labels.get(own);
  if (value !== undefined && value !== "") return value.toLowerCase() === "true";
  return value === "" || [...labels.keys()].some((name) => name.startsWith(`${own}.`));
}

function readRouter(facts: ServiceFacts, labels: Labels, router: string, match: Match): Entry {
  const services = namesOf(labels, "http.services");
  const [first = router, ...others] = services;
  const service = serviceFrom(labels, `http.routers.${router}.service`) ?? first;
  if (others.length > 0 && !labels.has(`http.routers.${router}.service`)) {
    throw new Error(`services ${services.join(" and ")}: select one with traefik.http.routers.${router}.service`);
  }
  const strips = middlewaresOf(labels, router).flatMap((name) => {
    const prefixes = strippedBy(labels, name);
    if (prefixes === undefined) {
      const isKnown = [...labels.keys()].some((label) => label.startsWith(`http.middlewares.${name}.`));
      const reason = isKnown ? "is not supported" : "is not defined, or defined differently by several services";
      throw new LabelError(`traefik.http.routers.${router}.middlewares`, `the middleware ${name} ${reason}`);
    }
    return prefixes.map((text) => parsePath(`traefik.http.middlewares.${name}.stripprefix.prefixes`, text));
  });
  refuseOthers(labels, router, service);
  const loadBalancer = `http.services.${service}.loadbalancer`;
  const port = targetPort(facts, `traefik.${loadBalancer}.server.port`, labels.get(`${loadBalancer}.server.port`));
  const network = targetNetwork(
    facts,
    "traefik.swarm.network",
    labels.get("swarm.network") ?? labels.get("docker.network"),
  );
  if (strips.some((prefix) => prefix !== match.path)) {
    throw new Error(`stripprefix removes ${strips.join()}, but the router's path is ${match.path}`);
  }
  const options = { ...optionsOf(labels, loadBalancer), ...(strips.length > 0 && { stripsPath: true as const }) };
  return { ...match, network, port, options };
}

function optionsOf(labels: Labels, loadBalancer: string): EntryOptions {
  const scheme = labels.get(`${loadBalancer}.server.scheme`) ?? "http";
  if (scheme !== "http" && scheme !== "https" && scheme !== "h2c") {
    throw new LabelError(
      `traefik.${loadBalancer}.server.scheme`,
      `${JSON.stringify(scheme)} is not http, https or h2c`,
    );
  }
  const cookie = `${loadBalancer}.sticky.cookie`;
  const isSticky = labels.has(`${cookie}.name`) || parseFlag(`traefik.${cookie}`, labels.get(cookie));
  const passesHost = labels.get(`${loadBalancer}.passhostheader`) || "true";
  const isByVirtualIp = ["swarm.lbswarm", "docker.lbswarm"].some((name) => parseFlag(name, labels.get(name)));
  return {
    ...(scheme !== "http" && { protocol: scheme }),
    ...(isSticky && !isByVirtualIp && { sticky: { kind: "cookie" } }),
    ...(isByVirtualIp && { isByVirtualIp: true }),
    ...(!parseFlag(`traefik.${loadBalancer}.passhostheader`, passesHost) && { hidesHost: true }),
  };
}

function middlewaresOf(labels: Labels, router: string): readonly string[] {
  return namesFrom(labels.get(`http.routers.${router}.middlewares`));
}

/** Whether a middleware redirects all plain requests to HTTPS. */
function leadsToHttps(labels: Labels, router: string): boolean {
  return middlewaresOf(labels, router).some((name) => isToHttps(labels, name));
}

/** Such a router has no tasks. The proxies lead to HTTPS by themselves where something is served there. */
function onlyLeadsToHttps(labels: Labels, router: string): boolean {
  const [service] = namesFrom(labels.get(`http.routers.${router}.service`));
  return service === "noop@internal" && leadsToHttps(labels, router);
}

function isToHttps(labels: Labels, middleware: string): boolean {
  return labels.get(`http.middlewares.${middleware}.redirectscheme.scheme`) === "https";
}

/**
 * The prefixes that a middleware takes off the path. The list is empty for a redirect to HTTPS, which the proxies do
 * anyway. Undefined for every other kind.
 */
function strippedBy(labels: Labels, name: string): readonly string[] | undefined {
  const own = [...labels.keys()].filter((label) => label.startsWith(`http.middlewares.${name}.`));
  if (isToHttps(labels, name) && own.every((label) => /\.redirectscheme\.(scheme|permanent|port)$/.test(label)))
    return [];
  const prefixes = labels.get(`http.middlewares.${name}.stripprefix.prefixes`);
  return prefixes === undefined || own.length > 1 ? undefined : [prefixes];
}

/** Kinds of middlewares that let everybody in. */
const openKinds =
  /^(addprefix|buffering|circuitbreaker|compress|contenttype|errors|grpcweb|headers|inflightreq|ratelimit|redirectregex|redirectscheme|replacepath|replacepathregex|retry|stripprefix|stripprefixregex)(\.|$)/;

/** Whether the router may request a sign-in, a listed address or a client's certificate. */
function mayBeClosed(labels: Labels, router: string): boolean {
  const mayClose = (name: string) => {
    const prefix = `http.middlewares.${name}.`;
    const kinds = [...labels.keys()].flatMap((label) => (label.startsWith(prefix) ? [label.slice(prefix.length)] : []));
    // A middleware that is defined elsewhere can be of any kind.
    return kinds.length === 0 || !kinds.every((kind) => openKinds.test(kind));
  };
  return labels.has(`http.routers.${router}.tls.options`) || middlewaresOf(labels, router).some(mayClose);
}

/** Whether the entry would answer requests that match if no other entry did. */
function wouldAnswer({ hosts, ...entry }: Entry, match: Match): boolean {
  const isWithin = (name: string, other: string) => name === other || name.replace(/^[^.]+/, "*") === other;
  const isShared = hosts.some((a) => match.hosts.some((b) => isWithin(a, b) || isWithin(b, a)));
  return isShared && routesOf("", entry).some((route) => routesOf("", match)[0]?.startsWith(route));
}

/** @throws if this router or its service has labels that are not followed. */
function refuseOthers(labels: Labels, router: string, service: string): void {
  for (const name of labels.keys()) {
    const isOwn = name.startsWith(`http.routers.${router}.`) || name.startsWith(`http.services.${service}.`);
    if (!isOwn) continue;
    if (!followed.some((pattern) => pattern.test(name))) throw new LabelError(`traefik.${name}`, "is not supported");
  }
}

type Match = Pick<Entry, "hosts" | "path" | "isPartial">;

/**
 * ```
 * rule  = hosts | one && PathPrefix(`/p`)        in any order
 * one   = Host(`a`) | ( hosts )
 * hosts = Host(`a`[, `b`…]) { || Host(`c`) }
 * ```
 */
function parseRule(label: string, rule: string): Match {
  const refuse = () => new LabelError(label, `${rule} is not supported: only Host and PathPrefix are`);
  const text = rule.replace(/\s+/g, "");
  const hostCall = "Host\\((?:`[^`]+`,?)+\\)";
  const hosts = `${hostCall}(?:\\|\\|${hostCall})*`;
  const one = `(?:${hostCall}|\\(${hosts}\\))`;
  const prefix = "PathPrefix\\(`[^`]+`\\)";
  const isPlain = new RegExp(`^(?:${hosts}|${one}(?:&&${prefix})?|${prefix}&&${one})$`).test(text);
  if (!isPlain) throw refuse();
  const names = [...text.matchAll(/Host\(([^)]*)\)/g)].flatMap(([, list = ""]) => list.split(","));
  const path = /PathPrefix\(`([^`]+)`\)/.exec(text)?.[1];
  const parsed = names.filter((name) => name !== "").map((name) => parseHost(label, name.replaceAll("`", "")));
  // Traefik compares letters: `/app` also matches `/apple`. Only `/app/` ends a segment.
  const isPartial = path !== undefined && !path.endsWith("/");
  return { hosts: [...new Set(parsed)], path: parsePath(label, path), ...(isPartial && { isPartial }) };
}
