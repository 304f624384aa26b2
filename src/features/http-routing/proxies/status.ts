// The state of all routes, for `weft http status` and the doctor.
import type { Clock } from "../../../lib/base/clock.ts";
import { DoctorCalls } from "../../../lib/wire/gen/node_doctor_pb.ts";
import { HttpCalls } from "../../../lib/wire/gen/node_http_pb.ts";
import type { Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State, TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { listRecords, type Swarm } from "../../../swarm/shared/mod.ts";
import { readKnownCertificates, type UnusableCertificate } from "../known-certificates.ts";
import { type NodeProxyReport, type Observations, proxyReportSchema, reasonField } from "../proxy-report.ts";
import { type RouteRefusal, type RouteReport, reportRoutes } from "../report.ts";
import { readService } from "../service.ts";
import { isProxyService, proxySettingsOf } from "./enable.ts";
import { type RoutingObjects, routingFacts } from "./plan.ts";
import { accountKind } from "./records.ts";

interface StatusSources {
  readonly swarm: Pick<Swarm, "control" | "nodes" | "nodeClient">;
  readonly objects: RoutingObjects;
  readonly clock: Clock;
  readonly refusal?: RouteRefusal;
}

interface RouteStatus {
  readonly routes: readonly RouteReport[];
  readonly unusableCertificates: readonly UnusableCertificate[];
}

/** Nodes that are slower than this, or run an earlier release, confirm nothing. */
const callTimeoutMs = 2000;

export async function readRouteStatus(sources: StatusSources, signal: AbortSignal): Promise<RouteStatus> {
  const { swarm, objects, clock, refusal } = sources;
  const { services } = objects;
  const nodeNames = await namesOfReadyNodes(swarm);
  const running = Map.groupBy(
    (await swarm.control().tasks()).filter(
      ({ status, nodeId }) => status?.state === TaskState.RUNNING && nodeNames.has(nodeId),
    ),
    ({ serviceId }) => serviceId,
  );
  const facts = routingFacts(objects);
  const proxies = services.filter(isProxyService).map(proxySettingsOf);
  const read = services.flatMap((service) => readService(service, facts, proxies)?.service ?? []);
  const [account] = await listRecords(swarm.control(), accountKind);
  const seen = await observe({ ...sources, running, nodeNames }, signal);
  const refusals = seen.reports.flatMap(({ node, certificateRefusals = [] }) =>
    certificateRefusals.map(({ id, reason }) => [id, `HAProxy on ${node} refuses it: ${reason}`] as const),
  );
  const { known, unusable } = await readKnownCertificates(swarm.control(), read, new Map(refusals));
  const certificates = { known, failures: account?.failures, nowMs: clock.wall().getTime() };
  return {
    routes: reportRoutes(services, { facts, refusal, isRunning: (id) => running.has(id), seen, certificates }),
    unusableCertificates: unusable,
  };
}

interface ClosedProxyPort {
  readonly node: string;
  readonly port: number;
  readonly reason: string;
}

/** The ports of these sets of proxies that some node could not open. Visitors of that node do not reach a proxy. */
export async function readClosedPorts(
  { swarm, clock }: Pick<StatusSources, "swarm" | "clock">,
  sets: readonly Service[],
  signal: AbortSignal,
): Promise<readonly ClosedProxyPort[]> {
  if (sets.length === 0) return [];
  // A proxy that is being replaced still has its earlier ports.
  const isWanted = ({ service, port }: { readonly service: string; readonly port: number }) =>
    sets.some(
      ({ spec }) =>
        spec?.annotations?.name === service && spec.endpoint?.ports.some((one) => one.publishedPort === port),
    );
  const nodeNames = await namesOfReadyNodes(swarm);

  return await responses(nodeNames.keys(), async (id) => {
    const deadline = AbortSignal.any([signal, clock.timeout(callTimeoutMs)]);
    const { ports } = await swarm.nodeClient(HttpCalls, id).reportClosedPorts({}, deadline);
    return ports
      .filter(isWanted)
      .map(({ port, reason }) => ({ node: nodeNames.get(id) ?? id, port, reason: reasonField.parse(reason) }));
  });
}

/** The keys are the nodes' ids. */
async function namesOfReadyNodes(swarm: StatusSources["swarm"]): Promise<ReadonlyMap<string, string>> {
  const ready = (await swarm.nodes()).filter(({ status }) => status?.state === NodeStatus_State.READY);
  return new Map(ready.map(({ id, description }) => [id, description?.hostname || id]));
}

interface RunningTasks {
  /** The keys are the ids of services. */
  readonly running: ReadonlyMap<string, readonly Task[]>;
  readonly nodeNames: ReadonlyMap<string, string>;
}

async function observe(
  { swarm, objects: { services }, clock, running, nodeNames }: StatusSources & RunningTasks,
  signal: AbortSignal,
): Promise<Observations> {
  const deadline = () => AbortSignal.any([signal, clock.timeout(callTimeoutMs)]);
  const sets = services.filter((one) => running.has(one.id) && isProxyService(one));
  const nodeIds = new Set(sets.flatMap(({ id }) => running.get(id) ?? []).map(({ nodeId }) => nodeId));
  const reports = await responses(nodeIds, async (id): Promise<readonly NodeProxyReport[]> => {
    const { proxies } = await swarm.nodeClient(HttpCalls, id).reportProxies({}, deadline());
    return proxies.map((one) => ({ ...proxyReportSchema.parse(one), node: nodeNames.get(id) ?? id }));
  });
  const unreachable = reports.flatMap(({ targets }) => targets.filter(({ state }) => state === "unreachable"));
  const listeners = await responses(new Set(unreachable.map(({ serviceId }) => serviceId)), async (id) => {
    const { nodeId, status } = running.get(id)?.at(-1) ?? {};
    if (nodeId === undefined || status?.runtimeStatus.case !== "container") return [];
    const term = status.runtimeStatus.value.containerId;
    const { container } = await swarm.nodeClient(DoctorCalls, nodeId).describe({ term }, deadline());
    return [[id, container?.listeners ?? []] as const];
  });
  return {
    reports,
    runningSets: new Set(sets.map((one) => proxySettingsOf(one).cluster)),
    listeners: new Map(listeners),
    nameOf: (id) => services.find((one) => one.id === id)?.spec?.annotations?.name ?? id,
  };
}

/** Leaves out the calls that fail. */
async function responses<T>(ids: Iterable<string>, call: (id: string) => Promise<readonly T[]>): Promise<readonly T[]> {
  return (await Promise.allSettled([...ids].map(call))).flatMap((one) => (one.status === "fulfilled" ? one.value : []));
}
