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
import { weftAddressRoutes } from "../../../features/edge/api/addresses-routes.ts";
import { weftBackupRoutes } from "../../../features/backups/host/api/routes.ts";
import { weftBugReportRoutes } from "./weft-bug-report.ts";
import { weftCaptureRoutes } from "../../../features/capture/api/routes.ts";
import { weftConnectionRoutes } from "./weft-connections.ts";
import { weftDataRoutes } from "./weft-data.ts";
import { weftDeployRoutes } from "../../../features/releases/api/routes.ts";
import { weftDoctorRoutes } from "../../../features/doctor/api/routes.ts";
import { weftDrainRoutes } from "./weft-drain.ts";
import { weftEncryptionRoutes } from "./weft-encryption.ts";
import { weftFirewallRoutes } from "./weft-firewall.ts";
import { weftFlowsRoutes } from "../../../features/policy/flow-log/api/routes.ts";
import { weftForwardRoutes } from "../../../features/edge/api/forward-routes.ts";
import { weftHttpRoutes } from "../../../features/http-routing/api/routes.ts";
import { weftLogsRoutes } from "../../../features/releases/api/logs-routes.ts";
import { weftLookupsRoutes } from "../../../features/lookups/api/routes.ts";
import { weftNetworksRoutes } from "../../../features/networks/api/routes.ts";
import { weftNotificationRoutes } from "../../../features/notify/api/routes.ts";
import { weftPeerRoutes } from "../../../features/edge/api/peers-routes.ts";
import { weftPolicyRoutes } from "../../../features/policy/api/routes.ts";
import { weftReadmitRoutes } from "./weft-readmit.ts";
import { weftRebalanceRoutes } from "./weft-rebalance.ts";
import { weftRegistryRoutes } from "./weft-registries.ts";
import { weftSwarmBackupRoutes } from "../../../features/backups/swarm/api/routes.ts";
import { weftTaskRoutes } from "./weft-tasks.ts";
import { weftThroughputRoutes } from "../../../features/throughput/api/routes.ts";
import { weftTrafficRoutes } from "../../../features/traffic/api/routes.ts";
import { weftUnderlayRoutes } from "./weft-underlay.ts";
import { weftVolumeRoutes } from "./weft-volumes.ts";

/** All endpoints. A new one needs a file beside this one and a line here. If paths overlap, the first line wins. */
export const allRoutes: readonly Route[] = [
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
  ...weftBackupRoutes,
  ...weftSwarmBackupRoutes,
  ...weftDoctorRoutes,
  ...weftBugReportRoutes,
  ...weftEncryptionRoutes,
  ...weftFirewallRoutes,
  ...weftForwardRoutes,
  ...weftPeerRoutes,
  ...weftAddressRoutes,
  ...weftHttpRoutes,
  ...weftRebalanceRoutes,
  ...weftTaskRoutes,
  ...weftCaptureRoutes,
  ...weftVolumeRoutes,
  ...weftDrainRoutes,
  ...weftReadmitRoutes,
  ...weftConnectionRoutes,
  ...weftDataRoutes,
  ...weftDeployRoutes,
  ...weftLogsRoutes,
  ...weftRegistryRoutes,
  ...weftNotificationRoutes,
  ...weftUnderlayRoutes,
  ...weftThroughputRoutes,
  ...weftTrafficRoutes,
  ...weftFlowsRoutes,
  ...weftLookupsRoutes,
  ...weftNetworksRoutes,
  ...weftPolicyRoutes,
  ...unsupportedRoutes,
].map((route) => withRemoteTasks(withDiskReserve(route)));
