/**
 * One of a swarm's managers: answers nodes on port 2377 in swarmkit's gRPC, keeps the records, alone or with others,
 * and decides which networks, addresses and tasks there are, and what runs where.
 */

export { Administration } from "./administration.ts";
export { Certificates } from "./control/certificates.ts";
export type { Manager } from "./control/manager.ts";
export { createSwarm, type FirstTunnels } from "./control/new-swarm.ts";
export { checkServicePolicy } from "./control/service-policy.ts";
export { updateService } from "./control/service-writes.ts";
export { wantedIssuerOf } from "./control/signer.ts";
export { checkFirstClusterSpec } from "./control/validation/cluster-spec.ts";
export { referencesOfService, servicesByReference } from "./control/validation/references.ts";
export { invalid, refusingAsInvalid } from "./control/validation/refusals.ts";
export { checkServiceSpec } from "./control/validation/service-spec.ts";
export { leaderHandlers } from "./leader-handlers.ts";
export { LocalManager } from "./local-manager.ts";
export { type ManagerStore, openManagerStore, openRecords } from "./manager-store.ts";
export { hasChangedAccessOrData } from "./orchestrator/access-changes.ts";
export { previousTasks, type ReleasesView, runningTasks, switched } from "./orchestrator/blue-green.ts";
export { blueGreenNotes, blueGreenWarnings } from "./orchestrator/blue-green-label.ts";
export { differsFromService } from "./orchestrator/dirty.ts";
export { isPaused, scheduleWarnings } from "./orchestrator/schedule-labels.ts";
export { replicasOf, stateSinceMs } from "./orchestrator/slots.ts";
export { pausedUpdateWarnings } from "./orchestrator/update-failure.ts";
export { isOwn } from "./orchestrator/update-progress.ts";
export { requestAdmission } from "./quorum/admission.ts";
export { queryEpoch } from "./quorum/epochs.ts";
export { noLeader } from "./quorum/leader-client.ts";
export { Quorum } from "./quorum/quorum.ts";
export type { RunningManager, RunningManagerStart } from "./running-manager.ts";
export { constraintsOf, meetsConstraints } from "./scheduler/constraints.ts";
