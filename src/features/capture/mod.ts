/**
 * Captures the packets of one container on this host, with the host's tcpdump. Its route decides who may, and the command
 * `weft capture` joins the captures of several tasks.
 */
export { namespaceToCapture } from "./namespace.ts";
export { type Send, startTcpdump } from "./tcpdump.ts";
export { wireFilter } from "./wire.ts";
