// Requests a route's front page from its tasks. It bypasses HAProxy, whose sign-ins and redirects would respond instead.

import { once } from "node:events";
import type { Socket } from "node:net";
import { connect } from "node:tls";
import type { Clock } from "../../base/clock.ts";
import { fetchStream } from "../../base/http-client.ts";
import type { ProxyServer } from "../haproxy/server.ts";
import type { Backend } from "../table.ts";
import type { ProbeResult } from "./machine.ts";

export interface WatchedRoute {
  readonly backend: Backend;
  /** Its names, such as `shop.example.com/api`. */
  readonly routes: readonly string[];
  readonly tasks: readonly ProxyServer[];
}

export interface ProbeDeps {
  /** An unconnected TCP socket in the proxy's network namespace. */
  readonly openSocket: () => Socket;
  readonly clock: Clock;
}

const timeoutMs = 8000;
const maxTasks = 4;

/** The front page fails if it does so at every task that accepts a connection. */
export async function probeRoute(deps: ProbeDeps, route: WatchedRoute, signal: AbortSignal): Promise<ProbeResult> {
  const best = await requestFrontPage(deps, route, signal);
  if (best === undefined) return { kind: "unknown" };
  return best.status < 500 ? { kind: "works" } : { kind: "fails", reason: best.text };
}

/** The status of the front page of each route that can be requested. The routes of one backend share a request. */
export async function probePages(deps: ProbeDeps, watched: readonly WatchedRoute[], signal: AbortSignal) {
  const pages = watched.map(async (one) => {
    const best = await requestFrontPage(deps, one, signal);
    return best === undefined ? [] : one.routes.map((route) => ({ route, status: best.status }));
  });
  return (await Promise.all(pages)).flat();
}

/** A task that does not respond has the status that a visitor would get from the proxy. */
interface PageResponse {
  readonly status: number;
  readonly text: string;
}

/** The best response of the tasks. */
async function requestFrontPage(
  deps: ProbeDeps,
  { backend, routes, tasks }: WatchedRoute,
  signal: AbortSignal,
): Promise<PageResponse | undefined> {
  const { protocol, passesTls } = backend.options;
  const url = URL.parse(`http://${routes.find((name) => !name.startsWith("*")) ?? ""}`);
  if (url === null || protocol === "h2c" || passesTls) return undefined;
  if (backend.stripped !== "/") url.pathname = "/";
  const requests = tasks
    .slice(0, maxTasks)
    .map((task) => requestAt(deps, { task, url, isTls: protocol === "https" }, signal));
  const responses = (await Promise.allSettled(requests)).flatMap((one) =>
    one.status === "fulfilled" ? [one.value] : [],
  );
  const [best] = responses.sort((a, b) => a.status - b.status);
  return best && { ...best, text: `GET ${url.pathname} gets ${best.text}` };
}

/** Rejects if the task accepts no connection, which HAProxy notices itself. */
async function requestAt(
  { openSocket, clock }: ProbeDeps,
  { task, url, isTls }: { readonly task: ProxyServer; readonly url: URL; readonly isTls: boolean },
  signal: AbortSignal,
): Promise<PageResponse> {
  const timeout = clock.timeout(timeoutMs);
  const until = AbortSignal.any([signal, timeout]);
  using stack = new DisposableStack();
  const socket = stack.adopt(openSocket(), (one) => one.destroy()).on("error", () => {});
  await once(socket.connect(task.port, task.address), "connect", { signal: until });
  // HAProxy does not check a task's certificate either.
  const createConnection = () => (isTls ? connect({ socket, rejectUnauthorized: false }) : socket);
  try {
    // Applications rely on these headers. Many would only redirect to HTTPS, however broken their pages are.
    const client = socket.localAddress ?? "";
    const forwarded = {
      "x-forwarded-proto": "https",
      "x-forwarded-host": url.host,
      "x-forwarded-for": client,
      "x-real-ip": client,
    };
    const headers = { host: url.host, "user-agent": "weft-health", accept: "*/*", ...forwarded };
    const response = await fetchStream({ url, headers, createConnection }, until);
    response.destroy();
    return { status: response.statusCode ?? 0, text: `status ${response.statusCode}` };
  } catch (error) {
    if (timeout.aborted) return { status: 504, text: `no response within ${timeoutMs / 1000} s` };
    // A task with TLS may refuse this client, but not HAProxy.
    if (isTls) throw error;
    return { status: 502, text: "its connection closed" };
  }
}
