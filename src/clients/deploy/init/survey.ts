// Reads the facts about a project's services that `weft init` needs.
import { readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";
import * as z from "zod";
import { isLoopback, tryParseIp } from "../../../lib/base/ip.ts";
import { requestsRoute } from "../../../lib/base/labels/mistakes.ts";
import type { Labels } from "../../../lib/base/labels/model.ts";
import { hostRangesOf, publishOnLabel } from "../../../lib/base/labels/publish-on.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { ComposeService, Project } from "../compose/model.ts";
import { exposedPortsOf, tcpPortsAmong } from "./exposed-ports.ts";

export interface PublicPort {
  /** Empty if the swarm chooses it. */
  readonly published: string;
  readonly target: number;
}

export interface SurveyedService {
  readonly name: string;
  /** Empty if it is only built. */
  readonly image: string;
  readonly labels: Labels;
  /** The keys that lead to the labels that count most. */
  readonly labelsPath: readonly string[];
  /** Whether it has the labels of a route, be they Weft's or Traefik's. */
  readonly isRouted: boolean;
  /** The other proxy for which it has labels. */
  readonly otherProxy: "traefik" | "caddy" | undefined;
  readonly isBuilt: boolean;
  /** Whether it opens its ports on the host itself, where the file does not list them. */
  readonly usesHostNetwork: boolean;
  /** The services that have it in their `depends_on`. */
  readonly dependents: readonly string[];
  /** The services that have an HTTP URL of it in their command or variables. */
  readonly callers: readonly string[];
  /** The port that shows when it is ready; undefined if it has a health check, or may not be a server. */
  readonly readyPort: number | undefined;
  /** The TCP ports on which it probably listens. */
  readonly ports: readonly number[];
  /** The TCP ports of its `ports`, including those on a loopback address. */
  readonly mappedPorts: readonly PublicPort[];
  /** The TCP ports that a swarm would open on every node. */
  readonly publicPorts: readonly PublicPort[];
  /** The UDP ports of its `ports`, in the container. */
  readonly udpPorts: readonly number[];
  /** The volumes and project folders that it writes to, each with its path in the container. */
  readonly volumes: ReadonlyMap<string, string>;
}

type Surveyed = Pick<Project, "services" | "jobNames" | "localPaths">;

const buildSchema = z.object({
  context: z.string().default("."),
  dockerfile: z.string().default("Dockerfile"),
  dockerfile_inline: z.string().optional(),
  target: z.string().optional(),
  args: z.record(z.string(), z.string().nullable()).optional(),
});

export function surveyServices(project: Surveyed): readonly SurveyedService[] {
  const services = [...project.services].filter(([name]) => !project.jobNames.has(name));
  const isAwaited = (name: string) =>
    services.some(([, { depends_on }]) => getOwn(depends_on, name)?.condition === "service_completed_successfully");
  return services.map(([name, service]) => {
    const labels = { ...service.labels, ...service.deploy?.labels };
    const isOwnName = (host: string) => host === name || host === service.container_name;
    return {
      name,
      image: service.image ?? "",
      labels,
      labelsPath: service.deploy?.labels === undefined ? ["labels"] : ["deploy", "labels"],
      isRouted: requestsRoute(labels) && labels["traefik.enable"] !== "false",
      otherProxy: otherProxyOf(labels),
      isBuilt: service.build !== undefined,
      usesHostNetwork: service.network_mode === "host",
      dependents: services.flatMap(([other, { depends_on = {} }]) => (Object.hasOwn(depends_on, name) ? other : [])),
      callers: services.flatMap(([other, caller]) => (calledHostsOf(caller).some(isOwnName) ? other : [])),
      readyPort: isAwaited(name) ? undefined : readyPortOf(service),
      ports: portsOf(service),
      mappedPorts: tcpMappingsOf(service).map(({ published = "", target = 0 }) => ({ published, target })),
      publicPorts: publicPortsOf(service, labels),
      udpPorts: (service.ports ?? []).flatMap(({ protocol, target = 0 }) => (protocol === "udp" ? target : [])),
      volumes: writtenVolumesOf(service, project),
    };
  });
}

function otherProxyOf(labels: Labels): SurveyedService["otherProxy"] {
  const names = Object.keys(labels);
  if (names.some((name) => /^traefik\./i.test(name)) && labels["traefik.enable"] !== "false") return "traefik";
  return names.some((name) => /^caddy(?:_\d+)?(?:\.|$)/.test(name)) ? "caddy" : undefined;
}

/** The host names of the HTTP URLs in its command and variables. */
function calledHostsOf({ command, entrypoint, environment = {} }: ComposeService): readonly string[] {
  const text = [command, entrypoint, Object.values(environment)].flat().join(" ");
  return text.match(/(?<=https?:\/\/)[\w.-]+/g) ?? [];
}

function portsOf(service: ComposeService): readonly number[] {
  const sources = [
    tcpMappingsOf(service).map(({ target = 0 }) => target),
    tcpPortsAmong([service.expose ?? []].flat().map(String)),
    tcpPortsAmong([service.environment?.["PORT"] ?? ""]),
  ];
  return [...new Set(sources.find((ports) => ports.length > 0) ?? dockerfilePortsOf(service))];
}

function readyPortOf(service: ComposeService): number | undefined {
  // A worker often has the server's Dockerfile and variables, with a command of its own.
  const mayBeWorker = Boolean(service.command ?? service.entrypoint) && (service.ports ?? service.expose) === undefined;
  const ports = mayBeWorker || service.healthcheck !== undefined ? [] : portsOf(service);
  return ports.length === 1 ? ports[0] : undefined;
}

function dockerfilePortsOf(service: ComposeService): readonly number[] {
  const build = buildSchema.safeParse(service.build).data;
  if (build === undefined) return [];
  // The context may also be a URL.
  const path = resolve(build.context, build.dockerfile);
  return exposedPortsOf(build.dockerfile_inline ?? (isFile(path) ? readFileSync(path, "utf8") : ""), build);
}

function tcpMappingsOf({ ports = [] }: ComposeService) {
  return ports.filter(({ protocol = "tcp" }) => protocol === "tcp");
}

function publicPortsOf(service: ComposeService, labels: Labels): readonly PublicPort[] {
  return tcpMappingsOf(service).flatMap(({ host_ip = "", published = "", target = 0 }) => {
    const address = tryParseIp(host_ip);
    const isOnLoopback = address !== undefined && isLoopback(address);
    const limit = hostRangesOf(labels[publishOnLabel], { protocol: "tcp", publishedPort: Number(published) });
    return isOnLoopback || limit !== undefined ? [] : { published, target };
  });
}

function writtenVolumesOf({ volumes = [], deploy }: ComposeService, { localPaths }: Surveyed): Map<string, string> {
  const written = new Map<string, string>();
  // Each task of a global service has the volumes of its own node.
  if (deploy?.mode?.startsWith("global")) return written;
  for (const { type, source, target = "", read_only } of volumes) {
    if (source === undefined || read_only === true) continue;
    const relative = localPaths.get(source);
    if (type === "volume") written.set(source, target);
    else if (relative !== undefined && !isFile(source)) written.set(relative, target);
  }
  return written;
}

function isFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true;
}
