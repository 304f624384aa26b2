/**
 * Runs weftd on a real host: starts and stops it, with systemd or without, and removes what it leaves. The lab and the
 * take-over use its functions for processes and mounts. The daemon never imports this module.
 */
export { hostDown, hostRestart, hostStatus, hostUp, requirePrograms } from "./daemon.ts";
export { hostPaths, type Say } from "./model.ts";
export { unmountBelow } from "./mounts.ts";
export {
  isAlive,
  isAnswering,
  killWhile,
  processesInNamespace,
  processesMentioning,
  run,
  signalQuietly,
  startDetached,
  stopProcess,
  waitUntilReady,
} from "./process.ts";
export { forgetContainers, killContainers, killMentioning } from "./remains.ts";
export { isService } from "./systemd.ts";
