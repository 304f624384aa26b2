import { existsSync, readFileSync } from "node:fs";
import type { Agent, AgentOptions, ClientRequest, IncomingMessage, RequestOptions } from "node:http";
import { homedir } from "node:os";
import { join } from "node:path";
import querystring from "node:querystring";
import type { Duplex } from "node:stream";
import type { SecureContextOptions } from "node:tls";
import { EngineError, messageOf } from "../../lib/base/errors.ts";
import { installation } from "../../lib/base/installation.ts";
import { pathExists } from "../../lib/base/missing.ts";
import { http, loadHttps } from "../../lib/base/node-http.ts";
import { shownUrl } from "../../lib/base/shown-url.ts";
import { quoteForShell, sshArguments } from "../../lib/base/ssh.ts";
import { hostPaths, permittedSocket } from "../host/socket/mod.ts";
import { DaemonConnections } from "../ssh/mod.ts";
import { contextIn, currentContext, type DaemonAddress, type Environment, type KnownSwarm } from "./context.ts";

/** The address of a daemon, and how to connect to it. */
export interface Endpoint {
  /** The address as people write it. */
  readonly name: string;
  /** The path of a unix socket or a named pipe. */
  readonly socketPath?: string;
  readonly swarm?: KnownSwarm | undefined;
  /** Opens a connection over ssh. */
  readonly connect?: () => Duplex;
  /** Sends a request. The connection stays open until either side ends it. */
  readonly request: (options: RequestOptions, onResponse: (response: IncomingMessage) => void) => ClientRequest;
}

const dockerSocket = process.platform === "win32" ? "//./pipe/docker_engine" : "/var/run/docker.sock";

/** All requests share these. An agent of its own would leave an idle connection open for each. */
const plainAgent = new http.Agent({ keepAlive: true });
let tlsAgent: Agent | undefined;

/**
 * Finds the daemon that the docker command would call. But on a host with a weftd it is that one, whatever the current
 * context is. The client package always follows the context, because Docker Desktop has a local socket too.
 */
export function endpointOf(environment: Environment): Endpoint {
  const address = addressInVariables(environment) ?? contextIn(environment);
  if (address !== undefined) return endpointAt(address);
  if (installation === "client") {
    const current = currentContext(environment);
    return current === undefined ? socketAt(dockerSocket) : endpointAt(current);
  }
  const own = permittedSocket() ?? hostPaths.socket;
  // Beside a checkout, Docker's socket is that of the user's own Docker, and `weft setup` has chosen the context.
  const sockets = installation === "checkout" ? [own] : [own, dockerSocket];
  const local = sockets.find((path) => existsSync(path));
  const current = local === undefined ? currentContext(environment) : undefined;
  return current === undefined ? socketAt(local ?? own) : endpointAt(current);
}

function addressInVariables(environment: Environment): DaemonAddress | undefined {
  const address = environment["DOCKER_HOST"] ?? "";
  if (address === "") return undefined;
  // As in the docker command, any value means yes, even "0".
  const isVerified = (environment["DOCKER_TLS_VERIFY"] ?? "") !== "";
  const isTls = isVerified || (environment["DOCKER_TLS"] ?? "") !== "";
  const directory = environment["DOCKER_CERT_PATH"] || join(homedir(), ".docker");
  const tls = { directory, isVerified, hasOwnAuthority: isVerified };
  return { address, source: "DOCKER_HOST", ...(isTls && { tls }) };
}

export function endpointAt({ address, source, tls, swarm }: DaemonAddress): Endpoint {
  const [, path] = /^(?:unix|npipe):\/\/(.*)$/.exec(address) ?? [];
  if (path !== undefined) return socketAt(path);
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url?.protocol === "ssh:" && url.hostname !== "" && url.password === "") return overSsh(url, swarm);
  if (url?.protocol !== "tcp:") {
    const known = "unix://PATH, tcp://HOST:PORT or ssh://USER@HOST";
    throw new EngineError("invalid", `${source} is "${shownUrl(address)}": expected ${known}`);
  }
  const host = withoutBrackets(url.hostname);
  const port = url.port === "" ? (tls === undefined ? 2375 : 2376) : Number(url.port);
  const name = `${url.hostname}:${port}`;
  if (tls === undefined) return plain(name, { host, port });
  const secure = { ...filesIn(tls), rejectUnauthorized: tls.isVerified };
  const https = loadHttps();
  tlsAgent ??= new https.Agent({ keepAlive: true });
  return {
    name,
    request: (options, onResponse) => https.request({ ...options, host, port, ...secure, agent: tlsAgent }, onResponse),
  };
}

/** An IPv6 address has brackets only in a URL. */
function withoutBrackets(hostname: string): string {
  return hostname.replace(/^\[(.*)\]$/, "$1");
}

/** Connects by ssh as the docker command does: the docker command on the other host connects to its daemon. */
function overSsh(url: URL, swarm: KnownSwarm | undefined): Endpoint {
  const path = querystring.unescape(url.pathname);
  const socket = path.length > 1 ? ["--host", quoteForShell(`unix://${path}`)] : [];
  const login = sshArguments(url, (swarm?.managers.length ?? 0) > 1 ? failoverSeconds : undefined);
  const command = ["docker", ...socket, "system", "dial-stdio"];
  const endpoint = sshEndpoints.getOrInsertComputed(url.href, () => {
    const connections = new DaemonConnections({ login, command, socketPath: path.length > 1 ? path : dockerSocket });
    return sshEndpoint(url.href, () => connections.connect());
  });
  return { ...endpoint, swarm };
}

/** How long ssh tries to connect to a manager if there are others. */
const failoverSeconds = 10;

/** A command's requests to one address share a session, and the idle connections in it. */
const sshEndpoints = new Map<string, Endpoint>();

function sshEndpoint(name: string, connect: () => Duplex): Endpoint {
  const agentOf = (limits: AgentOptions) =>
    Object.assign(new http.Agent({ keepAlive: true, ...limits }), { createConnection: connect });
  // Each connection may be a session, of which sshd allows few. Streams cannot wait for each other.
  const [calls, streams] = [agentOf({ maxSockets: 3 }), agentOf({ maxFreeSockets: 1 })];
  return {
    name,
    connect,
    request: (wanted, onResponse) => http.request({ ...wanted, agent: wanted.timeout ? calls : streams }, onResponse),
  };
}

const socketAt = (socketPath: string) => ({ ...plain(socketPath, { socketPath }), socketPath });

function plain(name: string, address: RequestOptions): Endpoint {
  return {
    name,
    request: (options, onResponse) => http.request({ ...options, ...address, agent: plainAgent }, onResponse),
  };
}

/**
 * Reads the certificates. A client may have none of its own.
 * @throws {EngineError} `invalid` if a file that is needed cannot be read.
 */
function filesIn({ directory, hasOwnAuthority }: NonNullable<DaemonAddress["tls"]>): SecureContextOptions {
  const read = (name: string, isNeeded: boolean) => {
    const path = join(directory, name);
    try {
      return isNeeded || pathExists(path) ? readFileSync(path) : undefined;
    } catch (error) {
      const where = "the files of DOCKER_CERT_PATH, or else ~/.docker, are ca.pem, cert.pem and key.pem";
      throw new EngineError("invalid", `cannot read ${path}: ${messageOf(error)}; ${where}`, { cause: error });
    }
  };
  const [ca, cert, key] = [read("ca.pem", hasOwnAuthority), read("cert.pem", false), read("key.pem", false)];
  return { ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) };
}
