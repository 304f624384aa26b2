// A node's side: runs a request that a manager has forwarded. The node decides by its own list of routes, its own
// containers and its own authorization plugins.
import { addAbortListener } from "node:events";
import { Duplex, PassThrough, Readable } from "node:stream";
import type { ContainerRecord } from "../../../../core/engine/mod.ts";
import type { Call, Reply } from "../../../../lib/api/call.ts";
import { jsonBytes } from "../../../../lib/api/call.ts";
import { Query } from "../../../../lib/api/query.ts";
import { splitVersion } from "../../../../lib/api/version.ts";
import { EngineError, invalid, invariant } from "../../../../lib/base/errors.ts";
import { countSpentBytes } from "../../../../lib/base/spent-buffers.ts";
import type {
  ForwardedRequest,
  ForwardedRequest_Head,
  ForwardedResponse,
  ForwardedResponse_Head,
} from "../../../../lib/wire/gen/node_tasks_pb.ts";
import type { Hijacked } from "../../../../lib/wire/http/mod.ts";
import type { Fields } from "../../../../swarm/shared/mod.ts";
import { authorized, authorizersOf } from "../../authorization.ts";
import { parseJson } from "../../body.ts";
import type { ApiModules, Route } from "../../modules.ts";
import type { Router } from "../../router.ts";
import { publishForContainer } from "../container-event.ts";
import { isAboutExec, isForOneOff, isForwarded } from "./routes.ts";

/** Well below the limit of a message, and above the size of any frame. */
const maxDataBytes = 2 * 1024 * 1024;

interface Exchange {
  readonly head: ForwardedRequest_Head;
  /** Reads the bytes of the request, and takes those of the response. */
  readonly stream: Duplex;
  readonly respond: (head: Fields<ForwardedResponse_Head>) => void;
}

export async function* serveForwarded(
  { modules, router }: { readonly modules: ApiModules; readonly router: Router },
  requests: AsyncIterable<ForwardedRequest>,
  signal: AbortSignal,
): AsyncGenerator<Fields<ForwardedResponse>> {
  const input = requests[Symbol.asyncIterator]();
  const head: ForwardedRequest_Head | undefined = (await input.next()).value?.head;
  if (head === undefined) throw invalid("the forwarded request has no head");
  yield {};
  const output = new PassThrough();
  const stream = streamOf(input, output);
  using _closing = addAbortListener(signal, () => stream.destroy());
  const { promise: responded, resolve: respond } = Promise.withResolvers<Fields<ForwardedResponse_Head>>();
  const running = run({ modules, router }, { head, stream, respond }, signal);
  try {
    yield { head: await Promise.race([responded, running.then(() => responded)]) };
    for await (const data of output as AsyncIterable<Buffer>) {
      countSpentBytes(data.length);
      for (let at = 0; at < data.length; at += maxDataBytes) yield { data: data.subarray(at, at + maxDataBytes) };
    }
    await running;
  } finally {
    stream.destroy();
  }
}

/** Chunks that were written together are joined, so that a frame is never cut between two messages. */
function streamOf(input: AsyncIterator<ForwardedRequest>, output: PassThrough): Duplex {
  const stream = new Duplex({
    read() {
      input.next().then(
        ({ done, value }) => {
          countSpentBytes(done ? 0 : value.data.length);
          stream.push(done ? null : value.data);
        },
        () => stream.destroy(),
      );
    },
    writev: (chunks, done) => void output.write(Buffer.concat(chunks.map(({ chunk }) => chunk)), done),
    final: (done) => void output.end(() => done()),
  });
  // Whoever has destroyed it with an error throws that too.
  return stream.on("error", () => {}).once("close", () => output.end());
}

async function run(
  { modules, router }: { readonly modules: ApiModules; readonly router: Router },
  exchange: Exchange,
  signal: AbortSignal,
): Promise<void> {
  const { head, stream } = exchange;
  const { method, uri, manager, user } = head;
  const [, path = "", search = ""] = /^([^?]*)\??(.*)$/s.exec(uri) ?? [];
  const { version, rest } = splitVersion(path, modules.settings().minimumApiVersion);
  const found = router.find(method, rest);
  if (found === undefined || !isForwarded(found.route)) {
    throw new EngineError("forbidden", `${method} ${rest} is not allowed from another node`);
  }
  const { route, params } = found;
  const record = containerOfTask(modules, { route, term: params["id"] ?? "", taskId: head.taskId });
  // No other task has this setting.
  if (isForOneOff(route) && !record.spec.stdinOnce)
    throw new EngineError("forbidden", `${method} ${rest} is not allowed from another node`);
  const json = head.json && Buffer.from(head.json);
  const call: Call = {
    version,
    params,
    query: new Query(search),
    headers: { ...head.headers, "weft-manager": manager },
    user: () => user,
    json: async () => json && parseJson(json, "application/json"),
    // A route may destroy its body and still respond.
    body: Readable.from(stream.iterator({ destroyOnReturn: false }), { objectMode: false }).on("error", () => {}),
    gone: signal,
    signal,
  };
  const handle = () => {
    const attributes = { request: `${method} ${rest}`, manager, user: user?.name ?? "" };
    if (!isAboutExec(route)) publishForContainer(modules, record, "remote_request", attributes);
    if (route.handle !== undefined) return route.handle(call, modules);
    return route.hijack(call, modules, (isRaw) => accept(exchange, isRaw));
  };
  try {
    const reply = await authorized(authorizersOf(modules), { call, route, uri, json }, handle, signal);
    if (reply !== undefined) await send(exchange, reply);
  } catch (error) {
    stream.destroy();
    throw error;
  }
}

/** @throws {EngineError} `not-found` in Docker's words, also for a container that does not belong to the task. */
function containerOfTask(
  { containers }: ApiModules,
  { route, term, taskId }: { readonly route: Route; readonly term: string; readonly taskId: string },
): ContainerRecord {
  const record = containers.find(isAboutExec(route) ? containers.execs.find(term).containerId : term);
  if (record.spec.task?.id === taskId) return record;
  throw new EngineError("not-found", `No such ${isAboutExec(route) ? "exec instance" : "container"}: ${term}`);
}

function accept({ stream, respond }: Exchange, isRaw: boolean): Hijacked {
  respond({ kind: "hijack", status: 200, isRaw });
  const closed = new Promise<void>((resolve) => (stream.closed ? resolve() : stream.once("close", resolve)));
  return { stream, closed, end: () => void stream.end(() => stream.destroy()) };
}

async function send({ stream, respond }: Exchange, reply: Reply): Promise<void> {
  invariant(reply.kind !== "text", "no forwarded route replies with text");
  if (reply.kind === "stream") {
    respond({ kind: "stream", status: 200, headers: { ...reply.headers, "Content-Type": reply.contentType } });
    await reply.run(stream);
  } else if (reply.kind === "json") {
    respond({ kind: "json", status: reply.status });
    stream.write(jsonBytes(reply.value));
  } else {
    respond({ kind: "empty", status: reply.status, headers: reply.headers });
  }
  stream.end();
}
