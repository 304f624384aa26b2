import type { Entry, EntryOptions, HealthCheck } from "../model.ts";
import { parseHeader, statusLimits } from "./middleware-values.ts";
import { type ServiceFacts, targetNetwork, targetPort } from "./target.ts";
import { type Labels, namesOf, serviceFrom } from "./traefik-names.ts";
import { Section } from "./traefik-section.ts";
import { LabelError, parseFlag, parseHeaderName, parsePort, parseTarget } from "./values.ts";

/** Labels of a router and its service that are followed or have no effect here. */
const followed = [
  /^http\.routers\.[^.]+\.(entrypoints|service|rule|middlewares|tls|tls\.certresolver|tls\.domains\[\d+\]\.(main|sans))$/,
  /^http\.routers\.[^.]+\.(priority|rulesyntax|tls\.only13|observability\..+)$/,
  /^http\.services\.[^.]+\.loadbalancer\.(server\.(port|scheme)|passhostheader)$/,
  /^http\.services\.[^.]+\.loadbalancer\.(healthcheck\..+|responseforwarding\.flushinterval|sticky)$/,
  /^http\.services\.[^.]+\.loadbalancer\.sticky\.cookie(\.(name|httponly|secure|samesite|maxage|path))?$/,
];

/** @throws if this router or its service has labels that are not followed. */
export function refuseOthers(labels: Labels, router: string, service: string): void {
  for (const name of labels.keys()) {
    const isOwn = name.startsWith(`http.routers.${router}.`) || name.startsWith(`http.services.${service}.`);
    if (!isOwn) continue;
    if (!followed.some((pattern) => pattern.test(name))) throw new LabelError(`traefik.${name}`, "is not supported");
  }
}

/** Whether the router requests TLS. As in Traefik, any text in `tls` but `true` overrules the labels below it. */
export function hasTls(labels: Labels, router: string): boolean {
  const own = `http.routers.${router}.tls`;
  const value = labels.get(own);
  if (value !== undefined && value !== "") return value.toLowerCase() === "true";
  return value === "" || [...labels.keys()].some((name) => name.startsWith(`${own}.`));
}

/** The name of the service that a router's requests go to. */
export function serviceOf(labels: Labels, router: string): string {
  const services = namesOf(labels, "http.services");
  const [first = router, ...others] = services;
  const service = serviceFrom(labels, `http.routers.${router}.service`) ?? first;
  if (others.length > 0 && !labels.has(`http.routers.${router}.service`)) {
    throw new Error(`services ${services.join(" and ")}: select one with traefik.http.routers.${router}.service`);
  }
  return service;
}

/** How the tasks behind a service of Traefik are reached. */
export function readTarget(
  facts: ServiceFacts,
  labels: Labels,
  service: string,
): Pick<Entry, "network" | "port" | "options"> {
  const loadBalancer = `http.services.${service}.loadbalancer`;
  const port = targetPort(facts, `traefik.${loadBalancer}.server.port`, labels.get(`${loadBalancer}.server.port`));
  const network = targetNetwork(
    facts,
    "traefik.swarm.network",
    labels.get("swarm.network") ?? labels.get("docker.network"),
  );
  return { network, port, options: optionsOf(labels, loadBalancer) };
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

/** The service's health check. As in Traefik, there is none without a path. */
export function readHealthCheck(labels: Labels, service: string): HealthCheck | undefined {
  const section = new Section(labels, `http.services.${service}.loadbalancer.healthcheck`);
  const [mode, scheme, host] = [section.text("mode") || "http", section.text("scheme"), section.text("hostname")];
  if (mode !== "http") throw new LabelError(section.label("mode"), "only http is supported");
  const path = section.parsed("path", (label, text) => parseTarget(label, text.replace(/^\/?/, "/")));
  if (path === undefined) return undefined;
  section.ignore("followredirects", "unhealthyinterval");
  const [port, status] = [section.parsed("port", parsePort), section.number("status", statusLimits)];
  const check: HealthCheck = {
    method: section.parsed("method", parseHeaderName)?.toUpperCase() ?? "GET",
    path,
    headers: [...section.below("headers", parseHeader), ["host", host] as const].filter(([, value]) => value !== ""),
    ...(port !== undefined && { port }),
    ...(scheme !== "" && { isTls: scheme === "https" }),
    ...(status !== undefined && { status }),
    intervalMs: section.durationMs("interval") ?? 30_000,
    timeoutMs: section.durationMs("timeout") ?? 5000,
  };
  section.refuseUnread();
  return check;
}
