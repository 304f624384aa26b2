import { bugReportOperations } from "./bug-report.ts";
import { connectionOperations } from "./connections.ts";
import { dataOperations } from "./data.ts";
import { deployCheckOperations } from "./deploy-check.ts";
import { encryptionOperations } from "./encryption.ts";
import { featureOperations } from "./features.ts";
import { firewallOperations } from "./firewall.ts";
import { rebalanceOperations } from "./rebalance.ts";
import { registryOperations } from "./registries.ts";
import { taskOperations } from "./tasks.ts";
import { underlayOperations } from "./underlay.ts";
import { volumeOperations } from "./volumes.ts";

/** All routes below `/weft`, by method and path. */
export const operations = {
  ...bugReportOperations,
  ...connectionOperations,
  ...dataOperations,
  ...deployCheckOperations,
  ...encryptionOperations,
  ...firewallOperations,
  ...rebalanceOperations,
  ...registryOperations,
  ...taskOperations,
  ...underlayOperations,
  ...volumeOperations,
  ...featureOperations,
};
