import type { ClientRequest, IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { getCACertificates, TLSSocket } from "node:tls";
import type { Clock } from "../../../../lib/base/clock.ts";
import { DestinationError, type DestinationPolicy } from "../../../../lib/base/destination-policy.ts";
import { messageOf } from "../../../../lib/base/errors.ts";
import { connectTimeoutMs, HttpAgents } from "../../../../lib/base/http-agents.ts";
import { BodyTooLargeError, readBody, TimeoutError } from "../../../../lib/base/http-client.ts";
import type { ProxyEnvironment } from "../../../../lib/base/proxy-variables.ts";
import { shownUrl } from "../../../../lib/base/shown-url.ts";
import type { Endpoint, RegistryTls } from "./endpoint.ts";
import { TransportError } from "./errors.ts";

export interface HttpResponse {
  /** The server that has answered, after redirects. */
  readonly origin: string;
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** The body must be read completely or destroyed. */
  readonly body: IncomingMessage;
}

export interface HttpRequest {
  readonly method: "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The body. A function is called again for each attempt, and `headers` must have the length of its content. */
  readonly body?: string | Uint8Array | (() => AsyncIterable<Uint8Array>);
  /** Whether the server may have to store or fetch much before it answers. */
  readonly isLong?: boolean;
  /** Another server that may get the credentials if the request is redirected to it. */
  readonly trustedOrigin?: string;
}

const maxRedirects = 10;
/** The redirects that ask for the same request again (RFC 9110 s15.4). After others, Go sends no body. */
const repeatingStatuses: ReadonlySet<number> = new Set([307, 308]);
const maxDiscardedBytes = 64 << 10;
/** A registry that sends no data for this long counts as gone. */
const idleTimeoutMs = 60_000;
const longResponseTimeoutMs = 3600_000;
/**
 * After this time without data the kernel asks whether the other side is still there, so that a long wait ends when it
 * is not.
 */
const keepAliveMs = 30_000;

/**
 * Connections to one registry and to the servers that it redirects to, with the registry's own trusted authorities.
 * Disposing closes them after the current answers, because another pull may be waiting for a layer.
 */
export class HttpTransport implements Disposable {
  readonly #agents: HttpAgents;
  readonly #userAgent: string;
  readonly #clock: Clock;
  #openResponses = 0;
  #closed = false;

  constructor(
    options: Partial<Endpoint> & {
      readonly tls: RegistryTls;
      readonly verifyTls: boolean;
      readonly policy: DestinationPolicy;
      readonly userAgent: string;
      readonly proxyEnv: ProxyEnvironment;
      readonly clock: Clock;
    },
  ) {
    const { tls, baseUrl = "", addresses } = options;
    const agent = {
      keepAlive: true,
      keepAliveMsecs: keepAliveMs,
      maxSockets: 8,
      rejectUnauthorized: options.verifyTls,
      // These are added to the host's own authorities, which `weftd` lets Node trust.
      ...(tls.ca.length === 0 ? {} : { ca: [...getCACertificates("default"), ...tls.ca] }),
      // As in Go, an intermediate certificate or the server's own can be the authority.
      allowPartialTrustChain: true,
      ...tls.pairs[0],
      policy: options.policy,
    };
    this.#agents = new HttpAgents(options.proxyEnv, agent, options.clock);
    if (addresses !== undefined) this.#agents.pin(new URL(baseUrl).hostname, addresses);
    this.#userAgent = options.userAgent;
    this.#clock = options.clock;
  }

  [Symbol.dispose](): void {
    this.#closed = true;
    this.#closeIfIdle();
  }

  #closeIfIdle(): void {
    if (!this.#closed || this.#openResponses > 0) return;
    this.#agents[Symbol.dispose]();
  }

  /**
   * Sends one request and follows redirects. Another origin gets no `Authorization`. It gets the body, which may have
   * a login's token, only if the redirect asks for that.
   *
   * @throws {TransportError} without a response, in Go's words: `Get "https://…": dial tcp …`.
   * @throws {DestinationError} if the policy refuses the URL, or one that it redirects to.
   */
  async ask(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    let { url } = request;
    let headers: Record<string, string> = { "user-agent": this.#userAgent, ...request.headers };
    for (let hops = 0; ; hops++) {
      const response = await this.#once({ ...request, url, headers }, signal);
      const location = response.headers["location"];
      if (response.status < 300 || response.status >= 400 || typeof location !== "string") return response;
      discardBody(response);
      if (hops === maxRedirects)
        throw failure(request.method, request.url, `stopped after ${maxRedirects} redirects`, false);
      const next = URL.parse(location, url);
      if (next === null) throw failure(request.method, request.url, "failed to parse Location header", false);
      if (next.origin !== response.origin && next.origin !== request.trustedOrigin) {
        if (request.body !== undefined && !repeatingStatuses.has(response.status)) {
          const reason = `redirected to ${next.origin} with ${response.status}, but a body is only repeated after 307 or 308`;
          throw failure(request.method, request.url, reason, false);
        }
        const { authorization: _kept, ...others } = headers;
        headers = others;
      }
      url = next.href;
    }
  }

  #once(ask: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>();
    const request = this.#agents.request(ask.url, { method: ask.method, headers: ask.headers ?? {}, signal });
    request.setTimeout(ask.isLong ? longResponseTimeoutMs : idleTimeoutMs, () =>
      request.destroy(new TimeoutError("net/http: timeout awaiting response")),
    );
    request.once("socket", (socket) => {
      socket.setKeepAlive(true, keepAliveMs);
      if (!socket.connecting) return;
      const timer = this.#clock.after(connectTimeoutMs, () => request.destroy(new TimeoutError("i/o timeout")));
      socket.once(socket instanceof TLSSocket ? "secureConnect" : "connect", () => timer[Symbol.dispose]());
      socket.once("close", () => timer[Symbol.dispose]());
    });
    request.once("response", (message) => {
      request.setTimeout(idleTimeoutMs);
      this.#openResponses += 1;
      message.once("close", () => {
        this.#openResponses -= 1;
        this.#closeIfIdle();
      });
      resolve({
        origin: new URL(ask.url).origin,
        status: message.statusCode ?? 0,
        headers: message.headers,
        body: message,
      });
    });
    // Node reports no abort while a request has no socket.
    const abort = () => reject(signal.reason);
    signal.addEventListener("abort", abort, { once: true });
    request.once("close", () => signal.removeEventListener("abort", abort));
    request.on("error", (error) => {
      if (signal.aborted) reject(signal.reason);
      else if (error instanceof DestinationError) reject(error);
      else reject(failure(ask.method, ask.url, goMessage(error), isRetryable(error), error));
    });
    if (typeof ask.body === "function") feed(request, ask.body());
    else request.end(ask.body);
    return promise;
  }
}

/**
 * Sends the source as the request's body. An error of the source aborts the request, which reports it. A registry that
 * answers early just stops reading.
 */
function feed(request: ClientRequest, source: AsyncIterable<Uint8Array>): void {
  const body = Readable.from(source, { objectMode: false });
  body.once("error", (error) => request.destroy(error));
  request.once("close", () => body.destroy());
  body.pipe(request);
}

function failure(method: string, url: string, reason: string, retryable: boolean, cause?: unknown): TransportError {
  const verb = method[0] + method.slice(1).toLowerCase();
  return new TransportError(`${verb} "${shownUrl(url)}": ${reason}`, retryable, { cause });
}

interface SystemError extends Error {
  readonly code?: string;
  readonly hostname?: string;
  readonly address?: string;
  readonly port?: number;
}

/** compat: the messages of Go's net package for Node's error codes. */
function goMessage(error: unknown): string {
  const { code, hostname, address, port } = rootCause(error) as SystemError;
  const dial = `dial tcp ${address?.includes(":") ? `[${address}]` : (address ?? "")}:${port ?? 0}: connect: `;
  switch (code) {
    case "ENOTFOUND":
      return `dial tcp: lookup ${hostname ?? ""}: no such host`;
    case "EAI_AGAIN":
      return `dial tcp: lookup ${hostname ?? ""}: Temporary failure in name resolution`;
    case "ECONNREFUSED":
      return `${dial}connection refused`;
    case "EHOSTUNREACH":
      return `${dial}no route to host`;
    case "ENETUNREACH":
      return `${dial}network is unreachable`;
    case "ETIMEDOUT":
      return `${dial}connection timed out`;
    case "ECONNRESET":
      return "read: connection reset by peer";
    case "EPROTO":
    case "ERR_SSL_WRONG_VERSION_NUMBER":
    case "ERR_SSL_PACKET_LENGTH_TOO_LONG":
      return "http: server gave HTTP response to HTTPS client";
    case "DEPTH_ZERO_SELF_SIGNED_CERT":
    case "SELF_SIGNED_CERT_IN_CHAIN":
    case "UNABLE_TO_GET_ISSUER_CERT_LOCALLY":
    case "UNABLE_TO_VERIFY_LEAF_SIGNATURE":
      return "tls: failed to verify certificate: x509: certificate signed by unknown authority";
    case "CERT_HAS_EXPIRED":
      return "tls: failed to verify certificate: x509: certificate has expired or is not yet valid";
    default:
      return messageOf(error);
  }
}

function isRetryable(error: unknown): boolean {
  if (error instanceof TimeoutError) return true;
  const { code } = rootCause(error) as SystemError;
  return /^(ECONNRESET|ECONNREFUSED|EPIPE|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|EAI_AGAIN)$/.test(code ?? "");
}

/** Node reports one error for each address of a host. The first of a family that this host has says the most. */
function rootCause(error: unknown): unknown {
  if (!(error instanceof AggregateError)) return error;
  const errors: readonly SystemError[] = error.errors;
  return errors.find(({ code }) => code !== "ENETUNREACH" && code !== "EADDRNOTAVAIL") ?? errors[0] ?? error;
}

/** Drops a body in the background. A short one leaves the connection for the next request, and a long one ends it. */
export function discardBody({ body }: Pick<HttpResponse, "body">): void {
  let leftBytes = maxDiscardedBytes;
  body.on("data", (chunk: Buffer) => {
    leftBytes -= chunk.length;
    if (leftBytes < 0) body.destroy();
  });
}

/** Reads a body completely. @throws {TransportError} above `maxBytes`. */
export async function readAll(response: HttpResponse, maxBytes: number): Promise<Buffer> {
  try {
    return await readBody(response.body, maxBytes);
  } catch (error) {
    throw error instanceof BodyTooLargeError
      ? new TransportError(`response is longer than ${maxBytes} bytes`, false)
      : error;
  }
}
