// buildx reads a server's capabilities by an empty build, and closes that build's session as soon as it is accepted.
// If HTTP/2's preface has not arrived by then, Go's server for the session reads from the closed connection. Over ssh
// or a Windows pipe it does not know the error, and prints "http2: server: error reading preface from client".
// A preface that arrives together with the response is in the client's buffer, and can still be read.
import { Duplex } from "node:stream";
import type { Accept } from "../../../lib/api/call.ts";
import { countSpentBytes } from "../../../lib/base/spent-buffers.ts";
import type { Hijacked } from "../../../lib/wire/http/mod.ts";

/** RFC 9113 section 3.4. */
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/** Sends the preface with the response. The stream drops the one that Node's HTTP/2 client writes later. */
export function acceptWithPreface(accept: Accept): Hijacked {
  const connection = accept(true, preface);
  return { ...connection, stream: withoutFirstWritten(connection.stream, preface.length) };
}

function withoutFirstWritten(socket: Duplex, bytes: number): Duplex {
  let leftBytes = bytes;
  const stream = new Duplex({
    read: () => socket.resume(),
    write(chunk: Buffer, _encoding, done) {
      const rest = chunk.subarray(leftBytes);
      leftBytes = Math.max(0, leftBytes - chunk.length);
      // The socket reports its errors by closing.
      socket.write(rest, () => done());
    },
    final: (done) => socket.end(() => done()),
    destroy(error, done) {
      socket.destroy();
      done(error);
    },
  });

  socket.on("data", (chunk: Buffer) => {
    countSpentBytes(chunk.length);
    if (!stream.push(chunk)) socket.pause();
  });
  socket.once("end", () => stream.push(null));
  socket.once("close", () => stream.destroy());
  return stream;
}
