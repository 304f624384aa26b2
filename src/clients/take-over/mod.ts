/**
 * Takes over a host of Docker with all that it has: images and files by links, records with their ids. dockerd's own
 * files keep their format, so that dockerd can use them again.
 */
export { canGoBack, goBack } from "./back.ts";
export { finish } from "./finish.ts";
export type { DockerHost } from "./parts.ts";
export { checkTakeOver, formatReport } from "./report.ts";
export { takeOver } from "./take.ts";
