import { mkdtemp, rm } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "../../lib/base/log.ts";
import type { AnyFeature, Feature } from "../../swarm/feature/mod.ts";
import { type FakeModules, fakeModules } from "./fake.ts";
import type { ApiSettings } from "./modules.ts";
import { type ApiOptions, openApi } from "./server.ts";

/** An API server with fake modules on its own socket, for tests. */
export interface ApiFixture extends AsyncDisposable {
  readonly modules: FakeModules;
  readonly socketPath: string;
  /** Sends raw bytes and keeps the socket open. */
  open(bytes: string | Uint8Array): Client;
  /** Sends a request that ends the connection. Returns status, headers and body. */
  request(method: string, path: string, body?: unknown, headers?: Readonly<Record<string, string>>): Promise<Response>;
}

export interface Response {
  readonly status: number;
  readonly head: string;
  readonly text: string;
  json<T = Record<string, unknown>>(): T;
}

/** A connection as a client sees it. */
export class Client {
  readonly socket: Socket;
  received = "";
  ended = false;

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on("data", (chunk: Buffer) => {
      this.received += chunk.toString("latin1");
    });
    socket.on("end", () => {
      this.ended = true;
    });
    socket.on("error", () => {
      this.ended = true;
    });
    socket.on("close", () => {
      this.ended = true;
    });
  }

  /** Waits until the received data matches. */
  async until(pattern: RegExp | "end", timeoutMs = 60_000): Promise<string> {
    const deadline = Date.now() + timeoutMs;
    while (pattern === "end" ? !this.ended : !pattern.test(this.received)) {
      if (Date.now() > deadline) throw new Error(`waited for ${pattern}, got ${JSON.stringify(this.received)}`);
      await new Promise((done) => setTimeout(done, 2));
    }
    return this.received;
  }
}

interface FixtureOptions extends Pick<ApiOptions, "headTimeoutMs" | "maxDiscardedBytes"> {
  readonly settings?: Partial<ApiSettings>;
  /** They are not started. */
  readonly features?: readonly AnyFeature[];
}

export async function openFixture(options: FixtureOptions = {}): Promise<ApiFixture> {
  const { settings, features, ...limits } = options;
  const directory = await mkdtemp(join(tmpdir(), "weft-api-"));
  const socketPath = join(directory, "sock");
  const modules = fakeModules(settings, features as readonly Feature[] | undefined);
  const api = await openApi(
    {
      modules,
      listeners: [{ kind: "unix", path: socketPath, group: "" }],
      log: silentLog,
      ...limits,
    },
    new AbortController().signal,
  );
  const open = (bytes: string | Uint8Array) => {
    const client = new Client(connect({ path: socketPath, allowHalfOpen: true }));
    client.socket.write(bytes);
    return client;
  };
  return {
    modules,
    socketPath,
    open,
    async request(method, path, body, headers = {}) {
      const text = body === undefined ? "" : typeof body === "string" ? body : JSON.stringify(body);
      const lines = Object.entries({
        Host: "docker",
        Connection: "close",
        ...(body === undefined
          ? {}
          : { "Content-Type": "application/json", "Content-Length": Buffer.byteLength(text) }),
        ...headers,
      }).map(([name, value]) => `${name}: ${value}\r\n`);
      const client = open(`${method} ${path} HTTP/1.1\r\n${lines.join("")}\r\n${text}`);
      await client.until("end");
      client.socket.destroy();
      return parseResponse(client.received);
    },
    async [Symbol.asyncDispose]() {
      await api[Symbol.asyncDispose]();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

function parseResponse(received: string): Response {
  const at = received.indexOf("\r\n\r\n");
  const head = received.slice(0, at);
  const text = received.slice(at + 4);
  return {
    status: Number(/^HTTP\/1\.1 (\d+)/.exec(head)?.[1]),
    head,
    text,
    json: <T>() => JSON.parse(text) as T,
  };
}
