// The features' parts of the contract, for clients and the manual. weftd does not load this file.

import { backupOperations } from "../../../features/backups/host/api/contract.ts";
import { swarmBackupOperations } from "../../../features/backups/swarm/api/contract.ts";
import { captureOperations } from "../../../features/capture/api/contract.ts";
import { doctorOperations } from "../../../features/doctor/api/contract.ts";
import { linkOperations } from "../../../features/doctor/api/links-contract.ts";
import { addressOperations } from "../../../features/edge/api/addresses-contract.ts";
import { forwardOperations } from "../../../features/edge/api/forward-contract.ts";
import { peerOperations } from "../../../features/edge/api/peers-contract.ts";
import { httpOperations } from "../../../features/http-routing/api/contract.ts";
import { lookupOperations } from "../../../features/lookups/api/contract.ts";
import { networkOperations } from "../../../features/networks/api/contract.ts";
import { notificationOperations } from "../../../features/notify/api/contract.ts";
import { policyOperations } from "../../../features/policy/api/contract.ts";
import { flowsOperations } from "../../../features/policy/flow-log/api/contract.ts";
import { deployOperations } from "../../../features/releases/api/contract.ts";
import { throughputOperations } from "../../../features/throughput/api/contract.ts";
import { trafficOperations } from "../../../features/traffic/api/contract.ts";

export type * from "../../../features/backups/host/api/contract.ts";
export type * from "../../../features/backups/swarm/api/contract.ts";
export { backupStatus } from "../../../features/backups/swarm/api/contract.ts";
export type * from "../../../features/capture/api/contract.ts";
export type * from "../../../features/doctor/api/contract.ts";
export type * from "../../../features/doctor/api/links-contract.ts";
export { doctorReport } from "../../../features/doctor/reports/mod.ts";
export type * from "../../../features/edge/api/addresses-contract.ts";
export type * from "../../../features/edge/api/forward-contract.ts";
export type * from "../../../features/edge/api/peers-contract.ts";
export type * from "../../../features/http-routing/api/contract.ts";
export type * from "../../../features/lookups/api/contract.ts";
export type * from "../../../features/networks/api/contract.ts";
export type * from "../../../features/notify/api/contract.ts";
export type * from "../../../features/policy/api/contract.ts";
export type * from "../../../features/policy/flow-log/api/contract.ts";
export type * from "../../../features/throughput/api/contract.ts";
export type * from "../../../features/traffic/api/contract.ts";

export const featureOperations = {
  ...addressOperations,
  ...backupOperations,
  ...captureOperations,
  ...deployOperations,
  ...doctorOperations,
  ...flowsOperations,
  ...forwardOperations,
  ...httpOperations,
  ...linkOperations,
  ...lookupOperations,
  ...networkOperations,
  ...notificationOperations,
  ...peerOperations,
  ...policyOperations,
  ...swarmBackupOperations,
  ...throughputOperations,
  ...trafficOperations,
};
