// Says before a deployment which routes it would stop.
import { findInvalidLabels } from "../../lib/base/labels/mistakes.ts";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { anyHost, shownEntries } from "./model.ts";
import { ownerOf, type ServiceAccess, servedRoutes } from "./protection/access.ts";
import { routeImpact, type ServiceEdit, versionsAt } from "./protection/route-openings.ts";
import { factsOf, type Routing } from "./protection/routing.ts";
import { type RouteRefusal, refusedRoutes } from "./report.ts";
import { readService, type SwarmFacts } from "./service.ts";

export interface RouteProblem {
  readonly service: string;
  readonly text: string;
  /** Whether the deployment must not begin. */
  readonly isFatal: boolean;
  readonly lostHost?: string;
}

interface PlannedChange {
  /** The swarm as it is. */
  readonly swarm: Routing;
  /** The same, with the networks and secrets that the deployment will create. */
  readonly planned: Routing;
  readonly edits: readonly ServiceEdit[];
  readonly refusal: RouteRefusal;
}

type ReadRoutes = ReturnType<typeof readRoutes>;

/** A problem that a service has already is left out, so it keeps nobody from deploying. */
export function forecastRoutes({ swarm, planned, edits, refusal }: PlannedChange): readonly RouteProblem[] {
  const present = factsOf(swarm);
  const old = edits.map(({ before }) => before && readRoutes(before, { facts: present, refusal }));
  const formerClusters = clustersOf(present);

  using _after = planned.routes.assume(versionsAt("after", edits));
  const facts = factsOf(planned);
  const clusters = clustersOf(facts);
  if (clusters.size === 0) return [];
  const problems = edits.flatMap(({ after }, at) =>
    after === undefined ? [] : newProblems(after, { old: old[at], next: readRoutes(after, { facts, refusal }) }),
  );

  const { access } = routeImpact(planned, edits);
  if (access === undefined) return problems;
  return [...problems, ...lostHosts(servedHosts(access.before, formerClusters), servedHosts(access.after, clusters))];
}

function clustersOf(facts: SwarmFacts): ReadonlySet<string> {
  return new Set(facts.proxySets().map(({ settings }) => settings.cluster));
}

function lostHosts(served: ReadonlyMap<string, string>, kept: ReadonlyMap<string, string>): readonly RouteProblem[] {
  return [...served].flatMap(([host, service]) => {
    if (kept.has(host) || kept.get(host.replace(/^[^.]+/, "*")) === service) return [];
    const text = `${host === anyHost ? "the default backend" : `the host name ${host}`} is no longer served`;
    return { service, text, isFatal: false, lostHost: host };
  });
}

/** Each host name with a route or a redirect, and a service that has it. */
function servedHosts(
  all: ReadonlyMap<string, ServiceAccess>,
  clusters: ReadonlySet<string>,
): ReadonlyMap<string, string> {
  const pairs = [...all].flatMap(([name, access]) => {
    const routed = servedRoutes(access).flatMap(({ entry }) => entry.hosts);
    const hosts = clusters.has(access.cluster) ? [...routed, ...access.redirects.map(({ host }) => host)] : [];
    return hosts.map((host) => [host, name] as const);
  });
  return new Map(pairs);
}

function newProblems(
  after: Service,
  { old, next }: { readonly old: ReadRoutes | undefined; readonly next: ReadRoutes },
): readonly RouteProblem[] {
  const { mode, annotations } = after.spec ?? {};
  const isStopped = mode?.case === "replicated" && mode.value.replicas === 0n;
  const hasInvalidValue = findInvalidLabels(annotations?.labels ?? {}, "service").some(
    ({ ifInvalid }) => ifInvalid === "stops-route",
  );
  // A service's first route may name what is deployed later, such as the sign-in of another stack.
  const isFatal = !isStopped && (old?.isServed === true || hasInvalidValue || next.isRefused);
  return next.problems
    .filter(({ reason }) => !old?.problems.some((one) => one.reason === reason))
    .map(({ route, reason }) => ({
      service: ownerOf(after).name,
      text: `HTTP route ${route} is not served: ${reason}`,
      isFatal,
    }));
}

function readRoutes(
  service: Service,
  { facts, refusal }: { readonly facts: SwarmFacts; readonly refusal: RouteRefusal },
) {
  const proxies = facts.proxySets().map(({ settings }) => settings);
  const read = readService(service, facts, proxies);
  if (read === undefined) return { problems: [], isServed: false, isRefused: false };
  const refused = refusedRoutes(service, read.service, refusal);
  const isServed = shownEntries(read.service).length > 0 || read.service.redirects !== undefined;
  return { problems: [...read.faults, ...refused], isServed, isRefused: refused.length > 0 };
}
