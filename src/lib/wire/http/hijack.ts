import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { countSpentBytes } from "../../base/spent-buffers.ts";
import { rawProtocol } from "./front.ts";

/** A hijacked connection. It is closed by `end`, which sends pending output first, or by `destroy`. */
export interface Hijacked {
  /**
   * The data that the client sends after its request. Its end means the end of stdin, not a disconnect: `docker exec`
   * without -i closes its side at once and still waits for output.
   */
  readonly stream: Duplex;
  /** Resolves when the connection is closed, for whatever reason. */
  readonly closed: Promise<void>;
  end(): void;
}

/** Answers an upgrade request and takes over its connection. The request's body must have been read. */
export function acceptHijack(
  request: IncomingMessage,
  socket: Duplex,
  options: {
    readonly contentType: string;
    readonly headers: readonly string[];
    /** The start of the output, which is sent in one write with the response. */
    readonly greeting?: string | undefined;
  },
): Hijacked {
  const closed = new Promise<void>((resolve) => {
    if (socket.destroyed) resolve();
    else socket.once("close", () => resolve());
  });
  // When we have ended the connection, errors of the client's side do not matter.
  socket.on("error", () => socket.destroy());
  if ("setTimeout" in socket && typeof socket.setTimeout === "function") socket.setTimeout(0);
  socket.write(head(request, options.contentType, options.headers) + (options.greeting ?? ""));
  return {
    stream: socket,
    closed,
    end: () => {
      if (!socket.destroyed) socket.end(() => closeWhenIdle(socket));
    },
  };
}

const idleMs = 1000;

/**
 * Discards the client's input, and closes the socket when that pauses, because a client may keep its side open forever.
 * Closing earlier would reset the connection, and a slow client would lose output that it has not read yet.
 */
function closeWhenIdle(socket: Duplex): void {
  const closeLater = () => setTimeout(() => socket.destroy(), idleMs).unref();
  let timer = closeLater();
  socket.on("data", (chunk: Buffer) => {
    countSpentBytes(chunk.length);
    clearTimeout(timer);
    timer = closeLater();
  });
  socket.resume();
}

/** As long as in Go's server. */
const lingerMs = 500;

/**
 * Answers an upgrade request with an ordinary response, and closes the connection a moment later. A client that is
 * still sending would otherwise get a reset before it has read the response (RFC 9112, section 9.6).
 */
export function refuseHijack(
  socket: Duplex,
  response: { readonly status: number; readonly reason: string; readonly body: string },
): void {
  socket.on("error", () => socket.destroy());
  socket.pause();
  const body = Buffer.from(response.body);
  socket.end(
    Buffer.concat([
      Buffer.from(
        `HTTP/1.1 ${response.status} ${response.reason}\r\nContent-Type: application/json\r\n` +
          `Content-Length: ${body.length}\r\nConnection: close\r\n\r\n`,
      ),
      body,
    ]),
  );
  setTimeout(() => socket.destroy(), lingerMs).unref();
}

function head(request: IncomingMessage, contentType: string, headers: readonly string[]): string {
  const extra = headers.map((line) => `${line}\r\n`).join("");
  if (request.headers.upgrade === rawProtocol) {
    return `HTTP/1.1 200 OK\r\nContent-Type: ${contentType}\r\n${extra}\r\n`;
  }
  return `HTTP/1.1 101 UPGRADED\r\nContent-Type: ${contentType}\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n${extra}\r\n`;
}
