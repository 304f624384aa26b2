import type { ServerHttp2Stream } from "node:http2";
import type { Accept, Call } from "../../../lib/api/call.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { http2ServerFor } from "../../../lib/base/http2-guards.ts";
import { multiplexHeaders, multiplexOptions, multiplexWindowBytes } from "../contract/mod.ts";
import type { ApiModules, Route } from "../modules.ts";
import { streamRoute } from "./contract-route.ts";

/** Carries all connections of a `weft` command in one, which is one session of ssh. */
export const weftConnectionRoutes: readonly Route[] = [streamRoute("POST /weft/connections", { hijack: multiplex })];

async function multiplex(call: Call, _modules: ApiModules, accept: Accept): Promise<undefined> {
  const { serveConnection, headers } = call;
  if (serveConnection === undefined) throw invalid("only a unix socket carries other connections: open one for each");
  if (headers.connection !== multiplexHeaders.connection || headers.upgrade !== multiplexHeaders.upgrade) {
    const wanted = `"Connection: ${multiplexHeaders.connection}" and "Upgrade: ${multiplexHeaders.upgrade}"`;
    throw invalid(`a proxy could not filter the carried connections: connect directly, and send ${wanted}`);
  }

  const connection = accept(true);
  // A hijacked connection stays open when its client has ended its side. For HTTP/2 that is the end.
  connection.stream.once("end", () => connection.stream.destroy());

  const server = http2ServerFor(connection.stream, multiplexOptions);
  server.on("session", (session) => session.setLocalWindowSize(multiplexWindowBytes));
  server.on("stream", (stream: ServerHttp2Stream, { ":method": method }) => {
    stream.on("error", () => stream.destroy());
    if (stream.destroyed || stream.closed) return;
    if (method !== "CONNECT") {
      stream.respond({ ":status": 405 }, { endStream: true });
      return;
    }
    stream.respond({ ":status": 200 });
    serveConnection(stream);
  });
  server.emit("connection", connection.stream);
  await connection.closed;
}
