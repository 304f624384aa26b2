import { messageOf } from "../../base/errors.ts";
import { anyHost, type Entry, type EntryOptions, type Reading, type Stickiness } from "../model.ts";
import { namedCertificate } from "./certificate.ts";
import { parseRedirects } from "./redirects.ts";
import { type ServiceFacts, targetNetwork, targetPort } from "./target.ts";
import {
  LabelError,
  parseDuration,
  parseFlag,
  parseHosts,
  parsePath,
  parseToken,
  refuseUnknown,
  unlessInvalid,
} from "./values.ts";
import { hasSignIn } from "./weft-middlewares.ts";

const prefix = "com.docker.lb.";
const defaultOutageMs = 10_000;
/** HAProxy counts the milliseconds in 31 bits. */
const maxOutageMs = 24 * 24 * 3_600_000;
const known = [
  ...["hosts", "port", "network", "context_root", "context_root_rewrite", "default_backend", "backend_mode"],
  ...["sticky_session_cookie", "ip_hash", "redirects", "max_fails", "fail_timeout", "service_cluster"],
  ...["ssl_cert", "ssl_key", "ssl_only", "ssl_passthrough", "ssl_backend", "ssl_backend_tls_verify"],
  // This label is not needed here, because websockets work on every path.
  "websocket_endpoints",
];

/** Whether the service has labels that request a route. */
export function hasDockerLb(labels: Readonly<Record<string, string>>): boolean {
  return labels[`${prefix}hosts`] !== undefined || labels[`${prefix}default_backend`] !== undefined;
}

const certificateLabels = { certificate: `${prefix}ssl_cert`, key: `${prefix}ssl_key` } as const;

export function namesCertificate(labels: Readonly<Record<string, string>>): boolean {
  return Object.values(certificateLabels).some((label) => (labels[label] ?? "") !== "");
}

/** Reads Docker Enterprise's labels `com.docker.lb.…`. Pure. */
export function readDockerLb(facts: ServiceFacts): Reading {
  const { labels } = facts;
  const label = (name: string) => labels[`${prefix}${name}`];
  const route = `${label("hosts") ?? anyHost}${label("context_root") ?? "/"}`;
  try {
    refuseUnknown(labels, prefix, known);
    const hosts = [...parseHosts(`${prefix}hosts`, label("hosts") ?? "")];
    const redirects = parseRedirects(`${prefix}redirects`, label("redirects") ?? "", hosts);
    if (parseFlag(`${prefix}default_backend`, label("default_backend"))) hosts.push(anyHost);
    if (hosts.length === 0) return { entries: [], faults: [] };
    const certificate = namedCertificate(facts, certificateLabels);
    const entry: Entry = {
      hosts,
      path: parsePath(`${prefix}context_root`, label("context_root")),
      network: targetNetwork(facts, `${prefix}network`),
      port: targetPort(facts, `${prefix}port`),
      options: optionsOf(labels),
      ...(certificate !== undefined && { certificate }),
      ...(parseFlag(`${prefix}ssl_only`, label("ssl_only")) && { needsTls: true }),
    };
    return { entries: [entry], redirects, faults: [] };
  } catch (error) {
    // Otherwise the paths of a protected route would go to an open route of the same host name.
    const match = unlessInvalid(() => ({
      hosts: parseHosts(`${prefix}hosts`, label("hosts") ?? ""),
      path: parsePath(`${prefix}context_root`, label("context_root")),
    }));
    const isClosed = hasSignIn(labels) && match !== undefined && match.hosts.length > 0;
    return { entries: [], ...(isClosed && { closed: [match] }), faults: [{ route, reason: messageOf(error) }] };
  }
}

function optionsOf(labels: Readonly<Record<string, string>>): EntryOptions {
  const flag = (name: string) => parseFlag(`${prefix}${name}`, labels[`${prefix}${name}`]);
  const mode = labels[`${prefix}backend_mode`] ?? "task";
  if (mode !== "task" && mode !== "vip") {
    throw new LabelError(`${prefix}backend_mode`, `${JSON.stringify(mode)} is neither task nor vip`);
  }
  const verify = labels[`${prefix}ssl_backend_tls_verify`] ?? "none";
  if (verify !== "none") throw new LabelError(`${prefix}ssl_backend_tls_verify`, "tasks' certificates are not checked");
  const sticky = stickinessOf(labels, flag("ip_hash"));
  const fails = labels[`${prefix}max_fails`];
  const withinMs = parseDuration(`${prefix}fail_timeout`, labels[`${prefix}fail_timeout`] ?? `${defaultOutageMs}ms`);
  if (fails !== undefined && !/^\d{1,6}$/.test(fails)) {
    throw new LabelError(`${prefix}max_fails`, `${JSON.stringify(fails)} is not a number`);
  }
  const hasOutage = Number(fails ?? 0) > 0;
  if (hasOutage && withinMs > maxOutageMs) throw new LabelError(`${prefix}fail_timeout`, "is more than 24 days");
  return {
    ...(flag("context_root_rewrite") && { stripsPath: true }),
    ...(sticky !== undefined && mode === "task" && { sticky }),
    ...(mode === "vip" && { isByVirtualIp: true }),
    ...(flag("ssl_passthrough") && { passesTls: true }),
    ...(flag("ssl_backend") && { protocol: "https" }),
    ...(hasOutage && { outage: { failures: Number(fails), withinMs } }),
  };
}

function stickinessOf(labels: Readonly<Record<string, string>>, isByAddress: boolean): Stickiness | undefined {
  const cookie = labels[`${prefix}sticky_session_cookie`] ?? "";
  if (cookie !== "") {
    return { kind: "application-cookie", name: parseToken(`${prefix}sticky_session_cookie`, cookie) };
  }
  return isByAddress ? { kind: "address" } : undefined;
}
