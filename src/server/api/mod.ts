/**
 * The Docker Engine API over HTTP. This module parses requests into the modules' models and shows their records in
 * Docker's JSON and words. It decides nothing about containers, networks or the swarm.
 */

export { currentVersion, dockerVersion, formatVersion, minimumVersion } from "../../lib/api/version.ts";
export { BuildClients } from "./buildkit/mod.ts";
export { composeImageLabels } from "./compose-labels.ts";
export type * from "./contract/mod.ts";
export { EventLog } from "./event-log.ts";
export { helpersForFeatures } from "./feature-helpers.ts";
export { type Listener, socketPathsOf, type TlsFiles } from "./listener.ts";
export type { ApiModules, ApiSettings } from "./modules.ts";
export { parseContainer } from "./parse/container.ts";
export { taskHandlers } from "./routes/remote-tasks/handlers.ts";
export { type Api, openApi } from "./server.ts";
export { serviceWithLocalIds } from "./shapes/local-network-ids.ts";
export { serviceSpecJson } from "./shapes/service.ts";
export { activatedDescriptors, unixSocketPath } from "./socket-activation.ts";
