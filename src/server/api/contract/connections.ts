import type { Operations } from "../../../lib/api/schema.ts";

/** The bytes that all streams together may have in flight. Each stream has its own limit, so that none stops the others. */
export const multiplexWindowBytes = 16 << 20;

/** The options of Node's HTTP/2 for both ends. A stream's window is that of an ssh session. */
export const multiplexOptions = {
  settings: { initialWindowSize: 2 << 20 },
  // In megabytes. Above it Node refuses the streams of a client that has many transfers.
  maxSessionMemory: 1024,
} as const;

/**
 * The headers of the request. Proxies remove one of these values, so they show a client that has the socket itself.
 * Behind a proxy that filters paths, the streams would not be filtered.
 */
export const multiplexHeaders = { connection: "Upgrade, Weft-Direct", upgrade: "h2c" } as const;

export const connectionOperations = {
  "POST /weft/connections": {
    summary: "Switch to HTTP/2 on a unix socket, where each CONNECT stream is a new connection to this API",
    stream: "multiplex",
  },
} satisfies Operations;
