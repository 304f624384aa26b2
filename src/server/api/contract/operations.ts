import { addressOperations } from "../../../features/edge/api/addresses-contract.ts";
import { backupOperations } from "../../../features/backups/host/api/contract.ts";
import { bugReportOperations } from "./bug-report.ts";
import { captureOperations } from "../../../features/capture/api/contract.ts";
import { connectionOperations } from "./connections.ts";
import { dataOperations } from "./data.ts";
import { deployOperations } from "../../../features/releases/api/contract.ts";
import { doctorOperations } from "../../../features/doctor/api/contract.ts";
import { encryptionOperations } from "./encryption.ts";
import { firewallOperations } from "./firewall.ts";
import { flowsOperations } from "../../../features/policy/flow-log/api/contract.ts";
import { forwardOperations } from "../../../features/edge/api/forward-contract.ts";
import { httpOperations } from "../../../features/http-routing/api/contract.ts";
import { linkOperations } from "../../../features/doctor/api/links-contract.ts";
import { lookupOperations } from "../../../features/lookups/api/contract.ts";
import { networkOperations } from "../../../features/networks/api/contract.ts";
import { notificationOperations } from "../../../features/notify/api/contract.ts";
import { peerOperations } from "../../../features/edge/api/peers-contract.ts";
import { policyOperations } from "../../../features/policy/api/contract.ts";
import { rebalanceOperations } from "./rebalance.ts";
import { registryOperations } from "./registries.ts";
import { swarmBackupOperations } from "../../../features/backups/swarm/api/contract.ts";
import { taskOperations } from "./tasks.ts";
import { throughputOperations } from "../../../features/throughput/api/contract.ts";
import { trafficOperations } from "../../../features/traffic/api/contract.ts";
import { underlayOperations } from "./underlay.ts";
import { volumeOperations } from "./volumes.ts";

/** All routes below `/weft`, by method and path. */
export const operations = {
  ...addressOperations,
  ...backupOperations,
  ...bugReportOperations,
  ...captureOperations,
  ...connectionOperations,
  ...dataOperations,
  ...deployOperations,
  ...doctorOperations,
  ...encryptionOperations,
  ...firewallOperations,
  ...flowsOperations,
  ...forwardOperations,
  ...httpOperations,
  ...linkOperations,
  ...lookupOperations,
  ...networkOperations,
  ...notificationOperations,
  ...peerOperations,
  ...policyOperations,
  ...rebalanceOperations,
  ...registryOperations,
  ...swarmBackupOperations,
  ...taskOperations,
  ...throughputOperations,
  ...trafficOperations,
  ...underlayOperations,
  ...volumeOperations,
};
