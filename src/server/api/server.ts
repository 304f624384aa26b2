import {
  createServer,
  type Server as HttpServer,
  type IncomingMessage,
  type ServerResponse,
  STATUS_CODES,
} from "node:http";
import type { Server as NetServer } from "node:net";
import { Duplex, Readable } from "node:stream";
import type { TlsOptions } from "node:tls";
import { SocketFiles } from "../../core/kernel/mod.ts";
import type { Call, Reply } from "../../lib/api/call.ts";
import { jsonBytes } from "../../lib/api/call.ts";
import { errorBody, errorResponse } from "../../lib/api/errors.ts";
import { Query } from "../../lib/api/query.ts";
import { currentVersion, formatVersion, splitVersion } from "../../lib/api/version.ts";
import { discardBody } from "../../lib/base/discard.ts";
import { EngineError, type ErrorCode, messageOf } from "../../lib/base/errors.ts";
import type { Log } from "../../lib/base/log.ts";
import { Turns } from "../../lib/base/pacer.ts";
import { acceptHijack, type Hijacked, openFront, refuseHijack } from "../../lib/wire/http/mod.ts";
import { authorized, authorizersOf, userOf } from "./authorization.ts";
import { isJsonType, maximumJsonBytes, parseJson, readBody } from "./body.ts";
import { browserRefusal } from "./browsers.ts";
import { sendJson } from "./json-response.ts";
import { type Listener, type Listening, listenAll } from "./listener.ts";
import type { ApiModules, Route } from "./modules.ts";
import { servePlainGrpc } from "./plain-grpc.ts";
import { bodyOf, drain, maxDiscardedBytes } from "./request-body.ts";
import { Router } from "./router.ts";
import { allRoutes } from "./routes/all.ts";

/** How long a client may take to send its headers. Idle connections between requests are not limited. */
const headTimeoutMs = 30_000;

/** A refused client gets its answer when it has sent nothing for this long. */
const respondAfterPauseMs = 250;

export interface ApiOptions {
  readonly modules: ApiModules;
  readonly listeners: readonly Listener[];
  /** The owner of the unix sockets' files, if they may outlive the API. */
  readonly socketFiles?: SocketFiles;
  readonly log: Log;
  /** Called when a request was answered. `route` is its method and path with placeholders. */
  readonly onResponse?: (request: { readonly route: string; readonly status: number; readonly ms: number }) => void;
  /** Only set by tests. */
  readonly routes?: readonly Route[];
  readonly headTimeoutMs?: number;
  readonly maxDiscardedBytes?: number;
}

export interface Api extends AsyncDisposable {
  /**
   * The addresses at which it listens, such as `unix:///run/x.sock` or `tcp://127.0.0.1:2375`, with the actual port.
   */
  readonly addresses: readonly string[];
}

/**
 * Serves the Docker Engine API. Closing refuses new connections, aborts the `signal` of running requests, and
 * disconnects the rest after a moment.
 */
export async function openApi(options: ApiOptions, signal: AbortSignal): Promise<Api> {
  const stop = new AbortController();
  const server = new ApiServer(options, AbortSignal.any([stop.signal, signal]));
  const opened: Listening[] = [];
  const socketFiles = options.socketFiles ?? new SocketFiles();
  const close = async () => {
    stop.abort(new Error("the daemon is stopping"));
    await Promise.all(opened.map((one) => one.close()));
    if (options.socketFiles === undefined) socketFiles[Symbol.dispose]();
    await server.drain();
  };
  try {
    const context = { front: server.front.bind(server), socketFiles, log: options.log };
    for await (const listening of listenAll(options.listeners, context)) opened.push(listening);
  } catch (error) {
    await close();
    throw error;
  }
  return { addresses: opened.map((one) => one.address), [Symbol.asyncDispose]: close };
}

class ApiServer {
  readonly #modules: ApiModules;
  readonly #log: Log;
  readonly #router: Router;
  readonly #signal: AbortSignal;
  readonly #http: HttpServer;
  readonly #headTimeoutMs: number;
  readonly #maxDiscardedBytes: number;
  readonly #onResponse: ApiOptions["onResponse"];
  /** A client such as the dashboard asks for many lists at once. */
  readonly #readers = new Turns();
  readonly #sockets = new Set<Duplex>();
  /** The connections on unix sockets, which web pages cannot reach, with the socket that has accepted each. */
  readonly #localSockets = new WeakMap<Duplex, NetServer>();

  constructor(options: ApiOptions, signal: AbortSignal) {
    this.#modules = options.modules;
    this.#log = options.log;
    this.#router = new Router(options.routes ?? allRoutes(options.modules.features));
    this.#signal = signal;
    this.#headTimeoutMs = options.headTimeoutMs ?? headTimeoutMs;
    this.#maxDiscardedBytes = options.maxDiscardedBytes ?? maxDiscardedBytes;
    this.#onResponse = options.onResponse;
    this.#http = createServer({
      headersTimeout: this.#headTimeoutMs,
      connectionsCheckingInterval: Math.min(this.#headTimeoutMs, 5_000),
      // There are no limits here: a `docker load` can take an hour, and clients with connection pools do not expect
      // their connections to be closed.
      requestTimeout: 0,
      keepAliveTimeout: 0,
      // compat: Go's limit. dockerode repeats a service's whole spec in the query.
      maxHeaderSize: 1024 * 1024 + 4096,
      // An `Upgrade` on other routes is ignored, as HTTP allows. curl --http2 sends one with every request.
      shouldUpgradeCallback: (request) => this.#isHijackRoute(request.method ?? "", request.url ?? ""),
    });
    // With this option Node continues after the client has closed its side for sending. Without it the answer would be
    // lost.
    Object.assign(this.#http, { httpAllowHalfOpen: true });
    this.#http.on("request", (request, response) => {
      // `#serve` handles every error.
      void this.#serve(request, response);
    });
    this.#http.on("upgrade", (request: IncomingMessage, socket: Duplex, head: Buffer) => {
      void this.#upgrade(request, socket, head);
    });
    this.#http.on("clientError", (error: NodeJS.ErrnoException, socket: Duplex) =>
      rejectMalformedRequest(error, socket),
    );
  }

  /** Makes a listening socket that passes its connections to this server. */
  front(tls: TlsOptions | undefined, isLocal: boolean): NetServer {
    const front = openFront(this.#http, {
      isHijackRoute: (method, target) => this.#isHijackRoute(method, target),
      serveHttp2: servePlainGrpc,
      peekTimeoutMs: this.#headTimeoutMs,
      onTlsError: (reason) => this.#log.info("a TLS handshake failed", { reason }),
      ...(tls === undefined ? {} : { tls }),
    });
    front.on("connection", (socket) => {
      if (isLocal) this.#localSockets.set(socket, front);
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
    });
    return front;
  }

  /** Gives running requests a moment to end, then disconnects the rest. */
  async drain(): Promise<void> {
    this.#http.closeIdleConnections();
    for (let i = 0; i < 20 && this.#sockets.size > 0; i++) await new Promise((done) => setTimeout(done, 10));
    for (const socket of this.#sockets) socket.destroy();
    // This server never listened itself, so closing it only stops its connection checks.
    await new Promise<void>((done) => this.#http.close(() => done()));
  }

  #isHijackRoute(method: string, target: string): boolean {
    try {
      const { rest } = this.#splitVersion(target);
      return this.#router.find(method, rest)?.route.hijack !== undefined;
    } catch {
      return false;
    }
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const gone = new AbortController();
    const onGone = () => gone.abort(new Error("the client disconnected"));
    // The socket is kept in a variable, because Node removes `request.socket` when the connection ends.
    const { socket } = request;
    socket.once("end", onGone);
    response.once("close", onGone);
    response.on("error", onGone);
    try {
      for (const [name, value] of this.#commonHeaders()) response.setHeader(name, value);
      const found = this.#find(request);
      if (found === undefined) {
        await this.#refuse(request, response, { status: 404, message: "page not found" });
        return;
      }
      this.#measure(found.route, response);
      const { route, uri } = found;
      if (route.method === "GET") await this.#readers.next();
      const authorizers = authorizersOf(this.#modules);
      // Plugins must see all that a route can read as JSON, so a body that is too large for that is refused.
      const isShown = authorizers.names.length > 0 && isJsonType(request.headers["content-type"]);
      const json = isShown ? await readBody(bodyOf(request), maximumJsonBytes) : undefined;
      const body = json === undefined ? bodyOf(request) : Readable.from([json], { objectMode: false });
      const call: Call = {
        ...found.call,
        json: async () => parseJson(await readBody(body, maximumJsonBytes), request.headers["content-type"]),
        body,
        gone: AbortSignal.any([gone.signal, this.#signal]),
        signal: this.#signal,
      };
      const handle = () =>
        route.handle === undefined
          ? route.hijack(call, this.#modules, (tty, greeting) =>
              acceptOverHttp(request, response, { type: contentType(call, tty), greeting }),
            )
          : route.handle(call, this.#modules);
      const reply = await authorized(authorizers, { call, route, uri, json }, handle, this.#signal);
      if (reply !== undefined) await send(response, reply);
    } catch (error) {
      await this.#fail(request, response, error, gone.signal);
    } finally {
      socket.off("end", onGone);
      // The body must be read before the next request on the connection can be.
      discardBody(request, this.#maxDiscardedBytes);
    }
  }

  #measure({ method, path }: Route, response: ServerResponse): void {
    const onResponse = this.#onResponse;
    if (onResponse === undefined) return;
    const startedMs = performance.now();
    response.once("close", () => {
      onResponse({ route: `${method} ${path}`, status: response.statusCode, ms: performance.now() - startedMs });
    });
  }

  async #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    // After `accept` the new owner handles the socket's errors. Until then it is enough to destroy the socket.
    const onError = () => socket.destroy();
    socket.on("error", onError);
    // `head` is the start of stdin. Later the socket might have ended, and would not take it back.
    if (head.length > 0) socket.unshift(head);
    const gone = new AbortController();
    socket.once("close", () => gone.abort(new Error("the client disconnected")));
    let accepted = false;
    try {
      const found = this.#find(request);
      if (found?.route.hijack === undefined) throw new TypeError("not a hijack route");
      const { route, uri } = found;
      const body = await readBody(bodyOf(request), maximumJsonBytes);
      // `socket` is a wrapper if the body came after the head.
      const front = this.#localSockets.get(request.socket);
      const call: Call = {
        ...found.call,
        serveConnection: front && ((stream) => front.emit("connection", stream)),
        json: async () => parseJson(body, request.headers["content-type"] ?? "application/json"),
        body: request,
        gone: AbortSignal.any([gone.signal, this.#signal]),
        signal: this.#signal,
      };
      const accept = (tty: boolean, greeting?: string) => {
        accepted = true;
        return acceptHijack(request, socket, {
          contentType: contentType(call, tty),
          headers: this.#commonHeaders().map(([name, value]) => `${name}: ${value}`),
          greeting,
        });
      };
      const handle = () => route.hijack(call, this.#modules, accept);
      const authorizers = authorizersOf(this.#modules);
      const reply = await authorized(authorizers, { call, route, uri, json: body }, handle, this.#signal);
      if (reply !== undefined) {
        refuseHijack(socket, {
          status: 200,
          reason: "OK",
          body: reply.kind === "json" ? JSON.stringify(reply.value) : "",
        });
      }
    } catch (error) {
      if (accepted) {
        this.#log.debug("a hijacked connection closed early", {
          url: request.url?.split("?", 1)[0],
          error: messageOf(error),
        });
        socket.destroy();
        return;
      }
      const response = errorResponse(error);
      if (response.isInternal) this.#logFailure(request, error, gone.signal.aborted);
      // The rest of its body may have no end.
      request.pause();
      refuseHijack(socket, {
        status: response.status,
        reason: STATUS_CODES[response.status] ?? "Error",
        body: JSON.stringify(errorBody(request.url, response)),
      });
    }
  }

  #splitVersion(target: string) {
    return splitVersion(pathOf(target), this.#modules.settings().minimumApiVersion);
  }

  /** @throws {EngineError} `forbidden` for requests from web pages. */
  #find(request: IncomingMessage) {
    const refusal = this.#localSockets.has(request.socket) ? undefined : browserRefusal(request.headers);
    if (refusal !== undefined) throw new EngineError("forbidden", refusal);
    const target = request.url ?? "/";
    const { version, rest } = this.#splitVersion(target);
    const found = this.#router.find(request.method ?? "GET", rest);
    if (found === undefined) return undefined;
    const at = target.indexOf("?");
    const query = new Query(at < 0 ? "" : target.slice(at + 1));
    const uri = at < 0 ? pathOf(target) : `${pathOf(target)}${target.slice(at)}`;
    const call = { version, params: found.params, query, headers: request.headers, user: () => userOf(request) };
    return { route: found.route, uri, call };
  }

  #commonHeaders(): readonly (readonly [string, string])[] {
    return [
      ["Api-Version", formatVersion(currentVersion)],
      ["Docker-Experimental", String(this.#modules.settings().experimental)],
      ["Ostype", "linux"],
      ["Server", `Weft/${this.#modules.host.weftVersion} (linux)`],
    ];
  }

  /** A request that ends because its client has disconnected is not an error of the daemon. */
  #logFailure({ method, url: target }: IncomingMessage, error: unknown, isGone: boolean): void {
    // The query can be large, and can have a container's variables or a build's arguments.
    const url = target?.split("?", 1)[0];
    if (isGone) this.#log.debug("a client disconnected early", { url, error: messageOf(error) });
    else this.#log.error("a request failed", { method, url, error });
  }

  async #fail(request: IncomingMessage, response: ServerResponse, error: unknown, gone: AbortSignal): Promise<void> {
    const answer = errorResponse(error);
    if (response.headersSent) {
      // The status was already sent. The client can only be reported by ending the chunked body early.
      if (!response.writableEnded) response.destroy();
      return;
    }
    const isClosed = request.destroyed && response.destroyed;
    if (answer.isInternal) this.#logFailure(request, error, isClosed || gone.aborted);
    if (answer.isInternal && isClosed) return;
    if (answer.status === 304) {
      response.writeHead(304).end();
      return;
    }
    await this.#refuse(request, response, answer);
  }

  /**
   * Answers a refused request when the client has sent all of it, or pauses. The docker CLI reports a closed pipe if
   * the response comes earlier, and other clients miss a response that comes with the end of the connection.
   */
  async #refuse(
    request: IncomingMessage,
    response: ServerResponse,
    { status, ...error }: { readonly status: number; readonly message: string; readonly code?: ErrorCode },
  ): Promise<void> {
    const first = await drain(request, this.#maxDiscardedBytes, respondAfterPauseMs);
    if (first === "done") {
      await sendJson(response, status, errorBody(request.url, error));
      return;
    }
    const body = jsonBytes(errorBody(request.url, error));
    response.writeHead(status, { "Content-Type": "application/json", "Content-Length": body.length });
    response.write(body);
    // A client that is still sending needs a moment to read the answer before its connection ends.
    if (first === "cut") await new Promise((done) => setTimeout(done, respondAfterPauseMs));
    const last = first === "cut" ? "cut" : await drain(request, this.#maxDiscardedBytes);
    response.end();
    if (last !== "done") response.destroy();
  }
}

/**
 * Accepts a hijack request without `Upgrade` on a reused connection. Output is sent as the response's body, and stdin
 * is the request's body.
 */
function acceptOverHttp(
  request: IncomingMessage,
  response: ServerResponse,
  { type, greeting }: { readonly type: string; readonly greeting: string | undefined },
): Hijacked {
  response.writeHead(200, { "Content-Type": type, Connection: "close" });
  response.flushHeaders();
  if (greeting !== undefined) response.write(greeting);
  // @ts-expect-error Node also joins its own streams, but its types name only those of the web.
  const stream = Duplex.from({ readable: request, writable: response });
  stream.on("error", () => response.destroy());
  return {
    stream,
    closed: new Promise((resolve) => response.once("close", () => resolve())),
    end: () => {
      if (!response.writableEnded) response.end();
    },
  };
}

function contentType(call: Call, tty: boolean): string {
  const isRaw = tty || call.version < 42;
  return isRaw ? "application/vnd.docker.raw-stream" : "application/vnd.docker.multiplexed-stream";
}

async function send(response: ServerResponse, reply: Reply): Promise<void> {
  switch (reply.kind) {
    case "json":
      await sendJson(response, reply.status, reply.value);
      return;
    case "empty":
      response.writeHead(reply.status, reply.headers).end();
      return;
    case "text":
      response
        .writeHead(reply.status, {
          ...reply.headers,
          "Content-Type": "text/plain; charset=utf-8",
          "Content-Length": Buffer.byteLength(reply.text),
        })
        .end(reply.text);
      return;
    case "stream":
      response.writeHead(200, { ...reply.headers, "Content-Type": reply.contentType });
      response.flushHeaders();
      await reply.run(response);
      response.end();
      return;
  }
}

function rejectMalformedRequest(error: NodeJS.ErrnoException, socket: Duplex): void {
  // The parser reports its error again for all that comes after the refusal.
  if (socket.writableEnded) return;
  socket.on("error", () => socket.destroy());
  if (error.code === "ECONNRESET" || !socket.writable) {
    socket.destroy();
    return;
  }
  const status = error.code === "HPE_HEADER_OVERFLOW" ? 431 : error.code === "ERR_HTTP_REQUEST_TIMEOUT" ? 408 : 400;
  refuseHijack(socket, {
    status,
    reason: STATUS_CODES[status] ?? "Bad Request",
    body: JSON.stringify({ message: `malformed HTTP request: ${error.message}` }),
  });
}

/** compat: repeated slashes count as one, because clients put names such as `/web` into paths. */
function pathOf(target: string): string {
  const at = target.indexOf("?");
  return (at < 0 ? target : target.slice(0, at)).replace(/\/{2,}/g, "/");
}
