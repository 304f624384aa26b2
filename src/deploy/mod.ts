/**
 * `weft deploy`: turns a compose project into a stack, and rolls it out. It is a client of the Docker API, and runs on
 * laptops too. `compose/` reads the project, `stack/` translates it, and `rollout/` compares and applies the result.
 */
export { buildImages, type ComposeOptions, listAllServices, readProject } from "./compose/command.ts";
export type { Finding } from "./compose/model.ts";
export { readCommit, readProfiles } from "./compose/project-facts.ts";
export { listAddresses } from "./rollout/addresses.ts";
export { type ChangedValue, withChangedValues } from "./rollout/changed-values.ts";
export type { DockerApi } from "./rollout/docker-api.ts";
export { checkFoldersArrived, checkReleasedFolders, sendFolders, translateForSwarm } from "./rollout/folders.ts";
export { checkHandovers } from "./rollout/handovers.ts";
export { lockStack } from "./rollout/lock.ts";
export { checkAtManager } from "./rollout/manager-check.ts";
export { observeSwarm, type SwarmState } from "./rollout/observe.ts";
export { checkOneOff, selectForOneOff } from "./rollout/one-off.ts";
export { type Change, checkStack } from "./rollout/plan.ts";
export { type PreparedDeployment, type PrepareOptions, prepareDeployment } from "./rollout/prepare.ts";
export { beginRelease, listReleases } from "./rollout/record-release.ts";
export {
  chooseRelease,
  type Origin,
  releaseContentOf,
  stackOfRelease,
  withRollbackObjection,
} from "./rollout/releases.ts";
export { servicesToBuild } from "./rollout/resolve-images.ts";
export { rollOut } from "./rollout/roll-out.ts";
export { checkRouteOpenings, formatRouteOpenings } from "./rollout/route-openings.ts";
export { awaitOneOff, awaitServices, createOneOff, hasEnded, holdOneOff } from "./rollout/run-one-off.ts";
export { findServices, selectServices } from "./rollout/selection.ts";
export type { Unmount } from "./rollout/unmounts.ts";
export { isJob, type Stack, swarmName } from "./stack/model.ts";
