import { connect as connectSocket } from "node:net";
import { dirname, join } from "node:path";
import type { DescMethod } from "@bufbuild/protobuf";
import { type Client, Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { Hub } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import { Http2Sessions } from "../../../lib/base/http2-sessions.ts";
import { fallbackIf } from "../../../lib/base/missing.ts";
import { retry } from "../../../lib/base/retry.ts";
import { Containers } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/containers/v1/containers_pb.ts";
import { Content } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/content/v1/content_pb.ts";
import { Diff } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/diff/v1/diff_pb.ts";
import { Events } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/events/v1/events_pb.ts";
import { Images } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/images/v1/images_pb.ts";
import { Introspection } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/introspection/v1/introspection_pb.ts";
import { Leases } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/leases/v1/leases_pb.ts";
import { Snapshots } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/snapshots/v1/snapshots_pb.ts";
import { Tasks } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/tasks/v1/tasks_pb.ts";
import { Version } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/version/v1/version_pb.ts";
import type { CallGate } from "./call-gate.ts";
import { ContentWrite } from "./content-write.ts";
import { callError, directUnary } from "./grpc.ts";
import { waitAtShim } from "./shim-wait.ts";

/** containerd's services in one containerd namespace, over one open HTTP/2 connection. */
export interface Containerd extends AsyncDisposable {
  readonly namespace: string;
  readonly containers: Client<typeof Containers>;
  readonly content: Client<typeof Content>;
  readonly diff: Client<typeof Diff>;
  readonly events: Client<typeof Events>;
  readonly images: Client<typeof Images>;
  readonly introspection: Client<typeof Introspection>;
  readonly leases: Client<typeof Leases>;
  readonly snapshots: Client<typeof Snapshots>;
  readonly tasks: Client<typeof Tasks>;
  readonly version: Client<typeof Version>;
  /** Called with the container's id before each call about its task. */
  readonly taskCalls: Hub<string>;
  /** Called when weftd restarts containerd, with the end of that attempt. */
  readonly restarts: Hub<Promise<void>>;
  /** Begins a write into the content store. */
  openWrite(signal: AbortSignal): Promise<ContentWrite>;
  /** The directory of one of containerd's plugins; undefined if it has none here, like a snapshotter behind a socket. */
  rootOf(type: string, id: string): Promise<string | undefined>;
  /** The same services under a lease. What they create is kept from garbage collection until the lease is deleted. */
  withLease(leaseId: string): Containerd;
}

export interface ContainerdOptions {
  readonly socketPath: string;
  readonly namespace: string;
  /** Undefined for a containerd that somebody else runs. */
  readonly supervisor?: Supervision | undefined;
}

/** The supervisor of a containerd process, as its clients use it. */
export interface Supervision {
  readonly clock: Clock;
  readonly gate: CallGate;
  readonly restarts: Containerd["restarts"];
  /** Has shims started in the ordinary way from now on, because that of this container could not be used. */
  stopSpareShims(containerId: string, reason: string): void;
}

/**
 * Connects at first use, and again after a restart of containerd. If that was not planned, calls that were in progress
 * fail with `Unavailable`.
 */
export function openContainerd(options: ContainerdOptions): Containerd {
  const closed = new AbortController();
  const session = new GatedSessions(options);
  return clientsOver({ ...options, session, closed, taskCalls: new Hub(), roots: new Map() }, undefined);
}

/** The state that the clients of all leases share. */
interface Connection extends ContainerdOptions {
  readonly session: Http2Sessions;
  readonly closed: AbortController;
  readonly taskCalls: Hub<string>;
  readonly roots: Map<string, string | undefined>;
}

function pathOf({ parent, name }: DescMethod): string {
  return `/${parent.typeName}/${name}`;
}

/** A restart does not wait for these calls, which may never end. They are made again. */
const endlessCalls = [Tasks.method.wait, Events.method.subscribe].map(pathOf);

class GatedSessions extends Http2Sessions {
  readonly #gate: CallGate | undefined;

  constructor({ socketPath, supervisor }: ContainerdOptions) {
    super(
      // createConnection decides where to connect, so the authority does not matter.
      "http://containerd",
      {},
      {
        createConnection: () => connectSocket(socketPath),
        settings: { initialWindowSize: 4 << 20 },
        // In megabytes. Above it Node refuses responses, and the content that waits in many parallel writes counts.
        maxSessionMemory: 1024,
      },
    );
    this.#gate = supervisor?.gate;
  }

  override async request(...request: Parameters<Http2Sessions["request"]>) {
    const [, path] = request;
    const call = await this.#gate?.enter();
    const end = () => call?.[Symbol.dispose]();
    try {
      const stream = await super.request(...request);
      if (endlessCalls.includes(path)) end();
      return stream.once("close", end);
    } catch (error) {
      end();
      throw error;
    }
  }
}

function clientsOver(connection: Connection, leaseId: string | undefined): Containerd {
  const { session, namespace, taskCalls, roots } = connection;
  const metadata = { "containerd-namespace": namespace, ...(leaseId !== undefined && { "containerd-lease": leaseId }) };
  const headers = { ...metadata, "content-type": "application/grpc", te: "trailers" };
  const open = (method: DescMethod) => session.request("POST", pathOf(method), headers, {});
  const library = createGrpcTransport({ baseUrl: "http://containerd", sessionManager: session });
  const direct = directUnary(open);
  const transport: Transport = {
    unary(method, signal, timeoutMs, _header, input) {
      if (method.parent === Tasks) reportTaskCall(taskCalls, input);
      return (timeoutMs === undefined ? direct : library.unary)(method, signal, timeoutMs, metadata, input);
    },
    stream: (method, signal, timeoutMs, _header, input) => library.stream(method, signal, timeoutMs, metadata, input),
  };
  const introspection = createClient(Introspection, transport);
  return {
    namespace,
    containers: createClient(Containers, transport),
    content: createClient(Content, transport),
    diff: createClient(Diff, transport),
    events: createClient(Events, transport),
    images: createClient(Images, transport),
    introspection,
    leases: createClient(Leases, transport),
    snapshots: createClient(Snapshots, transport),
    tasks: withFallbacks(createClient(Tasks, transport), connection),
    version: createClient(Version, transport),
    taskCalls,
    restarts: connection.supervisor?.restarts ?? new Hub(),
    async openWrite(signal) {
      try {
        return new ContentWrite(await open(Content.method.write), signal);
      } catch (error) {
        throw callError(error, signal);
      }
    },
    async rootOf(type, id) {
      const filter = `type==${type},id==${id}`;
      if (!roots.has(filter)) {
        const { plugins } = await introspection.plugins({ filters: [filter] });
        roots.set(filter, plugins[0]?.exports["root"]);
      }
      return roots.get(filter);
    },
    withLease: (lease) => clientsOver(connection, lease),
    async [Symbol.asyncDispose]() {
      connection.closed.abort();
      session.abort();
    },
  };
}

function withFallbacks(tasks: Client<typeof Tasks>, connection: Connection): Client<typeof Tasks> {
  const { supervisor, socketPath, namespace, closed } = connection;
  if (supervisor === undefined) return tasks;
  return {
    ...tasks,
    async create(request, options) {
      try {
        return await tasks.create(request, options);
      } catch (error) {
        // At this step nothing of the container has been made.
        if (!rawMessage(error).startsWith("failed to start shim: start failed")) throw error;
        supervisor.stopSpareShims(request.containerId ?? "", rawMessage(error));
        return await tasks.create(request, options);
      }
    },
    async wait(request, options) {
      try {
        return await tasks.wait(request, options);
      } catch (error) {
        if (!isUnavailable(error)) throw error;
        const { containerId = "" } = request;
        // Since 1.7, a starting containerd deletes the tasks that have ended, with their exit codes.
        const bundle = join(dirname(socketPath), "io.containerd.runtime.v2.task", namespace, containerId);
        const timeout = options?.timeoutMs === undefined ? undefined : AbortSignal.timeout(options.timeoutMs);
        const signal = AbortSignal.any([closed.signal, options?.signal, timeout].filter((one) => one !== undefined));
        const exit = await waitAtShim(bundle, request, signal).catch(() => Promise.reject(error));
        // The clean-up after an exit needs containerd. Any response shows that it is back, also an error.
        const retrying = { clock: supervisor.clock, backoff: { firstMs: 50, maxMs: 500 }, isRetryable: isUnavailable };
        await retry(() => tasks.get({ containerId }, { signal }), retrying, signal).catch(() => {});
        return exit;
      }
    },
  };
}

function reportTaskCall(taskCalls: Hub<string>, request: object): void {
  const id = "containerId" in request ? request.containerId : undefined;
  if (typeof id === "string" && id !== "") taskCalls.emit(id);
}

/** Whether containerd says that an object does not exist. */
export function isNotFound(error: unknown): boolean {
  return error instanceof ConnectError && error.code === Code.NotFound;
}

/** Makes a handler for a call's `catch`, which turns only that error into a value. */
export const ifAbsent = fallbackIf(isNotFound);

export function isAlreadyExists(error: unknown): boolean {
  return error instanceof ConnectError && error.code === Code.AlreadyExists;
}

/** Whether the process has ended, or the task is in the wrong state for the call. */
export function isFailedPrecondition(error: unknown): boolean {
  return error instanceof ConnectError && error.code === Code.FailedPrecondition;
}

/** Whether the container's shim ended during the call, as it does when its container ends. */
export function hasShimEnded(error: unknown): boolean {
  return error instanceof ConnectError && /^ttrpc: closed/.test(error.rawMessage);
}

/** Whether `resume` failed because there is nothing to thaw: the task runs, has ended or is gone. */
export function isNotFrozen(error: unknown): boolean {
  if (isNotFound(error) || isFailedPrecondition(error)) return true;
  return /cannot resume a |container not paused|is not running/.test(rawMessage(error));
}

/** Whether the connection broke, because containerd is down or restarting. */
export function isUnavailable(error: unknown): boolean {
  if (!(error instanceof ConnectError)) return false;
  // Node cancels the streams of a connection that the other side has closed.
  if (error.code === Code.Canceled) return error.rawMessage.startsWith("http/2 stream closed");
  return error.code === Code.Unavailable || error.code === Code.Aborted || error.code === Code.Internal;
}

/** containerd's message without the `[code]` that connect puts in front. */
export function rawMessage(error: unknown): string {
  return error instanceof ConnectError ? error.rawMessage : messageOf(error);
}
