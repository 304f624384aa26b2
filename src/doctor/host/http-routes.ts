import type { Clock } from "../../base/clock.ts";
import type { RouteReport } from "../../http-routing/mod.ts";
import {
  isProxyService,
  type PendingChange,
  pendingChanges,
  readRouteStatus,
  readRoutingObjects,
  type Swarm,
} from "../../swarm/mod.ts";
import { type Cause, cause, type HostCheck } from "./check.ts";
import type { ReadOptions } from "./read.ts";
import type { HostReadings } from "./readings.ts";

/** Names the HTTP routes that fail, and those that an upgrade has left as they were, although they should change. */
export const httpRoutesCheck: HostCheck = {
  name: "HTTP routes",
  seen: ({ pendingRoutes, httpRoutes = [] }) =>
    pendingRoutes === undefined ? { untested: "only checked on request" } : `${httpRoutes.length} routes managed here`,
  find: ([, { pendingRoutes = [], httpRoutes = [] }]) => [
    ...pendingRoutes.map(problemOf),
    ...httpRoutes.flatMap((route) => [faultOf(route) ?? [], certificateFaultOf(route) ?? []].flat()),
  ],
};

interface RouteSources extends Pick<ReadOptions, "networks"> {
  readonly swarm: Pick<Swarm, "info" | "control" | "nodes" | "nodeClient">;
  readonly clock: Clock;
}

export async function readHttpRoutes(
  { swarm, networks, clock }: RouteSources,
  signal: AbortSignal,
): Promise<Pick<HostReadings, "pendingRoutes" | "httpRoutes">> {
  const { controlAvailable, isLeaderless } = swarm.info();
  if (!controlAvailable) return { pendingRoutes: [] };
  const objects = await readRoutingObjects(swarm.control(), networks);
  const isChecked = !isLeaderless && objects.services.some(isProxyService);
  return {
    pendingRoutes: pendingChanges(objects),
    httpRoutes: isChecked ? await readRouteStatus({ swarm, objects, clock }, signal) : [],
  };
}

function faultOf({ route, service, fault, faultCode }: RouteReport): Cause | undefined {
  // The check of services reports missing tasks, and the user has chosen what is excluded.
  if (["", "no-task", "excluded"].includes(faultCode)) return undefined;
  const found = { what: `HTTP route ${route} of ${service} is not served`, evidence: [fault] };
  if (faultCode === "shadowed") {
    const remedy = "find the other route with weft http status, and remove one or change their priorities";
    return cause("WEFT633", "warning", { ...found, remedy });
  }
  return faultCode === "invalid-labels" || faultCode === "unknown-entry-point"
    ? cause("WEFT633", "warning", { ...found, remedy: `correct the labels of ${service}` })
    : cause("WEFT632", "error", { ...found, remedy: "correct the cause, and check the route with: weft http status" });
}

function certificateFaultOf({ route, certificate, hasCertificateFault }: RouteReport): Cause | undefined {
  if (!hasCertificateFault) return undefined;
  return cause("WEFT634", "warning", {
    what: `the certificate for ${route} has expired or cannot be ordered`,
    evidence: [`certificate: ${certificate}`],
    remedy: "replace your own certificate, or check the name's DNS record and port 80",
  });
}

function problemOf({ command, notes, routes }: PendingChange): Cause {
  const lines = routes.map(
    ({ route, service, effect, reason }) => `${route} (${service}) ${effect}${reason === "" ? "" : `: ${reason}`}`,
  );
  const rest = { evidence: [...lines, ...notes], remedy: `when all nodes are upgraded, run: ${command}` };
  if (routes.length > 0 && routes.every(({ effect }) => effect === "opens")) {
    return cause("WEFT631", "warning", {
      what: `${routes.length} HTTP routes are closed that could be served`,
      ...rest,
    });
  }
  return cause("WEFT630", "warning", { what: "HTTP routes are served without Traefik's settings", ...rest });
}
