import { ReceivedRoutes } from "../../features/http-routing/received-routes.ts";
import { silentLog } from "../../lib/base/log.ts";
import type { Features } from "../../swarm/shared/mod.ts";
import { allFeatures } from "./features.ts";

/** The hooks of all features, for a swarm without a daemon. */
export function swarmFeatures(): Features {
  const prepared = { receivedRoutes: new ReceivedRoutes(silentLog) };
  return allFeatures.flatMap((feature) => feature.swarmHooks?.(prepared) ?? []);
}
