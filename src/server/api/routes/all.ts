import type { Feature } from "../../../swarm/feature/mod.ts";
import type { Route } from "../modules.ts";
import { buildRoutes } from "./build.ts";
import { buildkitRoutes } from "./buildkit.ts";
import { commitRoutes } from "./commit.ts";
import { containerArchiveRoutes } from "./containers-archive.ts";
import { containerAttachRoutes } from "./containers-attach.ts";
import { containerCreateRoutes } from "./containers-create.ts";
import { containerInspectRoutes } from "./containers-inspect.ts";
import { containerLifecycleRoutes } from "./containers-lifecycle.ts";
import { containerListRoutes } from "./containers-list.ts";
import { containerLogsRoutes } from "./containers-logs.ts";
import { containerStatsRoutes } from "./containers-stats.ts";
import { containerTopRoutes } from "./containers-top.ts";
import { containerUpdateRoutes } from "./containers-update.ts";
import { containerWaitRoutes } from "./containers-wait.ts";
import { eventRoutes } from "./events.ts";
import { execRoutes } from "./exec.ts";
import { imageRoutes } from "./images.ts";
import { imageCreateRoutes } from "./images-create.ts";
import { imageTransferRoutes } from "./images-transfer.ts";
import { networkRoutes } from "./networks.ts";
import { nodeRoutes } from "./nodes.ts";
import { registryRoutes } from "./registry.ts";
import { withRemoteTasks } from "./remote-tasks/forward.ts";
import { withDiskReserve } from "./removals.ts";
import { secretRoutes } from "./secrets.ts";
import { serviceLogsRoutes } from "./service-logs.ts";
import { serviceRoutes } from "./services.ts";
import { swarmRoutes } from "./swarm.ts";
import { systemRoutes } from "./system.ts";
import { diskUsageRoutes } from "./system-df.ts";
import { taskRoutes } from "./tasks.ts";
import { unsupportedRoutes } from "./unsupported.ts";
import { volumeRoutes } from "./volumes.ts";
import { weftBugReportRoutes } from "./weft-bug-report.ts";
import { weftConnectionRoutes } from "./weft-connections.ts";
import { weftDataRoutes } from "./weft-data.ts";
import { weftDeployCheckRoutes } from "./weft-deploy-check.ts";
import { weftDrainRoutes } from "./weft-drain.ts";
import { weftEncryptionRoutes } from "./weft-encryption.ts";
import { weftFirewallRoutes } from "./weft-firewall.ts";
import { weftReadmitRoutes } from "./weft-readmit.ts";
import { weftRebalanceRoutes } from "./weft-rebalance.ts";
import { weftRegistryRoutes } from "./weft-registries.ts";
import { weftTaskRoutes } from "./weft-tasks.ts";
import { weftUnderlayRoutes } from "./weft-underlay.ts";
import { weftVolumeRoutes } from "./weft-volumes.ts";

/** A new endpoint needs a file beside this one and a line here. If paths overlap, the first line wins. */
const ownRoutes: readonly Route[] = [
  ...systemRoutes,
  ...diskUsageRoutes,
  ...eventRoutes,
  ...containerListRoutes,
  ...containerCreateRoutes,
  ...containerInspectRoutes,
  ...containerLifecycleRoutes,
  ...containerWaitRoutes,
  ...containerAttachRoutes,
  ...containerLogsRoutes,
  ...containerTopRoutes,
  ...containerStatsRoutes,
  ...containerUpdateRoutes,
  ...containerArchiveRoutes,
  ...execRoutes,
  ...buildRoutes,
  ...buildkitRoutes,
  ...commitRoutes,
  ...registryRoutes,
  ...imageCreateRoutes,
  ...imageTransferRoutes,
  ...imageRoutes,
  ...networkRoutes,
  ...volumeRoutes,
  ...swarmRoutes,
  ...nodeRoutes,
  ...serviceRoutes,
  ...serviceLogsRoutes,
  ...taskRoutes,
  ...secretRoutes,
  ...weftBugReportRoutes,
  ...weftEncryptionRoutes,
  ...weftFirewallRoutes,
  ...weftRebalanceRoutes,
  ...weftTaskRoutes,
  ...weftVolumeRoutes,
  ...weftDrainRoutes,
  ...weftReadmitRoutes,
  ...weftConnectionRoutes,
  ...weftDataRoutes,
  ...weftDeployCheckRoutes,
  ...weftRegistryRoutes,
  ...weftUnderlayRoutes,
  ...unsupportedRoutes,
];

export function allRoutes(features: readonly Feature[]): readonly Route[] {
  const routes = [...ownRoutes, ...features.flatMap((feature) => feature.routes ?? [])];
  return routes.map((route) => withRemoteTasks(withDiskReserve(route)));
}
