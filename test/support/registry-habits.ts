// A server in front of a real registry. Its switches imitate what hosted registries, aliases and mirrors do.
import { once } from "node:events";
import { createServer, type IncomingMessage, type RequestListener, request, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import type { Registry } from "./images-world.ts";

export interface Habits {
  /**
   * The status of a successful PATCH. Amazon ECR: 201 (github.com/aws/containers-roadmap/issues/2831). Pulp: 204
   * (github.com/pulp/pulp_container/issues/2199).
   */
  readonly patchStatus?: number;
  /** The status of `/v2/`. dockerd goes on after any (`PingV2Registry` in moby's registry/auth.go). */
  readonly pingStatus?: number;
  /**
   * Requires `habitLogin`, exchanged for a token, and makes the token server's response. Docker Hub sends the token as
   * both `token` and `access_token` (github.com/AllexVeldman/pyoci/pull/321). Go's decoder reads null as a missing
   * field.
   */
  readonly tokenAnswer?: (token: string) => object;
  /**
   * Redirects every request to this registry, as vanity names do (github.com/containerd/containerd/issues/5503,
   * github.com/containers/image/pull/645).
   */
  readonly aliasOf?: Registry;
  /** Redirects downloads to this storage, which must not get the credentials (github.com/moby/moby/issues/13649). */
  readonly blobsAt?: Registry;
  /** Answers everything with a page. dockerd then leaves a mirror (`continueOnError` in moby's distribution/errors.go). */
  readonly sendsHtml?: boolean;
  /** Changes a byte of this blob. dockerd then leaves a mirror too. */
  readonly damagedBlob?: string;
  /** Refuses connections for a moment after sending this blob. dockerd retries (`retryOnError` in the same file). */
  readonly restartsAfter?: string;
  /** Speaks TLS. Go trusts any certificate of the chain that is in `certs.d` (`Verify` in crypto/x509). */
  readonly tls?: { readonly cert: Buffer; readonly key: Buffer };
}

export const habitLogin = { username: "ann", password: "secret", identityToken: "", serverAddress: "" };
const token = "granted";
const restartMs = 500;

export interface HabitRegistry extends Registry {
  /** The `Authorization` headers that it got. */
  readonly authorizations: readonly string[];
}

export async function withHabits(registry: Registry, habits: Habits): Promise<HabitRegistry> {
  const authorizations: string[] = [];
  let restart: NodeJS.Timeout | undefined;
  const listener: RequestListener = (incoming, response) => {
    const { url: path = "", headers } = incoming;
    if (headers.authorization !== undefined) authorizations.push(headers.authorization);
    if (habits.restartsAfter !== undefined && path.endsWith(habits.restartsAfter) && restart === undefined) {
      server.close();
      response.setHeader("connection", "close");
      restart = setTimeout(() => server.listen(port, "127.0.0.1"), restartMs);
    }
    if (answersItself(incoming, response, { habits, url })) incoming.resume();
    else forward(incoming, response, { habits, registry }).catch(() => response.destroy());
  };
  const server = habits.tls === undefined ? createServer(listener) : createTlsServer(habits.tls, listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const host = `127.0.0.1:${port}`;
  const url = `${habits.tls === undefined ? "http" : "https"}://${host}`;
  return {
    host,
    url,
    authorizations,
    async [Symbol.asyncDispose]() {
      clearTimeout(restart);
      server.close();
      server.closeAllConnections();
    },
  };
}

function answersItself(
  { url: path = "", method, headers }: IncomingMessage,
  response: ServerResponse,
  { habits, url }: { readonly habits: Habits; readonly url: string },
): boolean {
  const { aliasOf, blobsAt, pingStatus, tokenAnswer } = habits;
  const basic = `Basic ${btoa(`${habitLogin.username}:${habitLogin.password}`)}`;
  if (habits.sendsHtml === true) response.writeHead(200, { "content-type": "text/html" }).end("<html>Sign in</html>");
  else if (aliasOf !== undefined) response.writeHead(307, { location: aliasOf.url + path }).end();
  else if (path === "/v2/" && pingStatus !== undefined) response.writeHead(pingStatus).end();
  else if (tokenAnswer !== undefined && path.startsWith("/token")) {
    if (headers.authorization === basic) response.end(JSON.stringify(tokenAnswer(token)));
    else response.writeHead(401).end("{}");
  } else if (tokenAnswer !== undefined && headers.authorization !== `Bearer ${token}`) {
    response.writeHead(401, { "www-authenticate": `Bearer realm="${url}/token"` }).end("{}");
  } else if (blobsAt !== undefined && method === "GET" && path.includes("/blobs/")) {
    response.writeHead(307, { location: blobsAt.url + path }).end();
  }
  return response.headersSent;
}

async function forward(
  incoming: IncomingMessage,
  response: ServerResponse,
  { habits, registry }: { readonly habits: Habits; readonly registry: Registry },
): Promise<void> {
  const { method, url: path = "", headers } = incoming;
  const sent = incoming.pipe(request(registry.url + path, { method, headers }));
  const [answer] = (await once(sent, "response")) as [IncomingMessage];
  const body = await buffer(answer);
  if (habits.damagedBlob !== undefined && path.endsWith(habits.damagedBlob)) body[0] = ~(body[0] ?? 0);
  const { statusCode = 502 } = answer;
  const status = method === "PATCH" && statusCode === 202 ? (habits.patchStatus ?? statusCode) : statusCode;
  const { connection: _, ...passed } = answer.headers;
  response.writeHead(status, { ...passed, connection: "close" }).end(body);
}
