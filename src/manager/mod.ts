/**
 * One of a swarm's managers: answers nodes on port 2377 in swarmkit's gRPC, keeps the records, alone or with others,
 * and decides which networks, addresses and tasks there are, and what runs where.
 */
export { Administration } from "./administration.ts";
export { Certificates } from "./control/certificates.ts";
export type { Manager } from "./control/manager.ts";
export { createSwarm } from "./control/new-swarm.ts";
export { wantedIssuerOf } from "./control/signer.ts";
export { checkFirstClusterSpec } from "./control/validation/cluster-spec.ts";
export { referencesOfService } from "./control/validation/references.ts";
export { checkServiceSpec } from "./control/validation/service-spec.ts";
export { leaderHandlers } from "./leader-handlers.ts";
export { LocalManager } from "./local-manager.ts";
export { type ManagerStore, openManagerStore, openRecords } from "./manager-store.ts";
export { blueGreenNotes, blueGreenWarnings } from "./orchestrator/blue-green-label.ts";
export { isDirty } from "./orchestrator/dirty.ts";
export { isPaused, scheduleWarnings } from "./orchestrator/schedule-labels.ts";
export { requestAdmission } from "./quorum/admission.ts";
export { queryEpoch } from "./quorum/epochs.ts";
export { noLeader } from "./quorum/leader-client.ts";
export { Quorum } from "./quorum/quorum.ts";
export type { RunningManager, RunningManagerStart } from "./running-manager.ts";
export { constraintsOf, meetsConstraints } from "./scheduler/constraints.ts";
