// The routes of the API that stream a request or a response, or take the connection over.
import { once } from "node:events";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { connect, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { pack } from "tar-stream";
import { type Cut, ignore, leave, sentPart, type Target } from "./cut.ts";

/** The names of the things that the routes work on. */
export interface World {
  readonly socket: string;
  /** A container on the host of `socket`. It and the task keep writing, listen on port 7, and have a volume `data`. */
  readonly container: string;
  readonly service: string;
  /** The service's task on another node. */
  readonly task: { readonly id: string; readonly name: string };
  /** A small image that is in a registry too. */
  readonly image: string;
  /** The location of the swarm's backups. */
  readonly repository: string;
}

export interface ApiRequest {
  readonly method: string;
  readonly uri: string;
  readonly body?: Buffer | object;
  readonly headers?: Readonly<Record<string, string>>;
  /** The input of a connection that is taken over. */
  readonly input?: Buffer;
}

export async function apiTargets(world: World): Promise<readonly Target[]> {
  const { socket, container, service, task, image } = world;
  const route = (name: string, request: Parameters<typeof target>[2], status = 200) =>
    ({ ...target(socket, name, request), status }) satisfies Target;
  const get = (name: string, uri: string) => route(`GET ${name}`, { method: "GET", uri });
  const post = (name: string, uri: string, body: Buffer | object = Buffer.alloc(0), status = 200) =>
    route(`POST ${name}`, { method: "POST", uri, body }, status);

  const input = Buffer.alloc(300_000, "input\n");
  const files = await tarOf({ file: input });
  const saved = await call(socket, { method: "GET", uri: `/images/${image}/get` });
  const backup = await call(socket, { method: "POST", uri: "/weft/backup", body: { volumes: ["data"] } });
  await call(socket, { method: "POST", uri: "/weft/backups/run", body: { names: [] } });
  const copying = await tarOf({ Dockerfile: "FROM toolbox\nCOPY file /\n", file: input });
  const running = await tarOf({ Dockerfile: "FROM toolbox\nRUN seq 100000\n" });
  const exec = (name: string) => async (cut: Cut) => {
    const Tty = cut.variant % 2 === 0;
    // Like dockerd, weftd lets a command go on without its client, so it must end by itself.
    const body = { Cmd: ["timeout", "-s", "KILL", "2", "cat"], Tty, AttachStdin: true, AttachStdout: true };
    const { Id } = JSON.parse(String(await call(socket, { method: "POST", uri: `/containers/${name}/exec`, body })));
    return { method: "POST", uri: `/exec/${Id}/start`, body: { Tty }, input };
  };
  const hijack = (name: string, uri: string) => route(`POST ${name}`, { method: "POST", uri, body: {}, input });

  const ofContainer = (name: string, where: string) => [
    get(`/containers/{id}/logs ${where}`, `/containers/${name}/logs?stdout=1&follow=1&tail=100`),
    get(`/containers/{id}/stats ${where}`, `/containers/${name}/stats`),
    get(`/containers/{id}/archive ${where}`, `/containers/${name}/archive?path=/bin`),
    route(`PUT /containers/{id}/archive ${where}`, {
      method: "PUT",
      uri: `/containers/${name}/archive?path=/tmp`,
      body: files,
    }),
    route(`POST /exec/{id}/start ${where}`, exec(name)),
    hijack(`/weft/containers/{id}/capture ${where}`, `/weft/containers/${name}/capture`),
    hijack(`/weft/forward ${where}`, `/weft/forward?port=7&target=${name === container ? name : service}`),
  ];
  const auth = { "X-Registry-Auth": Buffer.from("{}").toString("base64") };
  const lostSwarm = { repository: { location: world.repository }, advertiseAddress: "127.0.0.1" };
  return [
    ...ofContainer(container, "here"),
    ...ofContainer(task.name, "on another node"),
    hijack("/containers/{id}/attach", `/containers/${container}/attach?stream=1&logs=1&stdin=1&stdout=1`),
    get("/containers/{id}/export", `/containers/${container}/export`),
    post("/containers/{id}/wait", `/containers/${container}/wait`),
    get("/events", "/events?since=1"),
    get("/services/{id}/logs", `/services/${service}/logs?stdout=1&follow=1&tail=100`),
    get("/tasks/{id}/logs", `/tasks/${task.id}/logs?stdout=1&follow=1&tail=100`),
    get("/images/get", "/images/get?names=toolbox"),
    get("/images/{name...}/get", `/images/${image}/get`),
    post("/images/load", "/images/load", saved),
    post("/images/create to import", "/images/create?fromSrc=-&repo=imported", files),
    post("/images/create to pull", `/images/create?fromImage=${image}&tag=latest`),
    route("POST /images/{name...}/push", { method: "POST", uri: `/images/${image}/push`, headers: auth }),
    post("/build with COPY", "/build?nocache=1", copying),
    post("/build with RUN", "/build?nocache=1", running),
    post("/build with BuildKit", "/build?nocache=1&version=2", copying),
    get("/weft/logs", "/weft/logs?stack=cut&follow=1&tail=100"),
    get("/weft/flows", "/weft/flows?follow=1"),
    get("/weft/lookups/live", `/weft/lookups/live?service=${service}`),
    get("/weft/traffic", "/weft/traffic"),
    post("/weft/drain", "/weft/drain", { node: "host1" }),
    post("/weft/deploy/content", "/weft/deploy/content?name=data&node=host2", {
      entries: [],
      overwrite: [],
      mounted: [],
      ownUid: 0,
    }),
    post("/weft/backup", "/weft/backup", { volumes: ["data"] }),
    post("/weft/backup/read", "/weft/backup/read", backup),
    post("/weft/restore/volume", "/weft/restore/volume?name=data&as=restored", backup),
    post("/weft/backups/run", "/weft/backups/run", { names: [] }),
    post("/weft/backups/prune", "/weft/backups/prune"),
    post("/weft/backups/verify", "/weft/backups/verify", { names: [] }),
    post("/weft/volumes/restore", "/weft/volumes/restore", { names: ["data"], dryRun: true }),
    // These two would restart weftd, and a host that is in use refuses them.
    post("/weft/restore", "/weft/restore", backup, 409),
    post("/weft/backups/recover", "/weft/backups/recover", lostSwarm, 409),
  ];
}

function target(path: string, name: string, made: ApiRequest | ((cut: Cut) => Promise<ApiRequest>)): Target {
  const run = async (cut: Cut) => {
    const request = typeof made === "function" ? await made(cut) : made;
    const socket = await openSocket(path);
    // A connection is taken over with `Upgrade`, without it, or without it after another request.
    const hijacking = cut.variant % 3;
    if (request.input !== undefined && hijacking === 0) {
      socket.write(encodeRequest({ method: "HEAD", uri: "/_ping" }));
      await once(socket, "data");
    }
    const upgrade = request.input !== undefined && hijacking === 1 ? { Connection: "Upgrade", Upgrade: "tcp" } : {};
    const responded = statusOf(socket);
    socket.write(sentPart(encodeRequest({ ...request, headers: { ...request.headers, ...upgrade } }), cut));

    const status = cut.phase === "after the response has begun" ? await responded : undefined;
    if (status !== undefined && request.input !== undefined && hijacking !== 0) socket.write(request.input);
    await leave({ socket }, cut);
    return status === 101 ? 200 : status;
  };
  return { name, isHttp2: false, run };
}

export async function openSocket(path: string): Promise<Socket> {
  const socket = connect({ path, allowHalfOpen: true }).on("error", ignore);
  await once(socket, "connect");
  return socket;
}

function statusOf(socket: Socket): Promise<number | undefined> {
  return new Promise((resolve) => {
    socket.once("data", (chunk) => resolve(Number(chunk.toString("latin1", 9, 12))));
    socket.once("end", () => resolve(undefined)).once("close", () => resolve(undefined));
  });
}

function contentOf({ body = Buffer.alloc(0) }: ApiRequest): { readonly type: string; readonly bytes: Buffer } {
  if (Buffer.isBuffer(body)) return { type: "application/x-tar", bytes: body };
  return { type: "application/json", bytes: Buffer.from(JSON.stringify(body)) };
}

export function encodeRequest(request: ApiRequest): Buffer {
  const { type, bytes } = contentOf(request);
  const headers = { Host: "weft", "Content-Type": type, "Content-Length": bytes.length, ...request.headers };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.concat([Buffer.from(`${request.method} ${request.uri} HTTP/1.1\r\n${lines.join("")}\r\n`), bytes]);
}

/** Makes a whole request. @returns the body of its response. */
export async function call(socketPath: string, request: ApiRequest): Promise<Buffer> {
  const { type, bytes } = contentOf(request);
  const options = { socketPath, method: request.method, path: request.uri, headers: { "Content-Type": type } };
  const outgoing = httpRequest({ ...options, agent: false }).end(bytes);
  const [response] = (await once(outgoing, "response")) as [IncomingMessage];
  const body = await buffer(response);
  if (Number(response.statusCode) >= 400) throw new Error(`${request.uri}: ${response.statusCode} ${body}`);
  return body;
}

export function tarOf(files: Readonly<Record<string, string | Buffer>>): Promise<Buffer> {
  const tar = pack();
  for (const [name, content] of Object.entries(files)) tar.entry({ name }, content);
  tar.finalize();
  return buffer(tar as unknown as AsyncIterable<Buffer>);
}
