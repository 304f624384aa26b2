/**
 * `weft deploy`: turns a compose project into a stack, and rolls it out. It is a client of the Docker API, and runs on
 * laptops too. `compose/` reads the project, `stack/` translates it, `plan/` compares, and `rollout/` applies the result.
 */
export { buildImages, type ComposeOptions, listAllServices, readProject } from "./compose/command.ts";
export type { Finding } from "./compose/model.ts";
export { readCommit, readProfiles, readProjectNames } from "./compose/project-facts.ts";
export { composeFilesOf } from "./compose/project-files.ts";
export { readVariableUses } from "./compose/variable-uses.ts";
export { checkFoldersArrived, checkReleasedFolders, sendFolders, translateForSwarm } from "./folders/folders.ts";
export { guessPort, guessService, type Objection, objectionToPort, objectionToService } from "./init/guess.ts";
export { surveyInactiveServices } from "./init/inactive-services.ts";
export { isForDatabase } from "./init/other-protocols.ts";
export { readDraft } from "./init/read-draft.ts";
export {
  type Bypass,
  certainPortOf,
  certainServiceOf,
  findBypasses,
  findOtherWebServers,
  hasTlsPort,
  hasWeftRoute,
} from "./init/route.ts";
export { type PublicPort, type SurveyedService, surveyServices } from "./init/survey.ts";
export { listAddresses } from "./observe/addresses.ts";
export type { DockerApi } from "./observe/docker-api.ts";
export { observeSwarm, type SwarmState } from "./observe/observe.ts";
export { lastLogLines } from "./observe/task-log.ts";
export { checkOneOff, selectForOneOff } from "./one-off/one-off.ts";
export { awaitOneOff, awaitServices, createOneOff, hasEnded, holdOneOff } from "./one-off/run-one-off.ts";
export { type ChangedValue, withChangedValues } from "./plan/changed-values.ts";
export { checkHandovers } from "./plan/handovers.ts";
export { checkAtManager } from "./plan/manager-check.ts";
export { findNewPorts, type NewPort } from "./plan/new-ports.ts";
export { type Change, checkStack } from "./plan/plan.ts";
export { type PreparedDeployment, prepareDeployment } from "./plan/prepare.ts";
export { servicesToBuild } from "./plan/resolve-images.ts";
export { checkRouteOpenings, formatRouteOpening } from "./plan/route-openings.ts";
export { findServices, selectServices } from "./plan/selection.ts";
export { checkLabelNames } from "./plan/stored-labels.ts";
export { unconfirmedLosses, unconfirmedUnmounts, unmountsToAsk } from "./plan/unconfirmed.ts";
export type { Unmount } from "./plan/unmounts.ts";
export { checkUnreadableImages } from "./plan/unreadable-images.ts";
export { lockStack } from "./releases/lock.ts";
export { findLostVariables, withSetVariables } from "./releases/lost-variables.ts";
export { listReleases } from "./releases/record-release.ts";
export {
  chooseRelease,
  formerSpecsOf,
  type Origin,
  releaseContentOf,
  releasesIn,
  stackOfRelease,
  summarizeReleases,
  unfinishedRelease,
  withRollbackObjection,
} from "./releases/releases.ts";
export { adviseOnFailedJob, selectForRollback } from "./releases/rollback-jobs.ts";
export { noteRollbacks } from "./releases/rolled-back.ts";
export {
  checkNetworkUpdates,
  type NetworkUpdate,
  planNetworkUpdates,
  requestNetworkUpdate,
} from "./rollout/network-updates.ts";
export type { Remark } from "./rollout/report-line.ts";
export { rollOut, ServiceFailure } from "./rollout/roll-out.ts";
export { type Stack, swarmName } from "./stack/model.ts";
