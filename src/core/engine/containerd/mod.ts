/**
 * The adapter to containerd: typed gRPC clients, and a containerd process of our own that survives weftd. Decides
 * nothing about containers or images.
 */
export {
  type Containerd,
  hasShimEnded,
  ifAbsent,
  isAlreadyExists,
  isFailedPrecondition,
  isNotFound,
  isNotFrozen,
  isUnavailable,
  openContainerd,
  rawMessage,
} from "./client.ts";
export type { ContentWrite, WriteRequest } from "./content-write.ts";
export { type ContainerdProcess, startContainerd } from "./process.ts";
export { prepareTransientUnit, serviceCgroup } from "./transient-unit.ts";
