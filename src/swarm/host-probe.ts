import { connect } from "node:net";
import { gossipPort } from "../gossip/mod.ts";

/**
 * The time for one probe. It is longer than an answer takes and shorter than the kernel's retry, so that each probe is
 * separate.
 */
const timeoutMs = 500;

/**
 * Whether the kernel of a node's host answers: with a handshake or reset on the gossip port, even if weftd is busy. A
 * host without power does not answer.
 */
export function probeHost(address: string, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    if (signal.aborted) {
      resolve(false);
      return;
    }
    const socket = connect({ host: address, port: gossipPort, timeout: timeoutMs });
    const done = (answers: boolean) => {
      signal.removeEventListener("abort", onAbort);
      socket.destroy();
      resolve(answers);
    };
    const onAbort = () => done(false);
    signal.addEventListener("abort", onAbort, { once: true });
    socket.once("connect", () => done(true));
    socket.once("timeout", () => done(false));
    socket.on("error", (error: NodeJS.ErrnoException) =>
      done(error.code === "ECONNREFUSED" || error.code === "ECONNRESET"),
    );
  });
}
