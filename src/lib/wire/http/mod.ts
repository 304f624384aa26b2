/**
 * The parts of Docker's API below ordinary HTTP: hijacked connections for raw streams, with or without an `Upgrade`
 * header, and the frames that carry stdout and stderr on one stream. This code knows nothing about containers.
 */
export { encodeFrame, encodeFrameHeader } from "./frames.ts";
export { openFront } from "./front.ts";
export { acceptHijack, type Hijacked, refuseHijack } from "./hijack.ts";
