import { existsSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { addAbortSignal } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout } from "node:timers/promises";
import { EngineError, messageOf, toErrorCode } from "../../lib/base/errors.ts";
import { allVisible, visible } from "../../lib/base/foreign-text.ts";
import { installation } from "../../lib/base/installation.ts";
import { parseJsonObject } from "../../lib/base/json.ts";
import { hostPaths } from "../host/socket/mod.ts";
import { withDockerRelay } from "../ssh/mod.ts";
import { chooseManager, type ManagerInfo } from "./choose-manager.ts";
import type { Environment } from "./context.ts";
import { type Endpoint, endpointOf } from "./endpoint.ts";
import { leaveOwnContext } from "./own-context.ts";

export const responseTimeoutMs = 30_000;
/** How long weftd may take to restart. A host with many containers can need this long. */
export const restartTimeoutMs = 120_000;
const retryMs = 100;

/**
 * Sends a request to the weftd in DOCKER_HOST or on this host. It is a POST if there is a body.
 * @throws {EngineError} with the daemon's message.
 */
export async function callDaemon(
  path: string,
  environment: Environment,
  signal: AbortSignal,
  body?: object,
): Promise<unknown> {
  const wanted = body === undefined ? { path } : { path, json: body };
  return await responseOf(await sendToDaemon({ ...wanted, timeoutMs: responseTimeoutMs }, environment, signal));
}

export interface DaemonRequest {
  readonly method?: string;
  readonly path: string;
  /** This is sent by POST, and so is `body`. */
  readonly json?: object;
  readonly body?: NodeJS.ReadableStream;
  readonly headers?: Readonly<Record<string, string>>;
  /** The request fails if nothing is received for this long. */
  readonly timeoutMs?: number;
}

/** The same as `callDaemon`, but returns the response as a stream. */
export async function sendToDaemon(
  wanted: DaemonRequest,
  environment: Environment,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const endpoint = await reach(wanted, environment, signal);
  return await forgettingLogin(environment, sendToEndpoint(wanted, endpoint, signal));
}

/** These save or replace the state of one host, so no other may stand in for it. */
const hostStatePaths = /^\/weft\/(backup|restore)\b/;

/** The manager that this process has chosen, by the configured one. */
const logins = new Map<string, Promise<Endpoint>>();

let contextChecked: Promise<void> | undefined;

/** Precedes all that may run the docker command on this host. Only a host with a weftd can have a context that calls itself. */
async function checkOwnContext(): Promise<void> {
  if (!existsSync(hostPaths.socket)) return;
  contextChecked ??= leaveOwnContext();
  await contextChecked;
}

/** Finds the daemon for a request. */
async function reach(
  wanted: Pick<DaemonRequest, "path" | "timeoutMs">,
  environment: Environment,
  signal: AbortSignal,
): Promise<Endpoint> {
  if (endpointOf(environment).name.startsWith("ssh://")) await checkOwnContext();
  const own = endpointOf(environment);
  const { swarm } = own;
  const hasOthers = own.name.startsWith("ssh://") && swarm !== undefined && swarm.managers.length > 1;
  if (!hasOthers || hostStatePaths.test(wanted.path)) return own;

  const request = { path: "/info", timeoutMs: wanted.timeoutMs || 2 * responseTimeoutMs };
  const readInfo = async (at: Endpoint) => (await responseOf(await sendToEndpoint(request, at, signal))) as ManagerInfo;
  const choose = () => chooseManager(own, { swarm, readInfo }, signal);
  return await forgettingLogin(environment, logins.getOrInsertComputed(own.name, choose));
}

/** After a failure the next request looks for a manager again. The failed one is not repeated, because it may have run. */
async function forgettingLogin<Result>(environment: Environment, request: Promise<Result>): Promise<Result> {
  try {
    return await request;
  } catch (error) {
    if (!(error instanceof EngineError) || error.code === "unavailable") logins.delete(endpointOf(environment).name);
    throw error;
  }
}

/** The environment in which the docker command uses the same manager and the same login as this process. */
export async function dockerEnvironment(environment: Environment, signal: AbortSignal): Promise<Environment> {
  await checkOwnContext();
  const { name, connect } = await reach({ path: "/build" }, environment, signal);
  if (connect === undefined) return environment;
  const other = name !== endpointOf(environment).name && { DOCKER_HOST: name, DOCKER_CONTEXT: undefined };
  return await withDockerRelay({ ...environment, ...other }, { url: new URL(name), connect });
}

export async function sendToEndpoint(
  wanted: DaemonRequest,
  endpoint: Endpoint,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const reply = await send(endpoint, wanted, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    throw unreachable(endpoint, error);
  });
  if (reply.statusCode !== undefined && reply.statusCode < 300) return reply;
  throw await refusalIn(reply, { endpoint, path: wanted.path });
}

/**
 * Sends a POST that turns its connection into a byte stream, as `docker attach` does. `signal` also closes the stream.
 * @throws {EngineError} with the daemon's message.
 */
export async function upgradeAtDaemon(
  path: string,
  environment: Environment,
  signal: AbortSignal,
  json?: object,
): Promise<Socket> {
  const endpoint = await reach({ path }, environment, signal);
  const upgrading = new Promise<Socket>((resolve, reject) => {
    const body = json === undefined ? "" : JSON.stringify(json);
    const type = json && { "content-type": "application/json" };
    const headers = { connection: "Upgrade", upgrade: "tcp", "content-length": Buffer.byteLength(body), ...type };
    const request = endpoint.request({ path, method: "POST", headers, signal }, (reply) => {
      refusalIn(reply, { endpoint, path }).then(reject, reject);
    });
    request.on("upgrade", (_reply, socket, head) => {
      socket.allowHalfOpen = true;
      if (head.length > 0) socket.unshift(head);
      resolve(addAbortSignal(signal, socket.setNoDelay(true)));
    });
    request.on("error", (error) => reject(unreachable(endpoint, error)));
    request.end(body);
  });
  return await forgettingLogin(environment, upgrading);
}

function unreachable(endpoint: Endpoint, cause: unknown): EngineError {
  return new EngineError("unavailable", `Cannot reach weftd at ${endpoint.name}: ${reasonOf(cause, endpoint)}`, {
    cause,
  });
}

async function refusalIn(reply: IncomingMessage, request: { endpoint: Endpoint; path: string }): Promise<EngineError> {
  const text = await textOf(reply);
  const { message, code } = parseJsonObject(text);
  // compat: dockerd and weftd report a path that they do not know by this text alone.
  if (code === undefined && reply.statusCode === 404 && /page not found/.test(text)) {
    return new EngineError(
      "unsupported",
      `The daemon at ${request.endpoint.name} is not weftd, or is an older version without ${request.path}`,
    );
  }
  // Errors of Docker's API have no code.
  const byStatus = reply.statusCode === 404 ? "not-found" : "internal";
  return new EngineError(
    typeof code === "string" ? toErrorCode(code) : byStatus,
    visible(typeof message === "string" ? message : `status ${reply.statusCode}`),
  );
}

/** The client has no weftd beside it, so a local daemon is seldom the one that its user means. */
const clientAdvice = "name a Weft host with DOCKER_HOST=ssh://USER@HOST or 'docker context use'";
const startAdvice =
  installation === "client" ? clientAdvice : "start weftd with 'weft up', or set DOCKER_HOST to another daemon";

function reasonOf(error: unknown, { name }: Endpoint): string {
  switch ((error as NodeJS.ErrnoException).code) {
    case "ENOENT":
      return `weftd is not running, because its socket does not exist; ${startAdvice}`;
    case "ECONNREFUSED":
      return `nothing listens there; ${startAdvice}`;
    case "ECONNRESET":
      return name.startsWith("ssh://")
        ? "ssh exited; check that you can log in there, and that 'docker version' works"
        : "it closed the connection; it may be restarting";
    case "EACCES":
      return "permission denied; use sudo, or join the socket's group";
    default:
      return messageOf(error);
  }
}

/**
 * Parses a JSON response. Control characters are made visible, because others may have written parts of the response,
 * and a terminal would obey them.
 */
export async function responseOf(reply: IncomingMessage): Promise<unknown> {
  return allVisible<unknown>(JSON.parse((await textOf(reply)) || "{}"));
}

/** Parses a response that has JSON in each line. */
export async function* jsonLines(stream: IncomingMessage): AsyncGenerator<unknown> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) if (line !== "") yield JSON.parse(line) as unknown;
  }
}

/**
 * Waits for a weftd that restarts after its response. The old one keeps the connection open until it ends.
 * @throws if the new one does not answer in time.
 */
export async function restartOf(
  socket: Socket,
  environment: Environment,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  // Without this call the process would end here, because idle connections do not keep it alive.
  socket.ref();
  if (!socket.closed) await new Promise((resolve) => socket.once("close", resolve));
  const end = performance.now() + timeoutMs;
  for (;;) {
    try {
      await textOf(
        await sendToEndpoint({ path: "/info", timeoutMs: responseTimeoutMs }, endpointOf(environment), signal),
      );
      return;
    } catch (error) {
      if (signal.aborted || performance.now() > end) throw error;
      await setTimeout(retryMs, undefined, { signal });
    }
  }
}

async function textOf(reply: IncomingMessage): Promise<string> {
  return Buffer.concat(await Array.fromAsync(reply as AsyncIterable<Buffer>)).toString("utf8");
}

function send(endpoint: Endpoint, wanted: DaemonRequest, signal: AbortSignal): Promise<IncomingMessage> {
  const { path, json, body, timeoutMs = 0 } = wanted;
  const headers = { ...wanted.headers, ...(json === undefined ? {} : { "content-type": "application/json" }) };
  const { method = json === undefined && body === undefined ? "GET" : "POST" } = wanted;
  return new Promise((resolve, reject) => {
    const requesting = endpoint.request({ path, method, headers, signal, timeout: timeoutMs }, resolve);
    requesting.on("timeout", () => requesting.destroy(new Error(`no answer in ${timeoutMs / 1000} s`)));
    requesting.on("error", (error: NodeJS.ErrnoException) => {
      // The daemon may have closed an idle connection just now, as in a restart. Only a GET may run twice.
      const isRepeatable = error.code === "EPIPE" || (error.code === "ECONNRESET" && method === "GET");
      if (requesting.reusedSocket && isRepeatable && body === undefined) resolve(send(endpoint, wanted, signal));
      else reject(error);
    });
    if (body === undefined) requesting.end(json === undefined ? undefined : JSON.stringify(json));
    // The error is delayed, because a refusal may arrive before the body was sent. That is more useful than the broken
    // pipe.
    else pipeline(body, requesting).catch((error: unknown) => setTimeout(retryMs).then(() => reject(error)));
  });
}
