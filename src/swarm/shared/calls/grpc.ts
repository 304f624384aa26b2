// Channels as gRPC calls. HTTP/2 carries their deadlines, cancellation and back-pressure.

import { addAbortListener } from "node:events";
import type { ClientHttp2Stream } from "node:http2";
import type { DescMethod, DescMethodStreaming, DescService, Message } from "@bufbuild/protobuf";
import { Code, ConnectError, type ConnectRouter, type HandlerContext, type MethodImpl } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { visible } from "../../../lib/base/foreign-text.ts";
import type { Http2Sessions } from "../../../lib/base/http2-sessions.ts";
import { countSpentBytes } from "../../../lib/base/spent-buffers.ts";
import { decodeRefusal, encodeRefusal } from "../rpc-errors.ts";
import { type Call, type Channel, hasResponseStream, onlyResponse, timedOut } from "./channel.ts";

/** The largest message in either direction. Larger data goes in a stream. */
export const maxMessageBytes = 4 * 1024 * 1024;
const maxErrorLength = 1000;

type Sessions = Pick<Http2Sessions, "authority" | "request" | "notifyResponseByteRead">;

/** Its calls throw the other side's `EngineError`, or a `ConnectError` if they did not get a response from a handler. */
export function grpcChannel(sessions: Sessions, headers: Readonly<Record<string, string>> = {}): Channel {
  return async function* ({ method, input, timeoutMs }, signal) {
    const ended = new AbortController();
    let stream: ClientHttp2Stream | undefined;
    const reset = () => void stream?.destroy(new Error("the call was cancelled"));
    const transport = createGrpcTransport({
      baseUrl: sessions.authority,
      readMaxBytes: maxMessageBytes,
      acceptCompression: [],
      sessionManager: {
        authority: sessions.authority,
        notifyResponseByteRead: (read) => sessions.notifyResponseByteRead(read),
        async request(...request) {
          stream = await sessions.request(...request);
          // The library cancels with `close`. That ends the requests first, and they would look complete.
          return Object.assign(stream, { close: reset, write: writeWhileOpen(stream) }).on("error", () => {});
        },
      },
    });
    try {
      const until = AbortSignal.any([signal, ended.signal]);
      // In gRPC a single message is a stream of one.
      const streaming = method as DescMethodStreaming;
      yield* countingBytes((await transport.stream(streaming, until, timeoutMs, headers, requestsOf(input))).message);
    } catch (error) {
      signal.throwIfAborted();
      const isLate = error instanceof ConnectError && error.code === Code.DeadlineExceeded;
      if (isLate && timeoutMs !== undefined) throw timedOut(timeoutMs);
      const refusal = decodeRefusal(error);
      throw refusal === undefined ? error : new EngineError(refusal.code, errorText(refusal.message));
    } finally {
      ended.abort();
      // The library leaves the stream open if the responses end before the requests.
      reset();
    }
  };
}

/**
 * A server that has responded resets the stream, so that the requests end. The library would fail the call at its next
 * write, although responses are still to be read.
 */
function writeWhileOpen(stream: ClientHttp2Stream) {
  const write = stream.write.bind(stream);
  return (data: Uint8Array, encoding: BufferEncoding, done: (error?: Error | null) => void) =>
    !stream.closed && write(data, encoding, (error) => stream.closed || done(error));
}

/** Serves every method of the services by the channel that is chosen for the call. */
export function serveByChannel(
  router: ConnectRouter,
  services: readonly DescService[],
  channelFor: (context: HandlerContext) => Channel | Promise<Channel>,
): void {
  for (const method of services.flatMap(({ methods }) => methods)) {
    const handler = (input: Call["input"], context: HandlerContext) => {
      const responses = respond(channelFor, { method, input }, context);
      // The library may wait for ever to write to a cancelled call, and the handler would never clean up.
      addAbortListener(context.signal, () => void responses.return(undefined).catch(() => {})); // nobody listens
      return hasResponseStream(method) ? responses : onlyResponse(responses);
    };
    router.rpc(method, handler as MethodImpl<DescMethod>);
  }
}

async function* respond(
  channelFor: (context: HandlerContext) => Channel | Promise<Channel>,
  { method, input }: Omit<Call, "timeoutMs">,
  context: HandlerContext,
): AsyncGenerator<Message> {
  const { signal } = context;
  const channel = await channelFor(context);
  const requests = Symbol.asyncIterator in input ? failingIfAborted(input, signal) : input;
  try {
    yield* channel({ method, input: requests, timeoutMs: context.timeoutMs() }, signal);
  } catch (error) {
    signal.throwIfAborted();
    const code = error instanceof EngineError ? error.code : "internal";
    // The text travels in headers, whose size is limited.
    throw encodeRefusal(new EngineError(code, errorText(messageOf(error))));
  }
}

/** Node ends the requests of a cancelled call like complete ones. */
async function* failingIfAborted(requests: AsyncIterable<Message>, signal: AbortSignal): AsyncGenerator<Message> {
  yield* requests;
  signal.throwIfAborted();
}

/** Makes another host's error fit for a terminal. */
export function errorText(message: string): string {
  return visible(message.slice(0, maxErrorLength));
}

async function* requestsOf(input: Call["input"]): AsyncGenerator<Message> {
  if (Symbol.asyncIterator in input) yield* countingBytes(input);
  else yield input;
}

/** Keeps the memory of a manager flat while a large transfer passes it. */
async function* countingBytes(messages: AsyncIterable<Message>): AsyncGenerator<Message> {
  for await (const message of messages) {
    for (const field of Object.values(message)) if (field instanceof Uint8Array) countSpentBytes(field.length);
    yield message;
  }
}
