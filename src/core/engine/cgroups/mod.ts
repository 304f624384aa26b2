/**
 * A container's limits and usage: checks limits against this kernel, translates them for the runtime, and reads
 * statistics from cgroup files of version 1 and 2. The runtime sets the limits; this module writes nothing.
 */
export { checkResources } from "./check.ts";
export { cgroupFacts } from "./facts.ts";
export { completeCgroups } from "./fake.ts";
export type { DeviceLimitKind } from "./model.ts";
export { type CgroupFacts, type DeviceLimit, noLimits, type Resources } from "./model.ts";
export { type OciLimits, ociResources, updatedLimits } from "./oci.ts";
export { readInterfaces, readStatistics } from "./read.ts";
export type { ContainerStatistics } from "./statistics.ts";
export { enforceableLimits } from "./unsupported.ts";
export { mergeUpdate } from "./update.ts";
