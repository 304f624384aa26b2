import { create } from "@bufbuild/protobuf";
import { Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import { withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { EngineError, toErrorCode } from "../../base/errors.ts";
import { fromLeader, fromRpc, isNotProcessed, isReset, translatingRpc } from "../../swarm/rpc-errors.ts";
import type { ObjectStore } from "../../swarm/state/objects.ts";
import { type Answer, AnswerSchema, Managers } from "../../wire/gen/managers_pb.ts";
import type { LeaderRouter } from "../control/leader-router.ts";
import {
  type Asked,
  decodeAsked,
  decodeTold,
  encodeAsked,
  encodeTold,
  isQuestion,
  type QuestionName,
  type Told,
} from "./leader-questions.ts";

/** How long a change made elsewhere may take to arrive here. Reads must show what their user has just changed. */
const arrivalMs = 15_000;
/** How long to wait for a leader. If one is lost, another is elected within this time. */
const timeoutMs = 12_000;
const againMs = 200;

/** compat: what docker shows without a leader. */
export function noLeader(cause?: unknown): ConnectError {
  const text =
    "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.";
  return new ConnectError(text, Code.Unknown, undefined, undefined, cause);
}

/** Whether the connection broke after the question was sent. */
function isUnanswered(error: unknown): boolean {
  const isCut = error instanceof ConnectError && (error.code === Code.Aborted || error.code === Code.Canceled);
  return isCut || isReset(error);
}

function unanswered(cause: unknown): ConnectError {
  const text =
    "the leading manager stopped before it answered. Check whether the change was made, and repeat it if not";
  return new ConnectError(text, Code.Unavailable, undefined, undefined, cause);
}

/** How the leader answers each question: once, or with many results. */
export type LeaderHandlers = {
  readonly [K in QuestionName]: (values: Asked<K>, signal: AbortSignal) => Promise<Told<K>> | AsyncIterable<Told<K>>;
};

export interface LeaderClientOptions {
  readonly lead: Pick<LeaderRouter<unknown>, "find">;
  readonly objects: ObjectStore;
  readonly clock: Clock;
}

/** Changes that users can ask any manager for. The leader makes them. */
export class LeaderClient {
  readonly #options: LeaderClientOptions;

  constructor(options: LeaderClientOptions) {
    this.#options = options;
  }

  /**
   * Makes a change by `here` if this manager leads, otherwise asks the leader for it.
   * @throws {EngineError} as users see it.
   */
  async change<K extends QuestionName>(name: K, values: Asked<K>, here: () => Promise<Told<K>>): Promise<Told<K>> {
    return await translatingRpc(() => this.#change(name, values, here));
  }

  async #change<K extends QuestionName>(name: K, values: Asked<K>, here: () => Promise<Told<K>>): Promise<Told<K>> {
    const signal = new AbortController().signal;
    const { clock } = this.#options;
    const end = clock.now() + timeoutMs;
    for (;;) {
      const leader = await this.findLeader(signal);
      try {
        if (leader.kind === "here") return await here();
        for await (const answer of request(leader.transport, name, values, signal)) {
          await this.#arrived(answer.index);
          return decodeTold(name, answer.value);
        }
        throw noLeader();
      } catch (error) {
        if (!isNotProcessed(error))
          throw leader.kind === "elsewhere" && isUnanswered(error) ? unanswered(error) : error;
        if (clock.now() >= end) throw noLeader(error);
        await clock.sleep(againMs, signal);
      }
    }
  }

  /** Like `change`, for functions with many results. */
  async *stream<K extends QuestionName>(
    question: { readonly name: K; readonly values: Asked<K> },
    here: () => AsyncIterable<Told<K>>,
    signal: AbortSignal,
  ): AsyncGenerator<Told<K>> {
    try {
      const leader = await this.findLeader(signal);
      if (leader.kind === "here") return yield* here();
      for await (const answer of request(leader.transport, question.name, question.values, signal)) {
        yield decodeTold(question.name, answer.value);
      }
    } catch (error) {
      throw fromRpc(error);
    }
  }

  /** @throws {ConnectError} in Docker's words if nobody leads for some seconds. */
  async findLeader(signal: AbortSignal) {
    return await this.#options.lead.find(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      throw noLeader(error);
    });
  }

  async #arrived(index: bigint): Promise<void> {
    const { objects, clock } = this.#options;
    const timeout = clock.timeout(arrivalMs);
    while (objects.index < index && !timeout.aborted) {
      const { promise, resolve } = Promise.withResolvers<void>();
      using _listening = objects.changes.listen(() => resolve());
      await withSignal(promise, timeout).catch(() => {}); // the change is made, and will be seen here later
    }
  }
}

async function* request<K extends QuestionName>(
  transport: Transport,
  name: K,
  values: Asked<K>,
  signal: AbortSignal,
): AsyncGenerator<Answer> {
  const question = { name, arguments: encodeAsked(name, values) };
  try {
    for await (const answer of createClient(Managers, transport).ask(question, { signal })) {
      if (answer.code !== "") throw new EngineError(toErrorCode(answer.code), answer.message);
      yield answer;
    }
  } catch (error) {
    throw fromLeader(error);
  }
}

/**
 * Answers a question on the leader's side. Refusals are passed on as they are; every other error is a failure of the
 * call.
 */
export async function* answerQuestion(
  handlers: LeaderHandlers,
  question: { readonly name: string; readonly arguments: string },
  surroundings: { readonly objects: ObjectStore; readonly signal: AbortSignal },
): AsyncGenerator<Answer> {
  const { name } = question;
  if (!isQuestion(name)) {
    const text = `the leading manager does not support ${name}, because it runs another version of Weft`;
    throw new ConnectError(text, Code.Unimplemented);
  }
  try {
    yield* answersTo(handlers, { ...question, name }, surroundings);
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    yield create(AnswerSchema, { code: error.code, message: error.message });
  }
}

async function* answersTo<K extends QuestionName>(
  handlers: LeaderHandlers,
  { name, arguments: requested }: { readonly name: K; readonly arguments: string },
  { objects, signal }: { readonly objects: ObjectStore; readonly signal: AbortSignal },
): AsyncGenerator<Answer> {
  const result = handlers[name](decodeAsked(name, requested), signal);
  if (isMany(result)) {
    for await (const one of result) yield create(AnswerSchema, { value: encodeTold(name, one) });
  } else {
    const value = encodeTold(name, await result);
    yield create(AnswerSchema, { value, index: objects.index });
  }
}

function isMany<T>(result: Promise<T> | AsyncIterable<T>): result is AsyncIterable<T> {
  return Symbol.asyncIterator in result;
}
