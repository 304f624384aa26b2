import { connect as connectSocket } from "node:net";
import type { DescMethod } from "@bufbuild/protobuf";
import { type Client, Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { Hub } from "../../base/async.ts";
import { messageOf } from "../../base/errors.ts";
import { Http2Sessions } from "../../base/http2-sessions.ts";
import { Containers } from "../../wire/gen/github.com/containerd/containerd/api/services/containers/v1/containers_pb.ts";
import { Content } from "../../wire/gen/github.com/containerd/containerd/api/services/content/v1/content_pb.ts";
import { Diff } from "../../wire/gen/github.com/containerd/containerd/api/services/diff/v1/diff_pb.ts";
import { Events } from "../../wire/gen/github.com/containerd/containerd/api/services/events/v1/events_pb.ts";
import { Images } from "../../wire/gen/github.com/containerd/containerd/api/services/images/v1/images_pb.ts";
import { Introspection } from "../../wire/gen/github.com/containerd/containerd/api/services/introspection/v1/introspection_pb.ts";
import { Leases } from "../../wire/gen/github.com/containerd/containerd/api/services/leases/v1/leases_pb.ts";
import { Namespaces } from "../../wire/gen/github.com/containerd/containerd/api/services/namespaces/v1/namespace_pb.ts";
import { Snapshots } from "../../wire/gen/github.com/containerd/containerd/api/services/snapshots/v1/snapshots_pb.ts";
import { Tasks } from "../../wire/gen/github.com/containerd/containerd/api/services/tasks/v1/tasks_pb.ts";
import { Version } from "../../wire/gen/github.com/containerd/containerd/api/services/version/v1/version_pb.ts";
import { ContentWrite } from "./content-write.ts";
import { callError, directUnary } from "./grpc.ts";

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
  readonly namespaces: Client<typeof Namespaces>;
  readonly snapshots: Client<typeof Snapshots>;
  readonly tasks: Client<typeof Tasks>;
  readonly version: Client<typeof Version>;
  /** Called with the container's id before each call about its task. */
  readonly taskCalls: Hub<string>;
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
}

/**
 * Connects at first use, and again after a restart of containerd. Calls that were in progress then fail with
 * `Unavailable`.
 */
export function openContainerd(options: ContainerdOptions): Containerd {
  const session = new Http2Sessions(
    // createConnection decides where to connect, so the authority does not matter.
    "http://containerd",
    {},
    {
      createConnection: () => connectSocket(options.socketPath),
      settings: { initialWindowSize: 4 << 20 },
      // In megabytes. Above it Node refuses responses, and the content that waits in many parallel writes counts.
      maxSessionMemory: 1024,
    },
  );
  return clientsOver(session, options.namespace, { leaseId: undefined, taskCalls: new Hub(), roots: new Map() });
}

function clientsOver(
  session: Http2Sessions,
  namespace: string,
  {
    leaseId,
    taskCalls,
    roots,
  }: {
    readonly leaseId: string | undefined;
    readonly taskCalls: Hub<string>;
    readonly roots: Map<string, string | undefined>;
  },
): Containerd {
  const metadata = { "containerd-namespace": namespace, ...(leaseId !== undefined && { "containerd-lease": leaseId }) };
  const headers = { ...metadata, "content-type": "application/grpc", te: "trailers" };
  const open = ({ parent, name }: DescMethod) => session.request("POST", `/${parent.typeName}/${name}`, headers, {});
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
    namespaces: createClient(Namespaces, transport),
    snapshots: createClient(Snapshots, transport),
    tasks: createClient(Tasks, transport),
    version: createClient(Version, transport),
    taskCalls,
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
    withLease: (lease) => clientsOver(session, namespace, { leaseId: lease, taskCalls, roots }),
    async [Symbol.asyncDispose]() {
      session.abort();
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
  return error.code === Code.Unavailable || error.code === Code.Aborted || error.code === Code.Internal;
}

/** containerd's message without the `[code]` that connect puts in front. */
export function rawMessage(error: unknown): string {
  return error instanceof ConnectError ? error.rawMessage : messageOf(error);
}
