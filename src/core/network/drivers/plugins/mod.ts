/**
 * Docker's plugin protocol for network and IPAM drivers: finding plugins, calling them, and sending them what they
 * missed. The drivers and IPAM decide what they are notified. The API calls its authorization plugins in the same way.
 */
export { findPlugin, type PluginDirectories, pluginDirectories } from "./discovery.ts";
export { type Draft, Outbox, type PluginMessage } from "./outbox.ts";
export { MethodMissing, PluginRefusal, Plugins } from "./plugins.ts";
