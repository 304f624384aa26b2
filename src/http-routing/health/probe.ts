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
  const { backend, routes, tasks } = route;
  const { protocol } = backend.options;
  const url = URL.parse(`http://${routes.find((name) => !name.startsWith("*")) ?? ""}`);
  if (url === null || protocol === "h2c") return { kind: "unknown" };
  if (backend.stripped !== "/") url.pathname = "/";
  const requests = tasks
    .slice(0, maxTasks)
    .map((task) => failureAt(deps, { task, url, isTls: protocol === "https" }, signal));
  const failures = (await Promise.allSettled(requests)).flatMap((one) =>
    one.status === "fulfilled" ? [one.value] : [],
  );
  if (failures.length === 0) return { kind: "unknown" };
  if (failures.includes(undefined)) return { kind: "works" };
  return { kind: "fails", reason: `GET ${url.pathname} gets ${failures[0]}` };
}

/** Undefined if the page works. Rejects if the task accepts no connection, which HAProxy notices itself. */
async function failureAt(
  { openSocket, clock }: ProbeDeps,
  { task, url, isTls }: { readonly task: ProxyServer; readonly url: URL; readonly isTls: boolean },
  signal: AbortSignal,
): Promise<string | undefined> {
  const timeout = clock.timeout(timeoutMs);
  const until = AbortSignal.any([signal, timeout]);
  using stack = new DisposableStack();
  const socket = stack.adopt(openSocket(), (one) => one.destroy()).on("error", () => {});
  await once(socket.connect(task.port, task.address), "connect", { signal: until });
  // HAProxy does not check a task's certificate either.
  const createConnection = () => (isTls ? connect({ socket, rejectUnauthorized: false }) : socket);
  try {
    const headers = { host: url.host, "user-agent": "weft-health" };
    const response = await fetchStream({ url, headers, createConnection }, until);
    response.destroy();
    return (response.statusCode ?? 0) < 500 ? undefined : `status ${response.statusCode}`;
  } catch (error) {
    if (timeout.aborted) return `no response within ${timeoutMs / 1000} s`;
    // A task with TLS may refuse this client, but not HAProxy.
    if (isTls) throw error;
    return "its connection closed";
  }
}
