import { create } from "@bufbuild/protobuf";
import * as z from "zod";
import type { Clock } from "../../base/clock.ts";
import { crashPoint } from "../../base/crash-point.ts";
import { EngineError, hasCode } from "../../base/errors.ts";
import {
  ableLabel,
  accountSecretName,
  type CertificateFacts,
  defaultSettings,
  failuresOf,
  settingsFields as fields,
  isProxyTask,
  isRouted,
  KnownCertificates,
  needsTrust,
  type ProxySettings,
  proxyService,
  proxyServiceName,
  type RoutedService,
  readService,
  reportRoutes,
  type SwarmFacts,
  settingsOfProxy,
  swarmFacts,
  withChoice,
} from "../../http-routing/mod.ts";
import { isTrusted, type ServiceChanges, type ServiceRecords, trustLabel } from "../../swarm/mod.ts";
import type { Node, Service } from "../../wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../wire/gen/swarm_specs_pb.ts";
import { AnnotationsSchema, NodeStatus_State, TaskState } from "../../wire/gen/swarm_types_pb.ts";
import { type Call, json, type Reply, type Route } from "../call.ts";
import type { ApiModules } from "../modules.ts";
import { decodeBody } from "../parse/go-json.ts";
import { serviceStatus } from "../shapes/service.ts";
import { authorityBody, chooseAccount } from "./weft-http-account.ts";

/** Weft's own API for `weft http`: the proxies are a service too, and its spec keeps their settings. */
export const weftHttpRoutes: readonly Route[] = [
  { method: "GET", path: "/weft/http", handle: status },
  { method: "POST", path: "/weft/http/enable", handle: enable },
  { method: "POST", path: "/weft/http/disable", handle: disable },
];

const clusterBody = z.object({ cluster: fields.cluster.default("") });
/** The settings in a request. A field that is missing keeps its current value. */
const settingsBody = (kept: ProxySettings, constraints: readonly string[]) =>
  z.object({
    /** The constraints for nodes with proxies, written as for `docker service create --constraint`. */
    constraints: z.array(z.string()).default([...constraints]),
    httpPort: fields.httpPort.default(kept.httpPort),
    log: fields.log.default(kept.log),
    readsTraefik: fields.readsTraefik.default(kept.readsTraefik),
    httpsPort: fields.httpsPort.default(kept.httpsPort),
    /** The ports by the names that Traefik's labels use for entry points. */
    entryPoints: fields.entryPoints.exactOptional(),
    /** The authority that gives certificates, and the user's account there; null: there are no certificates. */
    authority: authorityBody.nullable().optional(),
    trusted: fields.trusted.default([...kept.trusted]),
  });

async function enable(call: Call, { swarm }: ApiModules): Promise<Reply> {
  const control = swarm.control();
  const body = await call.json();
  const about = "settings of the HTTP proxies";
  const { cluster } = decodeBody(clusterBody, body, about);
  const name = proxyServiceName(cluster);
  const before = await find(swarm, name);
  if (before !== undefined && !isOurs(before)) {
    const reason = `there is already another service named ${name}; remove or rename it`;
    throw new EngineError("conflict", `cannot enable HTTP routing: ${reason}`);
  }
  const { thumbprint: earlier, ...kept } = before === undefined ? { ...defaultSettings, cluster } : settingsOf(before);
  const placement = before?.spec?.task?.placement?.constraints ?? [];
  const { authority, constraints, ...given } = decodeBody(settingsBody(kept, placement), body, about);
  const account = await chooseAccount(control, {
    cluster,
    given: authority,
    service: earlier === undefined ? undefined : before,
  });
  const { thumbprint } = account;
  const settings: ProxySettings = { ...kept, ...given, ...(thumbprint !== undefined && { thumbprint }) };
  const spec = withChoice(proxyService(settings, constraints), account.choice);
  // The nodes that are there when HTTP routing is turned on are trusted. Those that join later are not, because they may
  // use a stolen token. The service tells that this was done, so it is written afterwards.
  const newlyTrusted = (await hasTrustedNodes(control)) ? [] : (await swarm.nodes()).filter((node) => !isTrusted(node));
  await labelNodes(swarm, newlyTrusted, () => trustLabel.value);
  try {
    await putService(control, spec, before);
  } catch (error) {
    // If the leader was lost, the service may still be stored.
    const isRefused = !hasCode(error, "unavailable") && !(await hasTrustedNodes(control));
    if (isRefused) await labelNodes(swarm, newlyTrusted, trustLabelOf);
    throw error;
  }
  crashPoint("http.service");
  // This comes after the service, so that the account stays if the service was refused.
  await account.store();
  const nodes = await swarm.nodes();
  const unread = settings.readsTraefik
    ? []
    : (await control.services()).filter((one) => isRouted(one) && !isRouted(one, [settings]));
  const withTraefik = unread.map(({ spec: { annotations } = {} }) => annotations?.name ?? "");
  return json({
    httpPort: settings.httpPort,
    withTraefik,
    unable: nodes.filter((node) => !isAble(node)).map(hostnameOf),
    untrusted: nodes.filter((node) => isAble(node) && !isTrusted(node)).map(({ id }) => id),
  });
}

/** Whether the nodes were trusted when an existing set of proxies was enabled. */
async function hasTrustedNodes(control: ServiceRecords): Promise<boolean> {
  return (await control.services()).some((one) => isOurs(one) && one.spec !== undefined && needsTrust(one.spec));
}

async function putService(control: ServiceChanges, spec: ServiceSpec, before: Service | undefined): Promise<void> {
  if (before === undefined) await control.createService(spec);
  else {
    const version = before.meta?.version?.index ?? 0n;
    await control.updateService(before.id, version, spec, { rollback: "", registryAuthFrom: "spec" });
  }
}

/** Sets the trust label of each node, or removes it if the value is undefined. */
async function labelNodes(
  swarm: ApiModules["swarm"],
  nodes: readonly Node[],
  labelValue: (node: Node) => string | undefined,
): Promise<void> {
  for (const node of nodes) {
    // Each node is read again, because its version changes whenever it reports something.
    const { meta, spec } = await swarm.findNode(node.id);
    if (spec === undefined) continue;
    const { [trustLabel.name]: _, ...others } = spec.annotations?.labels ?? {};
    const value = labelValue(node);
    const labels = value === undefined ? others : { ...others, [trustLabel.name]: value };
    const annotations = { ...(spec.annotations ?? create(AnnotationsSchema)), labels };
    await swarm.updateNode(node.id, meta?.version?.index ?? 0n, { ...spec, annotations });
    crashPoint("http.node-labelled");
  }
}

function trustLabelOf({ spec }: Node): string | undefined {
  return spec?.annotations?.labels[trustLabel.name];
}

async function disable(call: Call, { swarm }: ApiModules): Promise<Reply> {
  const given = decodeBody(clusterBody, await call.json(), "which HTTP proxies to end");
  const service = await find(swarm, proxyServiceName(given.cluster));
  if (service === undefined || !isOurs(service)) {
    const of = given.cluster === "" ? "" : ` with proxies ${given.cluster}`;
    throw new EngineError("not-found", `HTTP routing${of} is not enabled in this swarm`);
  }
  await swarm.control().removeService(service.id);
  return json({});
}

async function status(_call: Call, { swarm, networks, clock }: ApiModules): Promise<Reply> {
  const control = swarm.control();
  const services = await control.services();
  const sets = services.filter(isOurs).map((service) => ({ service, settings: settingsOf(service) }));
  const first = sets.find(({ settings }) => settings.cluster === "")?.service;
  const tasks = Map.groupBy(await control.tasks(), ({ serviceId }) => serviceId);
  const nodes = await swarm.nodes();
  const lostNodes = new Set(nodes.filter((node) => !isUp(node)).map(({ id }) => id));
  const counted = services.map((service) => {
    const counts = serviceStatus(service, { tasks: tasks.get(service.id) ?? [], lostNodes });
    return { service, running: Number(counts["RunningTasks"]), wanted: Number(counts["DesiredTasks"]) };
  });
  const running = (tasks.get(first?.id ?? "") ?? []).filter(
    (task) => task.status?.state === TaskState.RUNNING && !lostNodes.has(task.nodeId),
  );
  const serving = new Set(running.map(({ nodeId }) => nodeId));
  const facts = await factsOf({ swarm, networks });
  const proxies = sets.map(({ settings }) => settings);
  const read = services.flatMap((service) => readService(service, facts, proxies)?.service ?? []);
  return json({
    isEnabled: sets.length > 0,
    routes: reportRoutes(counted, facts, proxies, await certificateFacts(control, read, clock)),
    nodes: nodes.map((node) => ({
      name: hostnameOf(node),
      isServing: first === undefined || serving.has(node.id),
      fault: problemOf(node),
    })),
  });
}

async function certificateFacts(
  control: ServiceRecords,
  services: readonly RoutedService[],
  clock: Clock,
): Promise<CertificateFacts> {
  const known = await new KnownCertificates().refresh(control, services);
  const account = (await control.secrets()).find(({ spec }) => spec?.annotations?.name === accountSecretName);
  return { known, failures: account && failuresOf(account), nowMs: clock.wall().getTime() };
}

/** Adds warnings about the service's own routes that are not served. */
export async function withRouteProblems<T extends readonly string[] | null>(
  warnings: T,
  service: Service,
  modules: Pick<ApiModules, "swarm" | "networks">,
): Promise<T | readonly string[]> {
  if (!isRouted(service)) return warnings;
  const proxies = (await modules.swarm.control().services()).filter(isOurs).map(settingsOf);
  if (proxies.length === 0) return warnings;
  const problems = readService(service, await factsOf(modules), proxies)?.faults ?? [];
  if (problems.length === 0) return warnings;
  return [...(warnings ?? []), ...problems.map(({ route, reason }) => `HTTP route ${route} is not served: ${reason}`)];
}

async function factsOf({ swarm, networks }: Pick<ApiModules, "swarm" | "networks">): Promise<SwarmFacts> {
  const known = new Map((await networks.list()).map(({ id, spec }) => [id, spec]));
  const secrets = await swarm.control().secrets();
  const services = await swarm.control().services();
  return swarmFacts(
    (id) => known.get(id),
    () => secrets,
    () => services,
  );
}

async function find(swarm: ApiModules["swarm"], name: string): Promise<Service | undefined> {
  try {
    return await swarm.control().findService(name);
  } catch (error) {
    if (hasCode(error, "not-found")) return undefined;
    throw error;
  }
}

function isOurs({ spec }: Service): boolean {
  return spec?.task !== undefined && isProxyTask({ spec: spec.task });
}

function settingsOf({ spec }: Service): ProxySettings {
  return spec?.task === undefined ? defaultSettings : settingsOfProxy({ spec: spec.task });
}

function isUp({ status }: Node): boolean {
  return status?.state === NodeStatus_State.READY;
}

/** The reason why no proxy can run on this node; empty if one can. */
function problemOf(node: Node): string {
  if (!isUp(node)) return "the node is down";
  if (!isAble(node)) return "haproxy or Weft is missing there: apt install haproxy";
  if (isTrusted(node)) return "";
  return `it is not trusted with the certificates' keys; to trust it: docker node update --label-add ${trustLabel.name}=${trustLabel.value} ${node.id}`;
}

function isAble({ description }: Node): boolean {
  return description?.engine?.labels[ableLabel.name] === ableLabel.value;
}

function hostnameOf({ id, description }: Node): string {
  return description?.hostname || id;
}
