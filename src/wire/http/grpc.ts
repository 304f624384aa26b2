import { constants, type Http2ServerRequest, type Http2ServerResponse } from "node:http2";
import { type ConnectNodeAdapterOptions, connectNodeAdapter } from "@connectrpc/connect-node";

export type GrpcHandler = (request: Http2ServerRequest, response: Http2ServerResponse) => void;

/** Serves gRPC over HTTP/2. No header of a client can end the process, which the library by itself would do. */
export function grpcHandler(options: ConnectNodeAdapterOptions): GrpcHandler {
  const handle = connectNodeAdapter({ ...options, grpc: true, grpcWeb: false, connect: false });
  return (request, response) => {
    // The library makes a URL of the authority, and no service reads it. Node's client sends IPv6 without brackets.
    request.headers[":authority"] = "weft";
    try {
      handle(request, response);
    } catch {
      request.stream.on("error", () => {}).close(constants.NGHTTP2_PROTOCOL_ERROR);
    }
  };
}
