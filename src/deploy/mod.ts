/**
 * `weft deploy`: turns a compose project into a stack, and rolls it out. It is a client of the Docker API, and runs on
 * laptops too. `compose/` reads the project, `stack/` translates it, and `rollout/` compares and applies the result.
 */
export { buildImages, type ComposeOptions, listAllServices, readProject } from "./compose/command.ts";
export { readLocalPath } from "./compose/local-paths.ts";
export type { Finding } from "./compose/model.ts";
export { listAddresses } from "./rollout/addresses.ts";
export { awaitRoutes } from "./rollout/await-routes.ts";
export type { DockerApi } from "./rollout/docker-api.ts";
export { checkHandovers } from "./rollout/handovers.ts";
export { lockStack } from "./rollout/lock.ts";
export { checkAtManager } from "./rollout/manager-check.ts";
export { knownVolumesOf, observeSwarm, type SwarmState } from "./rollout/observe.ts";
export { type Change, checkStack } from "./rollout/plan.ts";
export { prepareDeployment } from "./rollout/prepare.ts";
export { rollOut } from "./rollout/roll-out.ts";
export { checkRouteOpenings, formatRouteOpenings } from "./rollout/route-openings.ts";
export type { Unmount } from "./rollout/unmounts.ts";
export { translateProject } from "./stack/translate.ts";
