import { hostBackupsFeature } from "../../features/backups/host/feature.ts";
import { swarmBackupsFeature } from "../../features/backups/swarm/feature.ts";
import { captureFeature } from "../../features/capture/feature.ts";
import { doctorFeature } from "../../features/doctor/feature.ts";
import { edgeFeature } from "../../features/edge/feature.ts";
import { httpRoutingFeature } from "../../features/http-routing/api/feature.ts";
import { lookupsFeature } from "../../features/lookups/feature.ts";
import { metricsFeature } from "../../features/metrics/feature.ts";
import { networksFeature } from "../../features/networks/feature.ts";
import { notifyFeature } from "../../features/notify/feature.ts";
import { policyFeature } from "../../features/policy/feature.ts";
import { flowLogFeature } from "../../features/policy/flow-log/feature.ts";
import { releasesFeature } from "../../features/releases/feature.ts";
import { throughputFeature } from "../../features/throughput/feature.ts";
import { trafficFeature } from "../../features/traffic/feature.ts";
import type { AnyFeature, Feature } from "../../swarm/feature/mod.ts";

/**
 * All features, in the order in which they start and their hooks are called. Each stands after those whose fields it
 * needs. Policy comes before HTTP routing, which judges the routes of the spec that policy has chosen for a rollback.
 */
const list: readonly AnyFeature[] = [
  metricsFeature,
  hostBackupsFeature,
  swarmBackupsFeature,
  edgeFeature,
  flowLogFeature,
  policyFeature,
  httpRoutingFeature,
  releasesFeature,
  trafficFeature,
  lookupsFeature,
  networksFeature,
  doctorFeature,
  notifyFeature,
  throughputFeature,
  captureFeature,
];

/** The daemon passes the fields of features on without knowing them. */
export const allFeatures = list as readonly Feature[];
