/*
 * The short form of a task's ports in gossip. Pure.
 *
 * Ports without a name are sorted, and written as runs of three numbers: a step of the published port, a step of the
 * target port, and how many ports follow by these steps. Both ports begin at 0. So 5000-5999:6000-6999 is
 * 5000, 6000, 1 and 1, 1, 999.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { ServicePort } from "../../../core/network/mod.ts";
import { formatCidr, parseCidr } from "../../../lib/base/ip.ts";
import type { WeftPortRuns, WeftPortRunsSchema } from "../../../lib/wire/gen/agent_pb.ts";
import { protocolOf, protocols } from "../../shared/state/ports.ts";

/** Shorter lists have the form that all engines read. */
const maxPlainPorts = 64;
const maxPort = 65_535;
/** A few bytes must not become any number of objects. */
const maxPorts = 3 * maxPort;

export function hasManyPorts(ports: readonly ServicePort[] | undefined): boolean {
  return ports !== undefined && ports.length > maxPlainPorts;
}

interface EncodedPorts {
  readonly runs: MessageInitShape<typeof WeftPortRunsSchema>[];
  /** The ports that are in no run. */
  readonly plain: readonly ServicePort[];
}

export function encodeRuns(ports: readonly ServicePort[]): EncodedPorts {
  if (!hasManyPorts(ports)) return { runs: [], plain: ports };

  const unnamed = ports.filter(({ name }) => name === "");
  const groups = Map.groupBy(unnamed, ({ protocol, hostRanges }) => `${protocol} ${hostRanges?.map(formatCidr)}`);
  const runs = [...groups.values()].map((alike) => {
    const { protocol = "tcp", hostRanges } = alike[0] ?? {};
    const limit = hostRanges && { isLimited: true, hostRanges: hostRanges.map(formatCidr) };
    return { protocol: protocols[protocol], ...limit, numbers: numbersOf(alike) };
  });
  return { runs, plain: ports.filter(({ name }) => name !== "") };
}

function numbersOf(ports: readonly ServicePort[]): number[] {
  const runs: { readonly publishedStep: number; readonly targetStep: number; count: number }[] = [];
  let last = { publishedPort: 0, targetPort: 0 };
  for (const port of ports.toSorted((a, b) => a.publishedPort - b.publishedPort || a.targetPort - b.targetPort)) {
    const publishedStep = port.publishedPort - last.publishedPort;
    const targetStep = port.targetPort - last.targetPort;
    const run = runs.at(-1);
    if (run?.publishedStep === publishedStep && run.targetStep === targetStep) run.count += 1;
    else runs.push({ publishedStep, targetStep, count: 1 });
    last = port;
  }
  return runs.flatMap(({ publishedStep, targetStep, count }) => [publishedStep, targetStep, count]);
}

/** The lists that are in use. The tasks of a service share theirs, with all that is derived from it. */
const lists = new Map<string, WeakRef<readonly ServicePort[]>>();

/** @throws {SyntaxError} for invalid runs or ranges. */
export function decodeRuns(plain: readonly ServicePort[], runs: readonly WeftPortRuns[]): readonly ServicePort[] {
  if (runs.length === 0) return plain;

  const key = JSON.stringify([plain, runs]);
  const known = lists.get(key)?.deref();
  if (known !== undefined) return known;

  const ports = [...plain];
  for (const alike of runs) appendPorts(ports, alike);
  for (const [other, list] of lists) if (list.deref() === undefined) lists.delete(other);
  lists.set(key, new WeakRef(ports));
  return ports;
}

function appendPorts(ports: ServicePort[], runs: WeftPortRuns): void {
  const { numbers } = runs;
  if (numbers.length % 3 !== 0) throw new SyntaxError("a run of ports is incomplete");

  const protocol = protocolOf(runs);
  const hostRanges = runs.isLimited ? runs.hostRanges.map(parseCidr) : undefined;
  let publishedPort = 0;
  let targetPort = 0;
  for (let at = 0; at < numbers.length; at += 3) {
    const [publishedStep = 0, targetStep = 0, count = 0] = numbers.slice(at, at + 3);
    if (ports.length + count > maxPorts) throw new SyntaxError(`a record has more than ${maxPorts} ports`);

    for (let i = 0; i < count; i++) {
      publishedPort += publishedStep;
      targetPort += targetStep;
      if (!isPort(publishedPort) || !isPort(targetPort)) throw new SyntaxError("a run of ports is out of range");
      const port = { name: "", protocol, targetPort, publishedPort };
      ports.push(hostRanges === undefined ? port : { ...port, hostRanges });
    }
  }
}

function isPort(number: number): boolean {
  return number >= 0 && number <= maxPort;
}
