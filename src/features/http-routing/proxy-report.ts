// A proxy's account of the tasks that it reaches, and what follows from it for a route.

import * as z from "zod";
import { listenEverywhere } from "../../lib/problems/mod.ts";
import { serverStates } from "./haproxy/server-states.ts";
import type { Target } from "./middlewares.ts";
import { type Entry, type FaultCode, hasTasks, type RoutedService } from "./model.ts";

/** A target has the state of its best task. It is `unused` if other routes get all of its requests. */
export const targetStates = [...serverStates, "no-task", "unused"] as const;

export const reasonField = z.string().transform((text) => text.slice(0, 300));

export const proxyReportSchema = z.object({
  cluster: z.string(),
  targets: z.array(
    z.object({ serviceId: z.string(), port: z.number(), state: z.enum(targetStates).catch("unchecked") }),
  ),
  /** The services whose options HAProxy has refused. */
  refusals: z.array(z.object({ serviceId: z.string(), reason: reasonField })),
  certificateRefusals: z.array(z.object({ id: z.string(), reason: reasonField })).optional(),
  /** The routes whose tasks respond with errors, or not at all. */
  failures: z.array(z.object({ serviceId: z.string(), routes: z.array(z.string()), reason: reasonField })).optional(),
  requests: z.array(z.object({ routes: z.array(z.string()), good: z.number(), failed: z.number() })).optional(),
});
export type ProxyReport = z.infer<typeof proxyReportSchema>;
export type NodeProxyReport = ProxyReport & { readonly node: string };

export interface Observations {
  readonly reports: readonly NodeProxyReport[];
  /** The sets of proxies that have a running task. */
  readonly runningSets: ReadonlySet<string>;
  /** The sockets of a task that proxies cannot connect to, by the id of its service. */
  readonly listeners: ReadonlyMap<string, readonly { readonly address: string; readonly port: number }[]>;
  readonly nameOf: (serviceId: string) => string;
}

export interface RouteFault {
  readonly code: FaultCode;
  readonly reason: string;
}

export const shadowedFault: RouteFault = { code: "shadowed", reason: "another route gets all of its requests" };

interface ObservedRoute {
  readonly serviceId: string;
  readonly cluster: string;
  readonly entries: readonly Entry[];
}

/** Why visitors do not get a route whose labels are right; undefined if no proxy knows a reason. Pure. */
export function observedFault(route: ObservedRoute, seen: Observations): RouteFault | undefined {
  if (!seen.runningSets.has(route.cluster)) return { code: "no-proxy", reason: "no proxy runs" };
  const reports = seen.reports.filter(({ cluster }) => cluster === route.cluster);
  const failing = reports.flatMap((report) => {
    const fault = faultAt(report, { route, seen });
    return fault === undefined ? [] : { node: report.node, fault };
  });
  const [first] = failing;
  if (first === undefined || failing.length === reports.length) return first?.fault;
  return { code: "some-proxies", reason: `on ${failing.map(({ node }) => node).join(", ")}: ${first.fault.reason}` };
}

/** One proxy's report is enough, because the others may get no visitors. Pure. */
export function responseFault(
  { serviceId, route }: { readonly serviceId: string; readonly route: string },
  { reports }: Observations,
): RouteFault | undefined {
  const failure = reports
    .flatMap(({ failures = [] }) => failures)
    .find((one) => one.serviceId === serviceId && one.routes.includes(route));
  return failure && { code: "failing", reason: failure.reason };
}

/** Adds up the last minute's requests to a route at one set of proxies. Undefined if it had none. Pure. */
export function recentRequests({ route, cluster }: Record<"route" | "cluster", string>, { reports }: Observations) {
  const counts = reports
    .flatMap((report) => (report.cluster === cluster && report.requests) || [])
    .filter(({ routes }) => routes.includes(route));
  const sum = (kind: "good" | "failed") => counts.reduce((total, one) => total + one[kind], 0);
  return counts.length === 0 ? undefined : { good: sum("good"), failed: sum("failed") };
}

/** Whether waiting for the service's tasks would change nothing at this proxy. Pure. */
export function isReached({ id, cluster = "", entries }: RoutedService, report: ProxyReport): boolean {
  if (cluster !== report.cluster) return true;
  const seen = { listeners: new Map(), nameOf: String };
  const fault = faultAt(report, { route: { serviceId: id, cluster, entries }, seen });
  return fault === undefined || fault.code === "shadowed" || fault.code === "refused";
}

type TaskFacts = Pick<Observations, "listeners" | "nameOf">;

function faultAt(
  report: ProxyReport,
  { route: { serviceId, entries }, seen }: { readonly route: ObservedRoute; readonly seen: TaskFacts },
): RouteFault | undefined {
  const refusal = report.refusals.find((one) => one.serviceId === serviceId);
  if (refusal !== undefined) return { code: "refused", reason: `HAProxy refuses its options: ${refusal.reason}` };
  for (const { port, middlewares = [] } of entries.filter(hasTasks)) {
    const own = targetFault({ serviceId, port }, { report, seen });
    if (own !== undefined) return own;
    for (const target of middlewares.flatMap((one) => (one.kind === "forward-auth" && one.callee.target) || [])) {
      const fault = targetFault(target, { report, seen });
      if (fault === undefined) continue;
      const code = fault.code === "not-ready" ? fault.code : "no-sign-in";
      return { code, reason: `its sign-in ${seen.nameOf(target.serviceId)} fails: ${fault.reason}` };
    }
  }
  return undefined;
}

function targetFault(
  { serviceId, port }: Omit<Target, "network">,
  { report, seen }: { readonly report: ProxyReport; readonly seen: TaskFacts },
): RouteFault | undefined {
  const state = report.targets.find((one) => one.serviceId === serviceId && one.port === port)?.state ?? "unchecked";
  switch (state) {
    case "ready":
      return undefined;
    case "unchecked":
      return { code: "not-ready", reason: "the proxy has not checked the tasks yet" };
    case "unhealthy":
      return { code: "not-ready", reason: "no task passes the route's health check" };
    case "no-task":
      return { code: "unreachable", reason: "the proxy finds no running task, or cannot join its network" };
    case "unused":
      return shadowedFault;
    case "unreachable":
      return connectionFault(port, seen.listeners.get(serviceId));
  }
}

function connectionFault(port: number, listeners: ReturnType<Observations["listeners"]["get"]>): RouteFault {
  const refused = `no task accepts connections on port ${port}`;
  if (listeners === undefined || listeners.length === 0) return { code: "not-ready", reason: refused };
  const sockets = listeners.map((one) =>
    ["0.0.0.0", "::"].includes(one.address) ? `port ${one.port}` : `port ${one.port} of ${one.address}`,
  );
  const reason = sockets.includes(`port ${port}`)
    ? `the proxy cannot connect to port ${port}, on which the task listens: the application hangs or is overloaded, or the network or its policy blocks the proxy`
    : `${refused}; the task listens on ${[...new Set(sockets)].slice(0, 10).join(", ")}`;
  const isElsewhere = !sockets.includes(`port ${port}`) && listeners.some((one) => one.port === port);
  return { code: "unreachable", reason: isElsewhere ? `${reason}; ${listenEverywhere}` : reason };
}
