import { create } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { AsyncQueue, withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { EngineError } from "../../base/errors.ts";
import { newSwarmId } from "../../base/ids.ts";
import type { Random } from "../../base/random.ts";
import { type NodeQuery, type NodeQueryResponse, NodeQuerySchema } from "../../wire/gen/questions_pb.ts";

/** How long a node may take to answer. Only nodes with problems need more than a second. */
const responseTimeoutMs = 6000;

interface Waiting {
  readonly nodeId: string;
  readonly answered: PromiseWithResolvers<string>;
}

/** A manager's queries to nodes. Each is answered once, by the node that was asked. */
export class NodeQueries implements Disposable {
  readonly #random: Random;
  readonly #clock: Clock;
  readonly #waiting = new Map<string, Waiting>();
  /** The queues of each node, one for each of its listening streams; the newest is last. */
  readonly #listeners = new Map<string, readonly AsyncQueue<NodeQuery>[]>();

  constructor({ random, clock }: { readonly random: Random; readonly clock: Clock }) {
    this.#random = random;
    this.#clock = clock;
  }

  /**
   * Asks a node. @throws {EngineError} `unsupported` for a node that does not listen, `unavailable` for a slow one, or
   * the node's own error.
   */
  async query(nodeId: string, text: string): Promise<string> {
    const listener = this.#listeners.get(nodeId)?.at(-1);
    if (listener === undefined) {
      throw new EngineError("unsupported", "it does not run Weft, or is not connected to this manager");
    }
    const id = newSwarmId(this.#random);
    const answered = Promise.withResolvers<string>();
    this.#waiting.set(id, { nodeId, answered });
    try {
      listener.push(create(NodeQuerySchema, { id, text }));
      return await withSignal(answered.promise, this.#clock.timeout(responseTimeoutMs)).catch((error: unknown) => {
        if (error instanceof EngineError) throw error;
        throw new EngineError("unavailable", `no answer within ${responseTimeoutMs / 1000} s`);
      });
    } finally {
      this.#waiting.delete(id);
    }
  }

  /** The queries for a node. The stream stays open as long as the node's session. */
  async *listen(nodeId: string, signal: AbortSignal): AsyncGenerator<NodeQuery> {
    const queue = new AsyncQueue<NodeQuery>();
    const close = () => queue.close();
    signal.addEventListener("abort", close, { once: true });
    this.#listeners.set(nodeId, [...(this.#listeners.get(nodeId) ?? []), queue]);
    try {
      if (!signal.aborted) yield* queue;
    } finally {
      signal.removeEventListener("abort", close);
      const left = (this.#listeners.get(nodeId) ?? []).filter((other) => other !== queue);
      if (left.length === 0) this.#listeners.delete(nodeId);
      else this.#listeners.set(nodeId, left);
    }
  }

  /**
   * Takes a node's response. @throws {ConnectError} NotFound if the node was not asked this, or nobody waits any more.
   */
  resolve(nodeId: string, { id, text, error }: Pick<NodeQueryResponse, "id" | "text" | "error">): void {
    const waiting = this.#waiting.get(id);
    if (waiting?.nodeId !== nodeId) throw new ConnectError(`question ${id} not found`, Code.NotFound);
    if (error === "") waiting.answered.resolve(text);
    else waiting.answered.reject(new EngineError("internal", error));
  }

  [Symbol.dispose](): void {
    for (const queues of this.#listeners.values()) for (const queue of queues) queue.close();
  }
}
