import { isFeatureDisabled } from "../../core/kernel/mod.ts";
import { backupsSwarmHooks } from "../../features/backups/swarm/mod.ts";
import { edgeSwarmHooks } from "../../features/edge/mod.ts";
import { httpRoutingSwarmHooks, type ReceivedRoutes } from "../../features/http-routing/mod.ts";
import { policySwarmHooks } from "../../features/policy/mod.ts";
import { releasesSwarmHooks } from "../../features/releases/mod.ts";
import type { Features } from "../../swarm/shared/mod.ts";

/** The features that plug into this daemon's swarm. */
export function swarmFeatures(routes: ReceivedRoutes): Features {
  if (isFeatureDisabled("swarm-features")) return [];

  // Policy comes before HTTP routing, which judges the routes of the spec that policy has chosen for a rollback.
  return [backupsSwarmHooks, edgeSwarmHooks, policySwarmHooks, httpRoutingSwarmHooks(routes), releasesSwarmHooks];
}
