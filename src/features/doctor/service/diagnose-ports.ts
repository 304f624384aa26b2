// Judges the connections to a service's published ports. Pure.
import type { CauseCode } from "../causes.ts";
import { cause } from "../host/check.ts";
import type { Check, Finding, ServiceReport } from "../model.ts";
import { advise, joinRemedies, onNode, run } from "../remedy.ts";
import type { PortResult, Visit } from "./ports.ts";

/** The findings of a host's own doctor that keep visitors from its published ports. */
export const closingPorts: ReadonlySet<string> = new Set<CauseCode>([
  "WEFT301",
  "WEFT302",
  "WEFT304",
  "WEFT306",
  "WEFT308",
  "WEFT338",
]);

/** A single connection may fail because a task has just ended. */
const failuresThatCount = 2;
const maxNamed = 4;

const fails = (visit: Visit | undefined) => visit !== undefined && visit.tried - visit.opened >= failuresThatCount;

export function isFailing({ fromOther, fromItself }: PortResult): boolean {
  return fails(fromOther ?? fromItself);
}

export function describeVisits({ host, port, fromItself, fromOther }: PortResult): readonly string[] {
  return [fromOther, fromItself]
    .filter((visit) => visit !== undefined)
    .map(
      ({ caller, opened, tried }) => `from ${caller} to ${host.name}:${port}, ${opened} of ${tried} connections opened`,
    );
}

/** @param isExplained whether another finding says why a port fails at this host. */
export function diagnosePorts(
  results: readonly PortResult[],
  isExplained: (result: PortResult) => boolean,
): Pick<ServiceReport, "findings" | "checks" | "untried"> {
  const findings: Finding[] = [];
  const checks: Check[] = [];

  for (const [port, ofPort] of Map.groupBy(results, (result) => result.port)) {
    const name = `published port ${port}`;
    const { tested = [], untested = [] } = Object.groupBy(ofPort, ({ fromItself, fromOther }) =>
      (fromOther ?? fromItself) === undefined ? "untested" : "tested",
    );
    const failing = tested.filter(isFailing);

    if (untested.length > 0) {
      checks.push({ name, outcome: "untested", detail: `no node could connect to ${namesOf(untested)}` });
    }

    if (failing.length > 0) {
      checks.push({ name, outcome: "problem", detail: `fails at ${namesOf(failing)}` });
      findings.push(...unknownCauses(failing.filter((result) => !isExplained(result))));
    } else if (tested.length > 0) {
      const callers = tested.some(({ fromOther }) => fromOther === undefined) ? ", tested by the hosts themselves" : "";
      checks.push({ name, outcome: "ok", detail: `answers at ${namesOf(tested)}${callers}` });
    }
  }

  const unvisited = checks.find(({ outcome }) => outcome === "untested");
  return { findings, checks, untried: unvisited === undefined ? null : `${unvisited.name}: ${unvisited.detail}` };
}

function isClosedToOthers({ fromItself, fromOther }: PortResult): boolean {
  return fromOther?.opened === 0 && !fails(fromItself);
}

function namesOf(results: readonly PortResult[]): string {
  return results.length > maxNamed ? `${results.length} hosts` : results.map(({ host }) => host.name).join(", ");
}

function unknownCauses(failing: readonly PortResult[]): readonly Finding[] {
  return [...Map.groupBy(failing, isClosedToOthers)].flatMap(([isClosed, results]) => {
    const [first] = results;
    if (first === undefined) return [];
    const { host, port } = first;

    const firewall = onNode(host.name, run`weft firewall`);
    const found = cause("WEFT299", isClosed ? "warning" : "error", {
      what: `connections to port ${port} of ${namesOf(results)} fail, and the doctor does not know why`,
      evidence: results.slice(0, maxNamed).flatMap(describeVisits),
      remedy: isClosed
        ? joinRemedies([
            `unless it is closed to other nodes on purpose, look for a firewall on ${host.name} or in front of it`,
            advise`there, ${firewall} lists the chains that a visitor passes`,
          ])
        : advise`${run`weft doctor`} checks all hosts and the links between them`,
    });
    return [{ ...found, node: host.name }];
  });
}
