import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { systemClock } from "../../lib/base/clock.ts";
import { discardBody } from "../../lib/base/discard.ts";
import { EngineError, messageOf } from "../../lib/base/errors.ts";
import { http, loadHttps } from "../../lib/base/node-http.ts";
import { PendingConnections } from "../../lib/base/pending-connections.ts";
import type { Daemon } from "./daemon.ts";
import { type DetailRequest, type DetailSources, parseDetailPath, readDetail } from "./details.ts";
import { follow } from "./follow.ts";
import type { Message } from "./model.ts";
import { NetworkChecks } from "./network-checks.ts";
import type { PageFile } from "./page-files.ts";

export interface DashboardOptions extends Omit<DetailSources, "checks"> {
  /** The files of the page, by path. */
  readonly files: ReadonlyMap<string, PageFile>;
  readonly host: string;
  /** 0 means any free port. */
  readonly port: number;
  /** Whether any free port is used if this one is taken. */
  readonly isPortFree: boolean;
  readonly tls: { readonly cert: Buffer; readonly key: Buffer } | undefined;
}

export interface Dashboard extends AsyncDisposable {
  /** The address of the page, with the key that opens it. */
  readonly url: string;
  readonly port: number;
}

/** The number of pages that may be open at the same time. Each has its own connections to the daemon. */
const maximumPages = 32;
const maximumDetailReads = 2 * maximumPages;
const quietMs = 10_000;
/** The limit for a request's body. No request that is answered has one. */
const maxBodyBytes = 1024 * 1024;
/** If more than this waits for a page that does not read, its connection is ended. The page then starts again. */
const maximumWaitingBytes = 16 * 1024 * 1024;

/**
 * These headers prevent other origins from framing, reading or scripting the page. The page itself may only load data
 * from this server.
 */
const headers: Readonly<Record<string, string>> = {
  "Content-Security-Policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "Cross-Origin-Opener-Policy": "same-origin",
  "Cross-Origin-Resource-Policy": "same-origin",
  "Referrer-Policy": "no-referrer",
  "X-Content-Type-Options": "nosniff",
};

/**
 * Serves the page and its data. Nothing can be changed through it: it only answers GET, and passes no requests on. The
 * daemon's data is only sent to clients that have the key.
 */
export async function openDashboard(options: DashboardOptions): Promise<Dashboard> {
  const { daemon, files, host, tls } = options;
  const key = randomBytes(24).toString("base64url");
  const stop = new AbortController();
  const sources = { ...options, checks: new NetworkChecks(daemon, systemClock, stop.signal) };
  let pages = 0;
  let detailReads = 0;
  const pendingConnections = new PendingConnections();

  const sendDetail = async (detail: DetailRequest, response: ServerResponse) => {
    if (detailReads >= maximumDetailReads) return refuse(response, 503, "too many requests wait for the daemon");
    const gone = new AbortController();
    response.once("close", () => gone.abort(new Error("the page was closed")));
    detailReads += 1;
    const reply = await readDetail(sources, detail, gone.signal);
    detailReads -= 1;
    response
      .writeHead(200, { "Content-Type": "application/json", "Cache-Control": "no-store" })
      .end(JSON.stringify(reply));
  };
  const answer = (request: IncomingMessage, response: ServerResponse) => {
    discardBody(request, maxBodyBytes);
    for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
    if (request.method !== "GET" && request.method !== "HEAD") {
      refuse(response, 405, "the dashboard is read-only");
      return;
    }
    const path = (request.url ?? "/").replace(/\?.*$/, "");
    const file = files.get(path);
    const detail = parseDetailPath(path);
    if (file !== undefined) sendFile(request, response, file);
    else if (path !== "/live" && detail === undefined) refuse(response, 404, "page not found");
    else if (!holdsKey(request, key)) refuse(response, 401, "the key is missing, or belongs to an earlier dashboard");
    else if (detail !== undefined)
      void sendDetail(detail, response); // never rejects
    else if (pages >= maximumPages) refuse(response, 503, `${maximumPages} pages are open: close one`);
    else {
      pages += 1;
      pendingConnections.admit(request.socket);
      // `live` handles every error.
      void live(daemon, response, stop.signal).finally(() => {
        pages -= 1;
      });
    }
  };
  const server =
    tls === undefined
      ? http.createServer(answer)
      : loadHttps().createServer({ ...tls, minVersion: "TLSv1.2" }, answer as RequestListener);
  server.on("connection", (socket) => pendingConnections.add(socket));
  const port = await listen(server, options);
  const shown = host.includes(":") ? `[${host}]` : host;
  return {
    port,
    url: `${tls === undefined ? "http" : "https"}://${shown}:${port}/#key=${key}`,
    async [Symbol.asyncDispose]() {
      stop.abort(new Error("the dashboard is shutting down"));
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

async function listen(
  server: ReturnType<typeof http.createServer>,
  { host, port, isPortFree }: DashboardOptions,
): Promise<number> {
  const bind = (wanted: number) => once(server.listen(wanted, host), "listening");
  try {
    await bind(port);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE" || !isPortFree) {
      throw new EngineError("unavailable", `Cannot listen on ${host} port ${port}: ${messageOf(error)}`, {
        cause: error,
      });
    }
    await bind(0);
  }
  return (server.address() as AddressInfo).port;
}

/**
 * Whether the request has the key. It is sent in a header, which no other page can make a browser send. Cookies would
 * be sent to every port of this address.
 */
function holdsKey(request: IncomingMessage, key: string): boolean {
  const digest = (text: string) => createHash("sha256").update(text).digest();
  return timingSafeEqual(digest(request.headers.authorization ?? ""), digest(`Bearer ${key}`));
}

function refuse(response: ServerResponse, status: number, message: string): void {
  response.writeHead(status, { "Content-Type": "application/json" }).end(`${JSON.stringify({ message })}\n`);
}

function sendFile(request: IncomingMessage, response: ServerResponse, file: PageFile): void {
  const isPacked = /\bgzip\b/.test(String(request.headers["accept-encoding"] ?? ""));
  const same = { ETag: file.tag, "Cache-Control": "no-cache", Vary: "Accept-Encoding" };
  if (request.headers["if-none-match"] === file.tag) {
    response.writeHead(304, same).end();
    return;
  }
  const body = isPacked ? file.packed : file.plain;
  response.writeHead(200, {
    ...same,
    "Content-Type": file.type,
    "Content-Length": body.length,
    ...(isPacked ? { "Content-Encoding": "gzip" } : {}),
  });
  response.end(request.method === "HEAD" ? undefined : body);
}

/** Sends a line for each message until either side ends the connection. Never rejects. */
async function live(daemon: Daemon, response: ServerResponse, stop: AbortSignal): Promise<void> {
  const gone = new AbortController();
  const end = () => gone.abort(new Error("the page was closed"));
  response.once("close", end);
  response.once("error", end);
  response.writeHead(200, { "Content-Type": "application/x-ndjson", "Cache-Control": "no-store" });
  const report = (message: Message) => {
    if (response.writableLength > maximumWaitingBytes) response.destroy();
    else response.write(`${JSON.stringify(message)}\n`);
  };
  const quiet = setInterval(() => report({ kind: "quiet" }), quietMs);
  try {
    await follow(daemon, report, AbortSignal.any([gone.signal, stop]));
  } catch (error) {
    report({ kind: "lost", why: messageOf(error) });
  } finally {
    clearInterval(quiet);
    response.end();
  }
}
