import type { Clock } from "../../../lib/base/clock.ts";
import { type Query, rcode, responseCode } from "../../../lib/wire/dns/mod.ts";
import { nsKey } from "../../kernel/mod.ts";
import { maxUpstreams, type Upstream } from "./dns.ts";
import type { Reply } from "./exchange.ts";
import type { UpstreamLog } from "./upstream-log.ts";

export type Transport = "udp" | "tcp";
/** Asks one upstream. */
export type Exchange = (query: Query, upstream: Upstream, transport: Transport, signal: AbortSignal) => Promise<Reply>;

/**
 * The answer to pass on; `failed` when no upstream has one, `unreachable` when none even listens, `busy` when too many
 * queries are under way.
 */
export type Outcome = Uint8Array | "failed" | "unreachable" | "busy";

/** All forwarders of a host share these. */
interface Shared {
  /** The host's upstreams that left their last query without an answer. */
  readonly silentOnHost?: Set<string> | undefined;
  readonly log?: UpstreamLog | undefined;
}

const maxConcurrent = 1024;
const maxQueueWaitMs = 4000;
const admittedPerTurn = 16;
/** How long an answer waits for an upstream before it in the list that was silent lately, and may be back. */
const graceMs = 50;

/**
 * Asks upstreams in order, like the C library: the next one only if one fails or does not answer. Servers may know
 * different names, so a fast one must not overtake a slow one. After a server was silent for a whole query, it is asked
 * together with the next one until it answers again, so nobody waits for it twice. If it was silent only for another
 * container, which may have asked for a name that takes long, it is still awaited for names that the next one lacks.
 */
export class Forwarder implements Disposable {
  readonly #exchange: Exchange;
  readonly #clock: Clock;
  /** Upstreams that left the last query without an answer, and whether one is under way that may take its full time. */
  readonly #silent = new Map<string, { isProbed: boolean }>();
  readonly #silentOnHost: Set<string>;
  readonly #log: UpstreamLog | undefined;
  readonly #queue: (() => void)[] = [];
  readonly #closing = new AbortController();
  #running = 0;
  #isAdmitting = false;

  constructor(clock: Clock, exchange: Exchange, { silentOnHost = new Set(), log }: Shared = {}) {
    this.#log = log;
    this.#silentOnHost = silentOnHost;
    this.#clock = clock;
    this.#exchange = exchange;
  }

  async forward(
    query: Query,
    upstreams: readonly Upstream[],
    transport: Transport,
    signal: AbortSignal,
  ): Promise<Outcome> {
    if (this.#running < maxConcurrent && this.#queue.length === 0) this.#running += 1;
    else if (!(await this.#enter(signal))) return "busy";
    try {
      const question = { query, upstreams: upstreams.slice(0, maxUpstreams), transport, signal, unreachable: 0 };
      const answer = await this.#queryFrom(question, 0, signal);
      if (answer !== undefined) return answer;
      return question.unreachable > 0 && question.unreachable === question.upstreams.length ? "unreachable" : "failed";
    } finally {
      this.#running -= 1;
      this.#admitSoon();
    }
  }

  /** Ends the queries to silent upstreams, which continue after their client has its answer. */
  [Symbol.dispose](): void {
    this.#closing.abort();
  }

  /**
   * Begins with waiting queries, a few in each turn of the event loop. A thousand that begin at once would keep all
   * others waiting.
   */
  #admitSoon(): void {
    if (this.#isAdmitting || this.#queue.length === 0) return;
    this.#isAdmitting = true;
    setImmediate(() => {
      this.#isAdmitting = false;
      for (let i = 0; i < admittedPerTurn && this.#running < maxConcurrent; i++) {
        const next = this.#queue.shift();
        if (next === undefined) return;
        this.#running += 1;
        next();
      }
      if (this.#running < maxConcurrent) this.#admitSoon();
    });
  }

  /** Waits for a free place, behind the queries that already wait. */
  #enter(signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      const settle = (entered: boolean) => {
        timer[Symbol.dispose]();
        signal.removeEventListener("abort", giveUp);
        resolve(entered);
      };
      const enter = () => settle(true);
      const giveUp = () => {
        const index = this.#queue.indexOf(enter);
        if (index >= 0) this.#queue.splice(index, 1);
        settle(false);
      };
      const timer = this.#clock.after(maxQueueWaitMs, giveUp);
      signal.addEventListener("abort", giveUp, { once: true });
      this.#queue.push(enter);
    });
  }

  /** Asks the upstream at `index`, and those after it as needed. `signal` aborts when their answer is not wanted. */
  async #queryFrom(question: Question, index: number, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const upstream = question.upstreams[index];
    if (upstream === undefined || signal.aborted) return undefined;
    const key = keyOf(upstream);
    const silence = this.#silent.get(key);
    if (silence === undefined && !this.#silentOnHost.has(key)) {
      return (await this.#queryOne(question, upstream, signal)) ?? this.#queryFrom(question, index + 1, signal);
    }
    const stop = new AbortController();
    const racing = AbortSignal.any([signal, stop.signal]);
    // One query continues to the end, so that a slow server is noticed again.
    const isProbe = silence?.isProbed !== true;
    if (silence !== undefined) silence.isProbed = true;
    const ownSignal = isProbe ? AbortSignal.any([question.signal, this.#closing.signal]) : racing;
    const own = this.#queryOne(question, upstream, ownSignal).finally(() => {
      if (isProbe && silence !== undefined) silence.isProbed = false;
    });
    const next = this.#queryFrom(question, index + 1, racing);
    const late = async (answer: Uint8Array | undefined) => {
      if (silence === undefined && answer !== undefined && responseCode(answer) === rcode.nameError)
        return (await own) ?? answer;
      if (answer !== undefined) await this.#clock.sleep(graceMs, racing).catch(() => {});
      return answer ?? own;
    };
    try {
      return await Promise.race([own.then((answer) => answer ?? next), next.then(late)]);
    } finally {
      stop.abort();
    }
  }

  /** Asks one upstream. Never rejects: a socket that cannot be opened counts as an upstream that does not answer. */
  async #queryOne(question: Question, upstream: Upstream, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const { query, transport } = question;
    const startedAt = this.#clock.now();
    const reply = await Promise.try(this.#exchange, query, upstream, transport, signal).catch(() => undefined);
    if (reply === "unreachable") question.unreachable += 1;
    const answer = reply === "unreachable" ? undefined : reply;
    if (transport === "udp" && reply !== "unreachable" && !signal.aborted) {
      this.#log?.record(upstream, query.name ?? "", { startedAt, isAnswered: answer !== undefined });
    }
    const key = keyOf(upstream);
    if (answer !== undefined) this.#silent.delete(key);
    else if (!signal.aborted && !this.#silent.has(key)) this.#silent.set(key, { isProbed: false });
    if (answer !== undefined) this.#silentOnHost.delete(key);
    else if (!signal.aborted && upstream.from === "host" && transport === "udp") this.#silentOnHost.add(key);
    const code = answer === undefined ? undefined : responseCode(answer);
    return code === rcode.serverFailure || code === rcode.refused ? undefined : answer;
  }
}

interface Question {
  readonly query: Query;
  readonly upstreams: readonly Upstream[];
  readonly transport: Transport;
  /** The caller's signal. */
  readonly signal: AbortSignal;
  /** The number of upstreams that were unreachable. */
  unreachable: number;
}

/** Most queries come with the same objects, and a new text would have to be hashed each time. */
const keys = new WeakMap<Upstream, string>();

function keyOf(upstream: Upstream): string {
  const { address, zone = "", portHostOrder, from } = upstream;
  return keys.getOrInsertComputed(upstream, () => `${address}%${zone} ${portHostOrder} ${nsKey(from)}`);
}
