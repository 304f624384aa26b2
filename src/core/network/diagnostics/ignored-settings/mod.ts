/**
 * Finds the settings of networks and endpoints that are accepted but have no effect. `table.ts` declares all options and
 * flags. The drivers parse the values, and refuse invalid ones. This folder only refuses unknown names that begin with `weft.`.
 */
export { ignoredEndpointSettings, whyPortsAreIgnored } from "./endpoint.ts";
export type { IgnoredSetting, RequestedNetwork } from "./model.ts";
export { ignoredSettings } from "./network.ts";
export { checkWeftNames } from "./weft-names.ts";
