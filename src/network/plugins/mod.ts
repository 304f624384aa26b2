/**
 * Docker's plugin protocol for network and IPAM drivers: finding plugins, calling them, and telling them what they
 * missed. The drivers and IPAM decide what they are told. The API calls its authorization plugins in the same way.
 */
export { findPlugin, type PluginDirectories, pluginDirectories } from "./discovery.ts";
export { type Draft, Outbox, type PluginMessage } from "./outbox.ts";
export { MethodMissing, PluginRefusal, Plugins } from "./plugins.ts";
