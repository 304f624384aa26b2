import { serviceOfTask } from "../../../lib/base/task-name.ts";
import type { CauseCode } from "../causes.ts";
import { explainPause } from "../explanations.ts";
import { withAddressProblems } from "../host/address-causes.ts";
import type { Check, Finding } from "../model.ts";
import { advise, run } from "../remedy.ts";
import { balances, hasFullQueue, hasSourcePorts, listens } from "./check-application.ts";
import { isSteady } from "./check-loss.ts";
import { findsName, knowsAll, queriesDirectly } from "./check-names.ts";
import { isAllowedByPolicy } from "./check-policy.ts";
import { describeSpeed } from "./check-speed.ts";
import {
  carries,
  carriesLarge,
  clocksAgree,
  hasRoute,
  hasTunnel,
  hasValidChecksums,
  isEncrypted,
  keepsAddress,
  usesSamePort,
} from "./check-tunnel.ts";
import type { DescribedContainer } from "./responses.ts";
import { bad, calleeOf, checkOf, type End, named, nameOf, ok, type Path, type Step, untested } from "./step.ts";

/** These causes are concluded from a missing reply or record, which packet loss explains as well. */
export const concludedFromSilence: ReadonlySet<string> = new Set<CauseCode>([
  ...(["WEFT101", "WEFT201", "WEFT202", "WEFT203", "WEFT204", "WEFT207"] as const),
  ...(["WEFT208", "WEFT213", "WEFT299", "WEFT304", "WEFT410", "WEFT501"] as const),
]);

/** These blame a firewall between the two hosts, which looks the same as an address that cannot be reached. */
const blamingFirewalls: ReadonlySet<string> = new Set<CauseCode>(["WEFT101", "WEFT202", "WEFT204", "WEFT501"]);

/**
 * Makes all checks of the way between two containers, each after those on which it depends. The first finding explains
 * later ones; the findings after it have evidence of their own. Pure.
 */
export function diagnosePath(path: Path): { readonly findings: readonly Finding[]; readonly checks: readonly Check[] } {
  const loss = checkLoss(path);
  const steps = [
    runs(path.from),
    runs(path.to),
    sharesNetwork(path),
    ...(path.verdicts === undefined ? [] : [isAllowedByPolicy(path)]),
    hasInterface(path, "from"),
    hasInterface(path, "to"),
    ...(path.from.underlay === undefined ? [] : [hasTunnel(path)]),
    findsName(path),
    queriesDirectly(path),
    hasRoute(path),
    knowsAll(path),
    usesSamePort(path),
    isEncrypted(path),
    hasValidChecksums(path),
    keepsAddress(path),
    loss,
    carries(path),
    carriesLarge(path),
    ...describeSpeed(path),
    hasSourcePorts(path),
    listens(path),
    balances(path),
    clocksAgree(path),
  ];

  const isUnproven = (step: Step) =>
    loss.finding !== undefined && step !== loss && concludedFromSilence.has(step.finding?.code ?? "");
  const proven = steps.map((step) => (isUnproven(step) ? untested(step.name) : withAddresses(step, path)));
  return { findings: distinct(proven.flatMap(({ finding }) => finding ?? [])), checks: proven.map(checkOf) };
}

/** Several checks may find one cause, and paths to several tasks may cross one link. Pure. */
export function distinct(findings: readonly Finding[]): readonly Finding[] {
  const alike = Map.groupBy(findings, ({ code, what }) => `${code} ${what}`);
  return [...alike.values()].flatMap((group) => group.slice(0, 1));
}

function withAddresses(step: Step, { link }: Path): Step {
  const { finding } = step;
  if (finding === undefined || !blamingFirewalls.has(finding.code)) return step;
  return { ...step, finding: { node: finding.node, ...withAddressProblems(finding, [link?.suspects ?? []]) } };
}

/** Leaves out the losses that have a known cause at one of the ends, or at another task of the service. */
function checkLoss(path: Path): Step {
  const { from, to, trip, shared, link } = path;
  const ends = { from: named(from), to: named(to), node: to.node, link };
  if (trip === undefined || hasValidChecksums(path).finding !== undefined)
    return isSteady({ ...ends, reach: undefined });

  const direct = trip.reach.connections.filter(({ address }) => address === shared?.to.address);
  return isSteady({ ...ends, reach: { ...trip.reach, connections: hasFullQueue(path) ? [] : direct } });
}

/** The network that both containers are on. An overlay is preferred. Pure. */
export function sharedNetwork(from: DescribedContainer, to: DescribedContainer): Path["shared"] {
  const pairs = connectingEndpoints(from).flatMap((one) => {
    const other = to.endpoints.find(({ network }) => network === one.network);
    return other === undefined ? [] : [{ from: one, to: other }];
  });
  return pairs.find((pair) => pair.from.driver === "overlay") ?? pairs[0];
}

/** Ingress only carries published ports, and nothing can be connected to it by hand. */
function connectingEndpoints({ endpoints }: DescribedContainer): DescribedContainer["endpoints"] {
  return endpoints.filter(({ networkName }) => networkName !== "ingress");
}

export function runs(end: End): Step {
  const name = `${nameOf(end)} runs`;
  const { isRunning, isPaused, health, id } = end.container;
  if (isPaused) return bad(name, "WEFT603", { ...explainPause(calleeOf(end)), node: end.node });
  if (!isRunning) {
    const service = serviceOfTask(end.container.name);
    return bad(name, "WEFT603", {
      what: `${named(end)} is not running`,
      evidence: [],
      remedy: service
        ? advise`see the tasks of its service with: ${run`docker service ps --no-trunc ${service}`}`
        : advise`${run`docker start ${end.container.name}`}; docker logs shows why it exited`,
      node: end.node,
    });
  }
  if (health === "starting" || health === "unhealthy") {
    return bad(name, "WEFT603", {
      what: `${named(end)} is ${health === "starting" ? "not healthy yet" : "unhealthy"}, so it gets no traffic for its service's name`,
      evidence: [],
      remedy: advise`${run`docker inspect --format '{{json .State.Health}}' ${id.slice(0, 12)}`} shows what its health check says`,
      node: end.node,
    });
  }
  return ok(name, health === "none" ? "running" : "running and healthy");
}

function sharesNetwork({ from, to, shared }: Path): Step {
  const name = "common network";
  if (shared !== undefined) return ok(name, shared.from.networkName);
  if (!from.container.isRunning || !to.container.isRunning) return untested(name);
  const networksOf = ({ container }: End) =>
    connectingEndpoints(container)
      .map(({ networkName }) => networkName)
      .join(", ") || "none that connects containers";
  const first = connectingEndpoints(from.container)[0]?.networkName ?? "NETWORK";
  return bad(name, "WEFT604", {
    what: `${named(from)} and ${named(to)} share no network`,
    evidence: [`networks of ${nameOf(from)}: ${networksOf(from)}`, `of ${nameOf(to)}: ${networksOf(to)}`],
    remedy: advise`${run`docker network connect ${first} ${to.container.name}`}; for a service: ${run`docker service update --network-add ${first} SERVICE`}`,
    node: to.node,
  });
}

function hasInterface(path: Path, which: "from" | "to"): Step {
  const end = path[which];
  const name = `interface of ${nameOf(end)}`;
  const endpoint = path.shared?.[which];
  if (endpoint === undefined) return untested(name);
  if (endpoint.isUp) return ok(name, `${endpoint.address}, MTU ${endpoint.mtuBytes}`);
  return bad(name, "WEFT212", {
    what: `the interface of ${named(end)} on network "${endpoint.networkName}" is down or has lost its address`,
    evidence: [`its address should be ${endpoint.address}`],
    remedy: advise`${run`docker restart ${end.container.name}`}; something in the container or on ${end.node} changed its interface`,
    node: end.node,
    network: endpoint.networkName,
  });
}
