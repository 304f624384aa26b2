/**
 * `weft deploy`: turns a compose project into a stack, and rolls it out. It is a client of the Docker API, and runs on
 * laptops too. `compose/` reads the project, `stack/` translates it, and `rollout/` compares and applies the result.
 */
export { buildImages, type ComposeOptions, readProject } from "./compose/command.ts";
export { readLocalPath } from "./compose/local-paths.ts";
export { listAddresses } from "./rollout/addresses.ts";
export type { DockerApi } from "./rollout/docker-api.ts";
export { observeSwarm } from "./rollout/observe.ts";
export { type Change, checkStack, planChanges } from "./rollout/plan.ts";
export { resolveImages } from "./rollout/resolve-images.ts";
export { rollOut } from "./rollout/roll-out.ts";
export { checkRouteOpenings, formatRouteOpenings } from "./rollout/route-openings.ts";
export { translateProject } from "./stack/translate.ts";
