// Makes all HTTP/2 clients and servers. It keeps a session from ending the process, from ending over ordinary load, and
// from leaving its socket behind.
import type {
  ClientHttp2Session,
  Http2SecureServer,
  Http2Server,
  Http2Session,
  SecureClientSessionOptions,
  SecureServerOptions,
  ServerHttp2Session,
  ServerOptions,
} from "node:http2";
import type { Duplex } from "node:stream";
import { loadHttp2 } from "./node-http.ts";

const limits = {
  // Node ends a session with all its streams after 1,000 resets in a burst. But each cancelled call is a reset, and our
  // sessions carry shells and volumes beside thousands of short calls.
  streamResetBurst: 1_000_000_000,
  streamResetRate: 1_000_000_000,
  // In megabytes. Node refuses new streams while more than this waits to be sent; its default is three large messages.
  maxSessionMemory: 256,
} as const;

/** Opens a session whose error cannot end the process. Each of its open streams gets that error too. */
export function openHttp2Session(authority: string, options: SecureClientSessionOptions): ClientHttp2Session {
  const { connect } = loadHttp2();
  return connect(authority, { ...limits, ...options }).on("error", () => {});
}

/** Makes the server for one open connection. Add its listeners, and then emit `connection` with the socket. */
export function http2ServerFor(socket: Duplex, options: ServerOptions = {}): Http2Server {
  const { createServer } = loadHttp2();
  return createServer({ ...limits, ...options })
    .on("session", (session) => closeAfterGoAway(session, socket))
    .on("sessionError", () => socket.destroy());
}

/** Makes a server for a port. Its owner must call `limitStreams` for the sessions of clients that it does not know. */
export function secureHttp2Server(options: SecureServerOptions): Http2SecureServer {
  return loadHttp2().createSecureServer({ ...limits, ...options });
}

const maxUntrustedStreams = 1000;

/**
 * Ends a session that opens too many streams in all. A client that resets each at once has no limit of parallel streams
 * (CVE-2023-44487).
 */
export function limitStreams(session: ServerHttp2Session): void {
  let count = 0;
  session.on("stream", () => {
    count += 1;
    if (count > maxUntrustedStreams) session.destroy();
  });
}

const goAwayCheckMs = 1000;

/**
 * Closes the socket of a session that has ended after its peer's GOAWAY. If the peer leaves while Node writes to it, Node
 * 24 destroys the session but keeps the socket forever, and no event says so. Open streams may finish first.
 */
export function closeAfterGoAway(session: Http2Session, socket: { destroy(): void }): void {
  session.once("goaway", () => {
    let hasEnded = false;
    const timer = setInterval(() => {
      // The session gets one more interval to send its last bytes.
      if (hasEnded) {
        clearInterval(timer);
        socket.destroy();
      }
      hasEnded = session.destroyed;
    }, goAwayCheckMs).unref();
    session.once("close", () => clearInterval(timer));
  });
}
