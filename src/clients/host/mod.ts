/**
 * Runs weftd on a real host: starts and stops it, with systemd or without, and removes what it leaves. The lab and the
 * take-over use its functions for processes and mounts. The daemon never imports this module.
 */
export { describeClosingPorts, flagsFile, isChosen } from "./closing-ports.ts";
export { confirmSettings, hostDown, hostEnable, hostRestart, hostStatus, hostUp, requirePrograms } from "./daemon.ts";
export { hostMount, hostUnmount } from "./data-mounts.ts";
export { deleteData, describeDeletion } from "./delete-data.ts";
export { releaseDockerNames, takeOverDropIn } from "./docker-names.ts";
export { disablePurgeScript, purgeScript, removeDockerPackages } from "./docker-package.ts";
export { readEnvironment, writeEnvironment } from "./environment.ts";
export { findLeftovers, forgetContainers } from "./leftovers.ts";
export { hostPaths, type Print } from "./model.ts";
export { mountsBelow, unmountBelow } from "./mounts.ts";
export {
  allProcesses,
  commandOf,
  isAnswering,
  killWhile,
  processesInNamespace,
  run,
  startDetached,
  stopProcess,
  waitUntilReady,
} from "./process.ts";
export { leaveData } from "./removal.ts";
export { findStoredData } from "./stored-data.ts";
export {
  blockStart,
  disableService,
  hasSystemd,
  hasUnits,
  isChroot,
  isService,
  listDependents,
  maskWithoutReload,
  serviceUnit,
  setDropIns,
  showProperty,
  startUnits,
  stopAlone,
  systemctl,
  weftUnits,
  writeDropIns,
} from "./systemd.ts";
