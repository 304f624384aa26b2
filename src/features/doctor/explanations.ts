// Why a container takes no call. The checks of a path get the pair and the port from the user, and the check of failing
// calls from the counters. Both explain them here.
import type { Target } from "../../core/network/mod.ts";
import { hasCode } from "../../lib/base/errors.ts";
import { isLoopback } from "../../lib/base/ip.ts";
import type { SocketAddress } from "../../lib/base/socket-table.ts";
import { listenEverywhere } from "../../lib/problems/mod.ts";
import type { CheckReport, PolicyControl } from "../policy/mod.ts";
import { advise, commandLine, joinRemedies, run } from "./remedy.ts";

export interface Callee {
  /** Such as `api.2`. */
  readonly name: string;
  /** The name as a finding's first line has it, which may add the node. */
  readonly shown: string;
  readonly node: string;
  readonly container: { readonly name: string; readonly listeners: readonly SocketAddress[] };
}

export function explainPause({ shown, node, container }: Callee) {
  return {
    what: `${shown} is paused`,
    evidence: [],
    remedy: advise`on ${node}: ${run`docker unpause ${container.name}`}`,
  };
}

export function describeListeners({ name, container }: Callee): string {
  const sockets = container.listeners.map(({ address, port }) => `${address}:${port}`);
  return `listening in ${name}: ${sockets.join(", ") || "nothing"}`;
}

export function explainMissingListener(
  callee: Callee,
  { address, port }: { readonly address: string; readonly port: number },
) {
  const { shown, container } = callee;
  const evidence = [describeListeners(callee)];
  const sockets = container.listeners.filter((one) => one.port === port);

  const elsewhere = sockets.find((one) => !isLoopback(one.address));
  if (elsewhere !== undefined) {
    const what = `${shown} listens on port ${port} only at ${elsewhere.address}, not at ${address}`;
    return { what, evidence, remedy: listenEverywhere };
  }

  if (sockets.length > 0) {
    const what = `${shown} listens on port ${port} only for itself (127.0.0.1)`;
    return { what, evidence, remedy: "set the application's listen address to 0.0.0.0" };
  }

  const remedy = "check the application's settings and docker logs; test another port with --port";
  return { what: `nothing listens on port ${port} in ${shown}`, evidence, remedy };
}

/** Undefined unless policy refuses all `terms`, because a rule may allow a server by its name or by its address. */
export async function findRefusal(
  policy: Pick<PolicyControl, "check">,
  { from, terms, target }: { readonly from: string; readonly terms: readonly string[]; readonly target: Target },
): Promise<CheckReport | undefined> {
  try {
    const reports = await Promise.all(terms.map((to) => policy.check({ from, to, target })));
    return reports.every(({ verdict }) => verdict === "refused") ? reports[0] : undefined;
  } catch (error) {
    if (hasCode(error, "not-found")) return undefined;
    throw error;
  }
}

export function explainRefusal(report: CheckReport) {
  const steps = report.steps.filter(({ verdict }) => verdict === "refused");
  return {
    evidence: steps.map(({ reason }) => reason),
    remedy: joinRemedies(steps.flatMap(({ remedy }) => (remedy ? commandLine(remedy.command) : []))),
  };
}
