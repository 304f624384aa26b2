import type { Call, RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { EngineError, hasCode } from "../../../lib/base/errors.ts";
import { conditionOf } from "../../../lib/problems/mod.ts";
import type { Node, Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State, TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import { constraintsOf, meetsConstraints } from "../../../swarm/manager/mod.ts";
import { evidenceOf, isTrusted, nameOfNode, type ServiceRecords, trustLabel } from "../../../swarm/shared/mod.ts";
import { closedPortsOfService } from "../../doctor/mod.ts";
import {
  ableLabel,
  awaitProxies,
  awaitRouteTasks,
  checkLoopbackSources,
  closedRoutes,
  covers,
  disableProxies,
  enableProxies,
  factsOf,
  findService,
  formerRoutesIn,
  isProxyService,
  isRouted,
  planProxies,
  proxyServiceName,
  proxySettingsOf,
  readClosedPorts,
  readKnownCertificates,
  readRouteStatus,
  readRouteTraffic,
  readRoutingObjects,
  readService,
  refusedRoutes,
  restoreProxies,
  routingIn,
} from "../mod.ts";
import { httpClusterBody, httpSettingsBody, httpWaitBody } from "./bodies.ts";
import type { httpOperations } from "./contract.ts";
import { routeRefusal } from "./route-policy.ts";
import { previewOpenings } from "./route-protection.ts";

const { jsonRoute } = contractRoutes<typeof httpOperations, RouteModules>();

/** Weft's own API for `weft http`: the proxies are a service too, and its spec keeps their settings. */
export const httpRoutes: readonly RouteFor<RouteModules>[] = [
  jsonRoute("GET /weft/http", status),
  jsonRoute("GET /weft/http/traffic", traffic),
  jsonRoute("POST /weft/http/enable", enable),
  jsonRoute("POST /weft/http/preview", preview),
  jsonRoute("POST /weft/http/openings", previewOpenings),
  jsonRoute("POST /weft/http/disable", disable),
];

async function planOf(call: Call, modules: RouteModules) {
  const body = await call.json();
  const about = "settings of the HTTP proxies";
  const { cluster } = decodeBody(httpClusterBody, body, about);
  const { authority, constraints, ...given } = decodeBody(httpSettingsBody, body, about);
  const loopbackNotes = [
    ...checkLoopbackSources("--trust", given.trusted),
    ...checkLoopbackSources("--proxy-protocol", given.proxyProtocol),
  ];
  const plan = planProxies(await readRoutingObjects(modules.swarm.control(), modules.networks), { ...given, cluster });
  const notes = [...loopbackNotes, ...plan.notes, ...(await certificateNotes(modules.swarm.control(), plan.httpsOnly))];
  return {
    ...plan,
    waits: decodeBody(httpWaitBody, body, about).wait === true,
    notes,
    authority,
    constraints: constraints ?? plan.before?.spec?.task?.placement?.constraints ?? [],
  };
}

async function certificateNotes(control: ServiceRecords, hosts: readonly string[]): Promise<readonly string[]> {
  const known = hosts.length === 0 ? [] : (await readKnownCertificates(control, [])).known;
  const lacking = hosts.filter((host) => !known.some((one) => covers(one, host)));
  if (lacking.length === 0) return [];
  return [
    `HTTPS fails for ${lacking.join(", ")} until there is a certificate. Private names and addresses get none from Let's Encrypt. To serve them now, as Traefik does, add: --default-certificate self-signed`,
  ];
}

async function preview(call: Call, modules: RouteModules) {
  const { notes, portHint, routes, settings } = await planOf(call, modules);
  return { notes: portHint === undefined ? notes : [...notes, portHint], routes, http2: settings.http2 ?? true };
}

async function enable(call: Call, modules: RouteModules) {
  const { swarm } = modules;
  const control = swarm.control();
  const plan = await planOf(call, modules);
  const service = await enableProxies(swarm, plan).catch((error: unknown) => {
    if (!hasCode(error, "invalid") || plan.portHint === undefined) throw error;
    throw new EngineError(error.code, `${error.message}. ${plan.portHint}`, { cause: error });
  });
  const settings = proxySettingsOf(service);
  const proxies = plan.waits
    ? await confirm(service, { swarm, clock: modules.clock, before: plan.before }, call.gone)
    : undefined;
  const nodes = await swarm.nodes();
  const unread = settings.readsTraefik
    ? []
    : (await control.services()).filter((one) => isRouted(one) && !isRouted(one, [settings]));
  const withTraefik = unread.map(({ spec: { annotations } = {} }) => annotations?.name ?? "");
  return {
    httpPort: settings.httpPort,
    ...(proxies !== undefined && { proxies, ...(await readClosedPorts(modules, [service], call.gone)) }),
    withTraefik,
    unable: nodes.filter((node) => !isAble(node)).map(nameOfNode),
    untrusted: nodes.filter((node) => isAble(node) && !isTrusted(node)).map(({ id }) => id),
    notes: [...plan.notes, ...(await closedPortsOfService(swarm, service.spec, call.gone))],
    routes: plan.routes,
  };
}

/** Returns the number of proxies once all run. Settings that HAProxy refuses are undone: no proxy could start again. */
async function confirm(
  service: Service,
  { swarm, clock, before }: Pick<RouteModules, "swarm" | "clock"> & { readonly before: Service | undefined },
  signal: AbortSignal,
): Promise<number> {
  const outcome = await awaitProxies(service, { swarm, clock, isEligible }, signal);
  if (outcome.kind === "running") return outcome.proxies;
  await restoreProxies(swarm, { before, current: outcome.service });
  const result = before === undefined ? "HTTP routing stays disabled" : "The proxies keep their earlier settings";
  throw new EngineError(
    "invalid",
    `HAProxy on ${outcome.node} refuses to start with these settings: ${outcome.reason.replace(/\.$/, "")}. ${result}`,
  );
}

async function disable(call: Call, { swarm }: RouteModules) {
  const given = decodeBody(httpClusterBody, await call.json(), "which HTTP proxies to end");
  const service = await findService(swarm, proxyServiceName(given.cluster));
  if (service === undefined || !isProxyService(service)) {
    const of = given.cluster === "" ? "" : ` with proxies ${given.cluster}`;
    throw new EngineError("not-found", `HTTP routing${of} is not enabled in this swarm`);
  }
  await disableProxies(swarm, service);
  return {};
}

async function status(call: Call, { swarm, networks, clock, serviceStatus }: RouteModules) {
  const awaited = call.query.text("wait");
  if (awaited !== "") await awaitRouteTasks({ swarm, clock }, awaited.split(","), call.gone);
  const control = swarm.control();
  const services = await control.services();
  const sets = services.filter(isProxyService).map((service) => ({ service, settings: proxySettingsOf(service) }));
  const first = sets.find(({ settings }) => settings.cluster === "")?.service;
  const tasks = Map.groupBy(await control.tasks(), ({ serviceId }) => serviceId);
  const nodes = await swarm.nodes();
  const lostNodes = new Set(nodes.filter((node) => !isUp(node)).map(({ id }) => id));
  const countsOf = (service: Service | undefined) => {
    const counts = service && serviceStatus(service, { tasks: tasks.get(service.id) ?? [], lostNodes });
    return { running: Number(counts?.["RunningTasks"] ?? 0), wanted: Number(counts?.["DesiredTasks"] ?? 0) };
  };
  const faultOf = (service: Service | undefined) => {
    const evidence = service && evidenceOf(service, { nodes, tasks: tasks.get(service.id) ?? [] });
    const condition = evidence && conditionOf(evidence, clock.wall().getTime());
    return condition?.state === "failing" && { serviceFault: `${condition.reason}: ${condition.text}` };
  };
  const byName = new Map(services.map((one) => [one.spec?.annotations?.name, one]));
  const running = (tasks.get(first?.id ?? "") ?? []).filter(
    (task) => task.status?.state === TaskState.RUNNING && !lostNodes.has(task.nodeId),
  );
  const serving = new Set(running.map(({ nodeId }) => nodeId));
  const objects = await readRoutingObjects(control, networks);
  const refusal = routeRefusal(control.view());
  const [{ routes, unusableCertificates, missingNodes }, ports] = await Promise.all([
    readRouteStatus({ swarm, objects, clock, refusal }, call.gone),
    readClosedPorts({ swarm }, services.filter(isProxyService), call.gone),
  ]);
  const closed = closedRoutes(formerRoutesIn(control.view()).all(), routingIn(control.view()));
  return {
    isEnabled: sets.length > 0,
    routes: routes.map((one) => ({
      ...one,
      ...countsOf(byName.get(one.service)),
      ...faultOf(byName.get(one.service)),
    })),
    nodes: nodes.map((node) => ({
      name: nameOfNode(node),
      isServing: first === undefined || serving.has(node.id),
      fault: problemOf(node, first),
    })),
    unusableCertificates,
    closedPorts: ports.closedPorts,
    missingNodes: [...new Map([...ports.missingNodes, ...missingNodes].map((one) => [one.node, one])).values()],
    closedRoutes: closed.flatMap(({ service, match, taker, missing }) =>
      match.hosts.map((host) => ({ route: `${host}${match.path}`, service, taker, labels: missing })),
    ),
  };
}

async function traffic(call: Call, modules: RouteModules) {
  const { routes, missingNodes } = await readRouteTraffic(modules, call.gone);
  return {
    routes: routes.map(({ latency: { totalMs, samples }, ...counted }) => ({
      ...counted,
      ...(samples > 0 && { latencyMs: totalMs / samples }),
    })),
    missingNodes,
  };
}

/** Warns of the service's own routes that are not served. */
export function routeWarnings(service: Service, modules: RouteModules): readonly string[] {
  if (!isRouted(service)) return [];
  const view = modules.swarm.control().view();
  const facts = factsOf(routingIn(view));
  const proxies = facts.proxySets().map(({ settings }) => settings);
  if (proxies.length === 0) return [];
  const read = readService(service, facts, proxies);
  if (read === undefined) return [];
  const problems = [...read.faults, ...refusedRoutes(service, read.service, routeRefusal(view))];
  return problems.map(({ route, reason }) => `HTTP route ${route} is not served: ${reason}`);
}

function isUp({ status }: Node): boolean {
  return status?.state === NodeStatus_State.READY;
}

/** The reason why no proxy can run on this node; empty if one can. */
function problemOf(node: Node, proxies: Service | undefined): string {
  if (!isUp(node)) return "the node is down";
  if (!isAble(node)) return "Weft or HAProxy is missing there: install Weft's current package, or haproxy 2.6 or newer";
  if (!isTrusted(node))
    return `it is not trusted with the certificates' keys; to trust it: docker node update --label-add ${trustLabel.name}=${trustLabel.value} ${node.id}`;
  return proxies === undefined || isEligible(node, proxies) ? "" : "it does not meet the proxies' constraints";
}

function isEligible(node: Node, { spec }: Service): boolean {
  return meetsConstraints(node, constraintsOf(spec?.task?.placement));
}

function isAble({ description }: Node): boolean {
  return description?.engine?.labels[ableLabel.name] === ableLabel.value;
}
