// The two kinds of stream on which heartbeats are sent.
import { create, toBinary } from "@bufbuild/protobuf";
import { createClient, type Transport } from "@connectrpc/connect";
import { withSignal } from "../../../lib/base/async.ts";
import { Heartbeats } from "../../../lib/wire/gen/heartbeats_pb.ts";
import type { HeartbeatResponse } from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import { ExchangeClient } from "../../../lib/wire/http/grpc-exchange-client.ts";
import type { ManagerConnection } from "../../shared/connection.ts";
import { agentHeader } from "../../shared/headers.ts";

const { input, output, name } = Heartbeats.method.exchange;

export interface HeartbeatStream extends Disposable {
  /** Resolves with undefined if the stream ends instead, for whatever reason. Calls must not overlap. */
  exchange(): Promise<HeartbeatResponse | undefined>;
}

/** @param signal ends the stream. @throws {ConnectError} if no connection can be opened. */
export async function openHeartbeatStream(
  { transport, sessions }: Pick<ManagerConnection, "transport" | "sessions">,
  sessionId: string,
  signal: AbortSignal,
): Promise<HeartbeatStream> {
  if (sessions === undefined) return new TransportStream(transport, sessionId, signal);
  const request = {
    path: `/${Heartbeats.typeName}/${name}`,
    headers: { [agentHeader]: "1" },
    message: toBinary(input, create(input, { sessionId })),
    output,
  };
  return await withSignal(ExchangeClient.open(sessions, request, signal), signal);
}

/** A stream to the manager in this process. Unless that manager leads, it passes the stream on to the leader. */
class TransportStream implements HeartbeatStream {
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  readonly #responses: AsyncIterator<HeartbeatResponse>;
  /** Resolves when the next request is due, or the stream ends. */
  #due = Promise.withResolvers<void>();

  constructor(transport: Transport, sessionId: string, sessionEnd: AbortSignal) {
    const signal = AbortSignal.any([sessionEnd, this.#closed.signal]);
    this.#signal = signal;
    signal.addEventListener("abort", () => this.#due.resolve(), { once: true });
    const responses = createClient(Heartbeats, transport).exchange(this.#requests(sessionId), { signal });
    this.#responses = responses[Symbol.asyncIterator]();
  }

  async exchange(): Promise<HeartbeatResponse | undefined> {
    this.#due.resolve();
    const next = await this.#responses.next().catch(() => undefined);
    return next?.done === false ? next.value : undefined;
  }

  [Symbol.dispose](): void {
    this.#closed.abort(new Error("the heartbeat stream was closed"));
  }

  async *#requests(sessionId: string): AsyncGenerator<{ readonly sessionId: string }> {
    while (!this.#signal.aborted) {
      await this.#due.promise;
      this.#due = Promise.withResolvers<void>();
      if (!this.#signal.aborted) yield { sessionId };
    }
  }
}
