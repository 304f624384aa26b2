/** Confined paths, mounts, roots and extended attributes, for work on containers' files. This module knows nothing about containers. */
export {
  attachMounts,
  changeDirectory,
  chrootHere,
  cloneMounts,
  dieWithParent,
  enterMountNamespace,
  exchangePaths,
  getXattr,
  listXattrs,
  makeNode,
  mountAt,
  mountFlags,
  ownMountNamespace,
  setXattr,
  unmountAt,
} from "../ffi/filesystem.ts";
export {
  allocateFile,
  nameOpenFile,
  resizePipe,
  syncFileSystem,
  syncFileSystemNow,
  unnamedFileFlags,
} from "../ffi/libc.ts";
export { ConfinedPath, readAndClose, readNames } from "./confined-path.ts";
export { withDirectoryCache } from "./directory-cache.ts";
export { isCovered, type MountInfo, parseMountInfo } from "./mount-info.ts";
export { type LinkedFile, moveToLink } from "./move-to-link.ts";
export { isInUserNamespace, isOpaque, markOpaque, overlayOptions, wholeCopyOptions } from "./overlay.ts";
export { PrivateMounts } from "./private-mounts.ts";
