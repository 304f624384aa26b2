import { type PendingChange, pendingChanges, readRoutingObjects } from "../../swarm/mod.ts";
import { type Cause, cause, type HostCheck } from "./check.ts";
import type { ReadOptions } from "./read.ts";

/** Names the HTTP routes that an upgrade has left as they were, although they should change. */
export const httpRoutesCheck: HostCheck = {
  name: "HTTP routes",
  seen: ({ pendingRoutes }) =>
    pendingRoutes === undefined
      ? { untested: "only checked on request" }
      : `${pendingRoutes.length} sets of proxies with pending changes`,
  find: ([, { pendingRoutes = [] }]) => pendingRoutes.map(problemOf),
};

export async function readPendingRoutes({
  swarm,
  networks,
}: Pick<ReadOptions, "swarm" | "networks">): Promise<readonly PendingChange[]> {
  if (!swarm.info().controlAvailable) return [];
  return pendingChanges(await readRoutingObjects(swarm.control(), networks));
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
