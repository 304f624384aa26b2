// A manager's side: passes a request to the node of a task, and makes a reply of the response. That is another host's
// data, so only the statuses and headers that these routes have are passed on.

import { Readable, type Writable } from "node:stream";
import * as z from "zod";
import { deliver } from "../../../../lib/api/backpressure.ts";
import { type Call, json, jsonBytes, type Reply } from "../../../../lib/api/call.ts";
import { formatVersion } from "../../../../lib/api/version.ts";
import { messageOf } from "../../../../lib/base/errors.ts";
import { parseForeignJson } from "../../../../lib/base/json.ts";
import { encodeFrame, type Hijacked } from "../../../../lib/wire/http/mod.ts";
import { isOneOff } from "../../../../swarm/shared/mod.ts";
import { shownHeaders } from "../../authorization.ts";
import { readBody } from "../../body.ts";
import { anyTaskHeader } from "../../contract/mod.ts";
import type { ApiModules, Route } from "../../modules.ts";
import { locateContainer, locateExec, type RemoteTarget, remoteExecId } from "./locate.ts";
import { callNode, type NodeCall } from "./node-call.ts";
import { isAboutExec, isCapture, isForOneOff, isForwarded, nameOf } from "./routes.ts";

/** The longest response is the table of `docker top`. */
const maxResponseBytes = 32 * 1024 * 1024;

const responseHead = z.object({
  kind: z.enum(["json", "empty", "stream", "hijack"]),
  status: z.literal([200, 201]),
  isRaw: z.boolean(),
  headers: z.object({
    "Content-Type": z
      .string()
      .regex(/^application\/(?:json|x-tar|vnd\.docker\.(?:raw|multiplexed)-stream)$/)
      .exactOptional(),
    "X-Docker-Container-Path-Stat": z.base64().exactOptional(),
  }),
});

const anyObject = z.record(z.string(), z.unknown());
const createdId = z.string().regex(/^[0-9a-f]{64}$/);

interface Forwarded {
  readonly route: Route;
  readonly call: Call;
  readonly target: RemoteTarget;
}

/** Lets a route work for tasks on other nodes, if it is one of those that may. */
export function withRemoteTasks(route: Route): Route {
  if (!isForwarded(route)) return route;
  const { path, handle, hijack, ...unchanged } = route;
  const locate = async ({ params, headers }: Call, modules: ApiModules) => {
    const term = params["id"] ?? "";
    if (isAboutExec(route)) return await locateExec(modules, term);
    const isWeftExec = path.endsWith("/exec") && headers[anyTaskHeader] === "1";
    const isRequested = isWeftExec || isCapture(route);
    const target = await locateContainer(modules, { term, isRequested });
    return isForOneOff(route) && !isOneOff(target?.task.serviceAnnotations) ? undefined : target;
  };
  if (handle !== undefined) {
    return {
      ...unchanged,
      path,
      async handle(call, modules) {
        const target = await locate(call, modules);
        if (target === undefined) return await handle(call, modules);
        const forwarded = { route, call, target };
        return await replyOf(forwarded, await send(forwarded, modules), modules);
      },
    };
  }
  return {
    ...unchanged,
    path,
    async hijack(call, modules, accept) {
      const target = await locate(call, modules);
      if (target === undefined) return await hijack(call, modules, accept);
      const forwarded = { route, call, target };
      const response = await send(forwarded, modules);
      if (response.head.kind !== "hijack") return await replyOf(forwarded, response, modules);
      await join(accept(response.head.isRaw), response);
      return undefined;
    },
  };
}

interface Response extends NodeCall {
  readonly head: z.output<typeof responseHead>;
}

/** Resolves when the response begins. */
async function send({ route, call, target }: Forwarded, modules: ApiModules): Promise<Response> {
  const { method } = route;
  const hasJson = method === "POST" && !/\/(?:resize|attach)$/.test(route.path);
  const body = hasJson ? await call.json() : undefined;
  const path = route.path.replace("{id}", encodeURIComponent(target.id.replace(/^\//, "")));
  const head = {
    taskId: target.task.id,
    method,
    uri: `/v${formatVersion(call.version)}${path}${call.query}`,
    headers: shownHeaders(call.headers),
    json: body === undefined ? undefined : jsonBytes(body),
    manager: modules.host.hostname,
    user: call.user(),
  };
  const nodeCall = await callNode(modules, { task: target.task, head }, call.gone);
  // A body that breaks off does not end the input, because the node would take it for complete.
  if (method === "PUT") call.body.on("error", () => {}).pipe(nodeCall.input);
  else if (route.hijack === undefined) nodeCall.input.end();
  try {
    const parsed = responseHead.safeParse((await nodeCall.responses.next()).value?.head);
    if (!parsed.success) throw nodeCall.failure("it has an unknown status or header");
    return { ...nodeCall, head: parsed.data };
  } finally {
    // The server discards the rest.
    if (method === "PUT") call.body.destroy();
  }
}

async function replyOf(forwarded: Forwarded, response: Response, modules: ApiModules): Promise<Reply> {
  const { kind, status, headers } = response.head;
  switch (kind) {
    case "empty":
      return { kind, status, headers };
    case "stream": {
      const contentType = headers["Content-Type"] ?? "application/octet-stream";
      return { kind, contentType, headers, run: (out) => copy(response, out) };
    }
    case "json":
      return json(await withCheckedIds(forwarded, response, modules), status);
    case "hijack":
      throw response.failure("it takes the connection over");
  }
}

/** Clients use the ids in a response for their next requests, so these must lead to the same task. */
async function withCheckedIds({ route, target }: Forwarded, response: Response, modules: ApiModules): Promise<object> {
  const value = await objectOf(response);
  switch (nameOf(route)) {
    case "GET /containers/{id}/json": {
      const found = await locateContainer(modules, { term: String(value["Id"]), isRequested: true });
      if (found?.task.id !== target.task.id) throw response.failure("it describes another container");
      return value;
    }
    case "POST /containers/{id}/exec": {
      const id = createdId.safeParse(value["Id"]);
      if (!id.success) throw response.failure("it has no exec ID");
      return { Id: remoteExecId({ ...target, id: id.data }) };
    }
    case "GET /exec/{id}/json":
      return { ...value, ID: remoteExecId(target) };
    default:
      return value;
  }
}

async function objectOf({ responses, failure }: Response): Promise<Readonly<Record<string, unknown>>> {
  const bytes = await readBody(
    Readable.from(responses).map(({ data }) => data),
    maxResponseBytes,
  );
  try {
    return anyObject.parse(parseForeignJson(bytes.toString()));
  } catch {
    throw failure("it is not a JSON object");
  }
}

async function copy({ responses }: Response, out: Writable): Promise<void> {
  for await (const { data } of responses) if (!(await deliver(out, data))) return;
}

async function join(connection: Hijacked, response: Response): Promise<void> {
  const { stream } = connection;
  stream.pipe(response.input);
  try {
    await copy(response, stream);
  } catch (error) {
    // An end without a message would look like complete output. A frame of stream 3 makes the client fail.
    const text = messageOf(error);
    stream.write(response.head.isRaw ? `\r\n${text}\r\n` : encodeFrame(3, Buffer.from(text)));
  }
  stream.unpipe(response.input);
  connection.end();
}
