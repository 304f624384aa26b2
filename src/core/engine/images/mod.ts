/**
 * Images on this host: names, registries and archives, and their content, snapshots and records in containerd. This
 * folder knows nothing about containers; callers say who uses an image.
 */
export { createdMs } from "./age.ts";
export { decompress, detectCompression } from "./archive.ts";
export type { BuiltImage, BuiltLayer, LayerArchive } from "./built-layers.ts";
export { chainIds, decodeConfig, decodeManifest, digestOf, mediaTypes } from "./codec.ts";
export { diffContainer, readOnlyMounts } from "./container-layer.ts";
export { openBlob, streamBlob } from "./content.ts";
export { whileFrozen } from "./freeze.ts";
export { type ImagesDeps, openImages } from "./images.ts";
export { type Leased, WorkLease } from "./lease.ts";
export {
  blobFile,
  detachBlobs,
  type LinkedContent,
  LinkedImages,
  type LinkedLayer,
  recordMovedLinks,
} from "./linked-layers.ts";
export { linkLabels, linkTo } from "./links.ts";
export { hostPlatform, type Platform, parsePlatform, platformString, selectPlatform } from "./platform.ts";
export {
  canonicalString,
  familiarImageName,
  familiarString,
  parseReference,
  type Reference,
  withDefaultTag,
} from "./reference.ts";
export { authBody, parseRegistryAuth } from "./registry/credentials.ts";
export { usesImage } from "./removal.ts";
