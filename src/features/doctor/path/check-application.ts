import { isUnspecified } from "../../../lib/base/ip.ts";
import type { SocketAddress } from "../../../lib/base/socket-table.ts";
import { applicationDetailPrefixes } from "../../../lib/problems/mod.ts";
import { describeListeners, explainMissingListener } from "../explanations.ts";
import { smallProbeBytes } from "../probes.ts";
import { advise, run } from "../remedy.ts";
import { hasValidChecksums } from "./check-tunnel.ts";
import type { Connection, Reach } from "./responses.ts";
import { bad, calleeOf, type End, named, nameOf, ok, type Path, type Step, untested, warning } from "./step.ts";

/** A single connection may fail because a task has just ended. */
const failuresThatCount = 2;

/**
 * Checks that the container has free source ports. Each connection to the same address and port needs its own, which
 * stays in use for a minute after the end.
 */
export function hasSourcePorts({ from, shared, trip }: Path): Step {
  const name = "source ports";
  if (trip === undefined || shared === undefined) return untested(name);
  const [crowded] = trip.reach.crowded;
  if (crowded === undefined) return ok(name, "there are free ones");
  const { address, port, connections } = crowded;
  return bad(name, "WEFT309", {
    what: `${named(from)} has no source port left for another connection to ${address}:${port}`,
    evidence: [`it has ${connections} connections there, counting those that ended within the last minute`],
    remedy:
      "let the application reuse its connections (a pool, keep-alive); until then docker run --sysctl net.ipv4.ip_local_port_range='1024 65535' gives it more ports",
    node: from.node,
    network: shared.to.networkName,
  });
}

/**
 * Checks that the application listens where others connect to it. This is the most common cause, and tools for networks
 * do not show it.
 */
export function listens(path: Path): Step {
  const name = "application";
  const { from, to, shared, trip } = path;
  if (trip === undefined || shared === undefined || hasValidChecksums(path).finding !== undefined)
    return untested(name);

  const { address, networkName } = shared.to;
  const tried = trip.reach.connections.filter((one) => one.address === address && !isCrowded(trip.reach, one));
  const isReached = trip.reach.answered.includes(smallProbeBytes) || tried.some(({ outcome }) => outcome !== "silent");
  if (!isReached) return untested(name);

  const { listeners } = to.container;
  const isListening = (port: number) => listeners.some((one) => one.port === port && acceptsAt(one, [address]));
  const missed = tried.find(({ port, outcome }) => outcome !== "open" && !isListening(port));
  if (missed !== undefined) {
    return bad(name, "WEFT601", { ...notListening(to, missed), network: networkName });
  }

  const common = { node: to.node, network: networkName };
  const failed = tried.find(({ outcome }) => outcome !== "open");
  if (hasFullQueue(path)) {
    const count = `${trip.received.refused.overflowed} connections dropped during the test`;
    return bad(name, "WEFT602", {
      ...common,
      what: `${named(to)} accepts new connections too slowly: its queue is full`,
      evidence: [listening(to), count],
      remedy: "give it more CPUs or replicas, or raise its backlog and net.core.somaxconn (docker run --sysctl)",
    });
  }

  if (failed !== undefined) {
    const connections = `connections from ${nameOf(from)} to port ${failed.port} of ${named(to)}`;
    const evidence = [listening(to), `none of ${failed.count.tried} has opened`];
    const remedy = `look for firewall rules inside ${nameOf(from)} and ${nameOf(to)}, and between their hosts`;
    if (failed.outcome === "silent") {
      const what = `${connections} get no answer, though other packets do`;
      return bad(name, "WEFT213", { ...common, what, evidence, remedy });
    }
    return bad(name, "WEFT299", {
      ...common,
      what: `${connections} are refused although it listens, and the doctor does not know why`,
      evidence,
      remedy: `${remedy}; a server that listens on :: may accept only IPv6`,
    });
  }

  if (tried.length === 0) return ok(name, "it listens on no TCP port");
  const ports = tried.map(({ port }) => port);
  return ok(name, `${applicationDetailPrefixes.answers} ${ports.join(", ")}`);
}

/** Whether connections get no answer while the destination's kernel drops some because the queue is full. */
export function hasFullQueue({ shared, trip }: Path): boolean {
  if (trip === undefined || trip.received.refused.overflowed === 0) return false;
  return trip.reach.connections.some(({ address, count }) => {
    const isSomeSilent = count.opened + count.refused < count.tried;
    return address === shared?.to.address && isSomeSilent;
  });
}

/** Whether a listening socket gets the connections to one of these addresses. */
export function acceptsAt({ address }: SocketAddress, addresses: readonly string[]): boolean {
  // An IPv6 socket shows an IPv4 address with a prefix.
  const bound = address.replace(/^::ffff:/, "");
  return isUnspecified(address) || bound === "0.0.0.0" || addresses.includes(bound);
}

function listening(end: End): string {
  return describeListeners(calleeOf(end));
}

/** Says how the sockets of a container miss the connections to its address. */
export function notListening(end: End, target: { readonly address: string; readonly port: number }) {
  return { ...explainMissingListener(calleeOf(end), target), node: end.node };
}

/** Any task of the service may get a connection to its virtual IP, so that is only to blame if all of them answer. */
export function balances(path: Path): Step {
  const name = "virtual IP";
  const { from, shared, trip, otherTasks = "answer" } = path;
  const service = shared?.to.service;
  const virtualIp = service?.virtualIp;
  if (trip === undefined || shared === undefined || !service || !virtualIp) return untested(name);

  const failed = failedAtVirtualIp(path);
  if (failed === undefined) {
    const isOpen = trip.reach.connections.some(({ address, outcome }) => address === virtualIp && outcome === "open");
    return isOpen ? ok(name, virtualIp) : untested(name);
  }
  if (otherTasks === "fail") return untested(name);

  const { tried, opened } = failed.count;
  const common = { node: from.node, network: shared.to.networkName };
  const counted = `port ${failed.port}: ${opened} of ${tried} connections have opened`;

  if (opened === 0 && otherTasks === "answer") {
    return bad(name, "WEFT201", {
      ...common,
      what: `the virtual IP ${virtualIp} of service ${service.name} is unreachable from ${named(from)}, though its tasks answer`,
      evidence: [counted],
      remedy: advise`look for firewall rules inside ${nameOf(from)}. If it has none, restart weftd on ${from.node}, which keeps containers running, and report it with ${run`weft bugreport`}`,
    });
  }

  const others = otherTasks === "answer" ? "each task answers at its own address" : "not all tasks could be tested";
  return warning(
    bad(name, "WEFT299", {
      ...common,
      what: `connections from ${named(from)} to the virtual IP of service ${service.name} fail, and the doctor does not know why`,
      evidence: [counted, others],
      remedy: advise`on a manager, ${run`weft doctor ${service.name}`} tests all of its tasks`,
    }),
  );
}

/** A port that always opens at the task's own address, but not at the virtual IP. */
export function failedAtVirtualIp({ shared, trip }: Path): Connection | undefined {
  const connections = trip?.reach.connections.filter((one) => !isCrowded(trip.reach, one)) ?? [];
  const failures = ({ count }: Connection) => count.tried - count.opened;
  const opensAtTask = (port: number) =>
    connections.some((one) => one.address === shared?.to.address && one.port === port && failures(one) === 0);

  return connections.find((one) => {
    return one.address === shared?.to.service?.virtualIp && failures(one) >= failuresThatCount && opensAtTask(one.port);
  });
}

function isCrowded({ crowded }: Reach, to: Pick<Reach["connections"][number], "address" | "port">): boolean {
  return crowded.some(({ address, port }) => address === to.address && port === to.port);
}
