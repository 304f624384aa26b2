import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { withSignal } from "./async.ts";
import { type Clock, systemClock } from "./clock.ts";
import { http, loadHttps } from "./node-http.ts";

/** A time limit of ours has passed. Another attempt may succeed. */
export class TimeoutError extends Error {}

export class BodyTooLargeError extends Error {
  constructor(maxBytes: number) {
    super(`the response is longer than ${maxBytes} bytes`);
  }
}

/** Node's options (`socketPath`, `agent`, `ca` and so on), with the body. Redirects are never followed. */
export interface HttpRequest extends Omit<RequestOptions, "signal" | "timeout"> {
  /** With a `socketPath`, use `http://localhost/…`. */
  readonly url: string | URL;
  readonly body?: string | Uint8Array | undefined;
  /** Starts the request in place of Node's `request`, for example through a proxy. */
  readonly transport?: (url: string, options: RequestOptions) => ClientRequest;
}

export interface HttpLimits {
  /** Covers everything from connecting to the end of the body. May be infinite. */
  readonly timeoutMs: number;
  readonly maxBytes: number;
  readonly clock?: Clock;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/**
 * Sends a request and reads the whole response, whatever its status.
 * @throws {TimeoutError}, {BodyTooLargeError}, the signal's reason, or Node's error with its `code`.
 */
export async function fetchText(request: HttpRequest & HttpLimits, signal: AbortSignal): Promise<HttpResponse> {
  const { timeoutMs, maxBytes, clock = systemClock, ...rest } = request;
  const deadline = new AbortController();
  const expire = () => deadline.abort(new TimeoutError(`no response within ${timeoutMs / 1000} s`));
  using _timer = Number.isFinite(timeoutMs) ? clock.after(timeoutMs, expire) : undefined;
  const until = AbortSignal.any([signal, deadline.signal]);
  try {
    const response = await fetchStream(rest, until);
    const text = (await readBody(response, maxBytes)).toString();
    return { status: response.statusCode ?? 0, headers: response.headers, text };
  } catch (error) {
    throw until.aborted ? until.reason : error;
  }
}

/** Sends a request and resolves at the response's headers. The caller reads or destroys the body; `signal` ends both. */
export function fetchStream(request: HttpRequest, signal: AbortSignal): Promise<IncomingMessage> {
  const { url, body, transport, ...options } = request;
  const response = new Promise<IncomingMessage>((resolve, reject) => {
    const start = transport ?? (/^https:/i.test(String(url)) ? loadHttps().request : http.request);
    start(String(url), { ...options, signal })
      .on("response", resolve)
      .on("error", reject)
      .end(body);
  });
  // Node reports no abort while a request has no socket.
  return withSignal(response, signal);
}

/** Reads a stream to its end. @throws {BodyTooLargeError} above `maxBytes`, and destroys the stream. */
export async function readBody(body: AsyncIterable<Uint8Array>, maxBytes: number): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of body) {
    length += chunk.length;
    if (length > maxBytes) throw new BodyTooLargeError(maxBytes);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, length);
}
