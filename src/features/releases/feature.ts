import type { Feature } from "../../swarm/feature/mod.ts";
import { logsRoutes } from "./api/logs-routes.ts";
import { deployRoutes } from "./api/routes.ts";
import { deployLockKind } from "./deploy-locks.ts";
import { forecastRelease } from "./release-forecast.ts";
import { releaseImageKind } from "./release-images.ts";
import { releaseKind } from "./release-kind.ts";
import { releasesSwarmHooks } from "./swarm-hooks.ts";

export const releasesFeature: Feature = {
  swarmHooks: () => releasesSwarmHooks,
  routes: [...deployRoutes, ...logsRoutes],
  recordKinds: [releaseKind, deployLockKind],
  forecastUpdate: forecastRelease,
  keptImages({ swarm }) {
    const { state, controlAvailable } = swarm.info();
    // A manager that is locked or still starts has no control either, and may have the only copy.
    const isWorker = state === "active" && !controlAvailable;
    const released = isWorker ? [] : swarm.resources.list(releaseImageKind);
    return released.flatMap(({ name, value }) => (value.expiry === undefined ? name : []));
  },
};
