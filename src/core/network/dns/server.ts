import { createServer, type Server } from "node:net";
import type { Clock } from "../../../lib/base/clock.ts";
import { DecodeError } from "../../../lib/base/errors.ts";
import { parseIp } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Meter } from "../../../lib/base/meter.ts";
import type { Random } from "../../../lib/base/random.ts";
import { rateLimitedWarn } from "../../../lib/base/rate-limited-warn.ts";
import {
  answerCount,
  decodeQuery,
  encodeEmpty,
  encodeRefusal,
  maxMessageSize,
  plainUdpSize,
  type Query,
  rcode,
  relayedQuery,
  resolvedAddresses,
  responseCode,
  unanswerable,
  withRelayedOptions,
} from "../../../lib/wire/dns/mod.ts";
import {
  type DatagramServer,
  type Kernel,
  nsKey,
  type SocketStore,
  type StoredSockets,
  serveDatagrams,
} from "../../kernel/mod.ts";
import type { AnswerCache } from "./cache.ts";
import type { DnsServer, DnsServerOptions, Upstream } from "./dns.ts";
import { queryOverTcp, queryOverUdp } from "./exchange.ts";
import { Forwarder, type Outcome, type Transport } from "./forwarder.ts";
import { LoopGuard } from "./loop-guard.ts";
import { askHostsFile, askResolved, hasNoDot, isStub } from "./resolved.ts";
import { answerLocally } from "./resolver.ts";
import { isShortName, searchDomains } from "./search.ts";
import { type Denial, SearchSteps, stepHoldMs } from "./search-steps.ts";
import { type AnswerStream, StreamClients } from "./stream-clients.ts";
import type { UpstreamLog } from "./upstream-log.ts";
import { UpstreamSockets } from "./upstream-sockets.ts";

export interface DnsServerDeps {
  readonly kernel: Pick<Kernel, "openSocket" | "openUnbound">;
  /** Keeps the sockets while no weftd runs. Undefined if they may close with this process. */
  readonly keeper?: SocketStore | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly meter?: Meter;
  /** Shared by the servers of a host, so that a new container need not wait for an upstream that is known to be silent. */
  readonly silentUpstreams?: Set<string>;
  readonly upstreamLog?: UpstreamLog;
  readonly cache?: AnswerCache | undefined;
}

/** The address at which containers find their resolver; port 53 there leads to the ports that the server got. */
export const resolverAddress = parseIp("127.0.0.11");
/** Largest payload of a UDP datagram over IPv4. */
const maxUdpPayload = 65507;
/**
 * The most queries of one container that are forwarded or wait for it. A container that asks without end would fill the
 * memory.
 */
const maxForwarded = 2048;

/** Opens the resolver's sockets. `signal` only covers the opening; disposing the result ends the resolver. */
export async function openDnsServer(
  deps: DnsServerDeps,
  options: DnsServerOptions,
  signal: AbortSignal,
): Promise<DnsServer> {
  signal.throwIfAborted();
  const server = new Resolver(deps, options);
  try {
    await server.listen();
    signal.throwIfAborted();
  } catch (error) {
    await server[Symbol.asyncDispose]();
    throw error;
  }
  return server;
}

interface Forwarded {
  readonly query: Query;
  readonly limit: number;
  readonly resolve: (answer: Uint8Array) => void;
  /** Also ends the query when the resolver stops. `AbortSignal.any` would cost more than the query. */
  readonly stop: AbortController;
}

/** How a client has asked. */
interface Client {
  readonly transport: Transport;
  readonly limit: number;
  readonly signal: AbortSignal;
}

class Resolver implements DnsServer {
  readonly #deps: DnsServerDeps;
  readonly #warn: Log["warn"];
  readonly #options: DnsServerOptions;
  readonly #forwarder: Forwarder;
  readonly #loopGuard = new LoopGuard();
  readonly #steps = new SearchSteps();
  readonly #sockets: UpstreamSockets;
  /**
   * The queries that are forwarded or wait for it. A `Set` that changes this often would keep finished ones until a full
   * garbage collection, because each of its former tables refers to the next.
   */
  readonly #forwarded: Forwarded[] = [];
  /** Set only while there are such queries, so that a new name costs nothing for idle containers. */
  #namesAdded: Disposable | undefined;
  /** The number of cached answers that wait for the filter. */
  #waitingHits = 0;
  #udp: DatagramServer | undefined;
  readonly #clients: StreamClients;
  readonly #tcp: Server;
  #kept: StoredSockets | undefined;
  #isStopped = false;

  constructor(deps: DnsServerDeps, options: DnsServerOptions) {
    this.#deps = deps;
    this.#warn = rateLimitedWarn(deps.log, deps.clock);
    this.#options = options;
    this.#sockets = new UpstreamSockets(deps);
    const exchangeDeps = { ...deps, sockets: this.#sockets };
    this.#forwarder = new Forwarder(
      deps.clock,
      (query, upstream, transport, signal) =>
        (transport === "udp" ? queryOverUdp : queryOverTcp)(exchangeDeps, query, upstream, signal),
      { silentOnHost: deps.silentUpstreams, log: deps.upstreamLog },
    );
    this.#clients = new StreamClients(deps.clock, (bytes) => this.#answer(bytes, "tcp", maxMessageSize));
    this.#tcp = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#clients.add(socket));
  }

  get udpPort(): number {
    return this.#udp?.port ?? 0;
  }

  get tcpPort(): number {
    const address = this.#tcp.address();
    return address !== null && typeof address === "object" ? address.port : 0;
  }

  async listen(): Promise<void> {
    const { log } = this.#deps;
    const onError = (error: Error) => log.warn("name server socket failed", { error });
    this.#tcp.on("error", onError);
    this.#tcp.maxConnections = this.#clients.maxClients;
    const [udp, fd] = this.#openSockets();
    this.#udp = serveDatagrams(udp, (bytes) => this.#answer(bytes, "udp", maxUdpPayload), onError);
    await new Promise<void>((resolve, reject) => {
      this.#tcp.once("error", reject);
      this.#tcp.listen({ fd, exclusive: true }, () => {
        this.#tcp.off("error", reject);
        resolve();
      });
    });
  }

  /** Takes the sockets that were kept for this namespace, with waiting queries, or opens new ones. */
  #openSockets(): readonly [udp: number, tcp: number] {
    const { kernel, keeper } = this.#deps;
    const { namespace, peer } = this.#options;
    const found = keeper?.take(namespace);
    const [udp, tcp] = found?.sockets ?? [];
    if (udp !== undefined && tcp !== undefined) {
      this.#kept = found;
      return [udp, tcp];
    }
    const socket = { address: peer?.address ?? resolverAddress, portHostOrder: peer === undefined ? 0 : 53 };
    const opened = [
      kernel.openSocket(namespace, { type: "udp", ...socket }),
      kernel.openSocket(namespace, { type: "tcp", ...socket }),
    ] as const;
    this.#kept = keeper?.keep(namespace, opened);
    return opened;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#kept?.[Symbol.dispose]();
    this.#kept = undefined;
    await this.handOver();
  }

  async handOver(): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    for (const { stop } of this.#forwarded) stop.abort();
    this.#forwarder[Symbol.dispose]();
    this.#sockets[Symbol.dispose]();
    this.#clients[Symbol.dispose]();
    this.#udp?.[Symbol.dispose]();
    if (this.#tcp.listening) await new Promise((resolve) => this.#tcp.close(resolve));
  }

  /** Answers a message now, later or never. The message may have any bytes. */
  #answer(bytes: Uint8Array, transport: Transport, capacity: number): ReturnType<AnswerStream> {
    const special = unanswerable(bytes);
    if (special !== undefined) return special.kind === "ignore" ? undefined : encodeRefusal(bytes, special.rcode);
    const query = tryDecode(bytes);
    if (query === undefined) return encodeRefusal(bytes, rcode.formatError);
    const limit = transport === "udp" ? Math.min(query.ednsSize ?? plainUdpSize, capacity) : capacity;
    try {
      const local = this.#answerLocally(query, limit);
      if (local !== undefined) return this.#counted(query, local, "internal");
      const denial = this.#steps.deny(query, this.#options.searchDomains?.() ?? [], this.#deps.clock.now());
      if (denial !== undefined) return this.#denyStep(query, denial);
      const cached = this.#domainsFor(query).length > 0 ? undefined : this.#answerFromCache(query, transport);
      if (cached instanceof Uint8Array) return this.#counted(query, cached, "external");
      if (cached === undefined && this.#forwarded.length >= maxForwarded)
        return this.#counted(query, this.#refuseBusy(query), "external");
      const { clock } = this.#deps;
      const startedAt = clock.now();
      const pending = cached ?? this.#forward(query, transport, limit);
      return pending.then((answer) => this.#counted(query, answer, "external", clock.now() - startedAt));
    } catch (error) {
      return this.#fail(query, error);
    }
  }

  #denyStep(query: Query, { code, hold }: Denial): ReturnType<AnswerStream> {
    const answer = this.#counted(query, encodeEmpty(query, code), "internal");
    if (hold === undefined) return answer;
    return new Promise<Uint8Array>((resolve) => {
      this.#deps.clock.after(stepHoldMs, () => {
        hold[Symbol.dispose]();
        resolve(answer);
      });
    });
  }

  #fail(query: Query, error: unknown): Uint8Array {
    this.#deps.log.error("cannot look up a name", { name: query.name, error });
    return encodeEmpty(query, rcode.serverFailure);
  }

  /** The filter sees a cached answer like a forwarded one, because its rules may have changed. */
  #answerFromCache(query: Query, transport: Transport): ReturnType<AnswerStream> {
    const { names, filter } = this.#options;
    const scope = this.#cacheScope(transport);
    const cached = scope && this.#deps.cache?.find(scope, query);
    if (cached === undefined || query.name === undefined || names.whenLearnt() !== undefined) return undefined;
    if (this.#waitingHits >= maxForwarded) return this.#refuseBusy(query);
    if (filter?.mayForward(query.name) === false) return encodeEmpty(query, rcode.nameError);
    const learning = cached.addresses && filter?.learn(query.name, cached.addresses);
    if (learning === undefined) return cached.bytes;
    this.#waitingHits += 1;
    return learning
      .then(() => cached.bytes)
      .catch((error: unknown) => this.#fail(query, error))
      .finally(() => this.#waitingHits--);
  }

  /** An answer over TCP may be too large for the same query over UDP. */
  #cacheScope(transport: Transport): object | undefined {
    return transport === "udp" ? this.#options.cacheScope?.() : undefined;
  }

  #counted(query: Query, answer: Uint8Array, source: "internal" | "external", tookMs = 0): Uint8Array {
    // RFC 1035 s4.1.1: the low half of the fourth byte.
    this.#deps.meter?.count({ kind: "dns", source, rcode: (answer[3] ?? 0) & 0xf });
    this.#options.onAnswer?.(query, answer, tookMs);
    return answer;
  }

  /** Upstreams are asked only when we are sure not to know the name. */
  #forward(query: Query, transport: Transport, limit: number): Promise<Uint8Array> {
    return new Promise((resolve) => {
      const forwarded = { query, limit, resolve, stop: new AbortController() };
      this.#forwarded.push(forwarded);
      this.#namesAdded ??= this.#options.names.onAdded(() => this.#answerForwarded());
      // The client gets a failure.
      void this.#search(query, { transport, limit, signal: forwarded.stop.signal })
        .catch((error: unknown) => this.#fail(query, error))
        .then((answer) => this.#finish(forwarded, answer));
    });
  }

  #finish(forwarded: Forwarded, answer: Uint8Array): void {
    forwarded.resolve(answer);
    const index = this.#forwarded.indexOf(forwarded);
    if (index >= 0) this.#forwarded.splice(index, 1);
    if (this.#forwarded.length > 0) return;
    this.#namesAdded?.[Symbol.dispose]();
    this.#namesAdded = undefined;
  }

  /** If a name appears while upstreams are asked, the client is answered at once. */
  #answerForwarded(): void {
    for (const forwarded of [...this.#forwarded]) {
      const answer = this.#answerLocally(forwarded.query, forwarded.limit);
      if (answer === undefined) continue;
      this.#finish(forwarded, answer);
      forwarded.stop.abort();
    }
  }

  #domainsFor(query: Query): readonly string[] {
    return isShortName(query) ? (this.#options.fallbackDomains?.() ?? []) : [];
  }

  async #search(query: Query, client: Client): Promise<Uint8Array> {
    const learnt = this.#options.names.whenLearnt();
    if (learnt !== undefined) {
      await learnt;
      const answer = this.#answerLocally(query, client.limit, { hasWaited: true });
      if (answer !== undefined) return answer;
    }
    return await (hasNoDot(query) ? this.#searchShortName(query, client) : this.#queryUpstreams(query, client));
  }

  async #searchShortName(query: Query, client: Client): Promise<Uint8Array> {
    const answer = await this.#searchDomains(query, client);
    if (responseCode(answer) === rcode.noError || !this.#upstreams().some(isStub)) return answer;
    const listed = await this.#queryUpstreams(query, client, askHostsFile);
    return responseCode(listed) === rcode.noError ? listed : answer;
  }

  #searchDomains(query: Query, client: Client): Promise<Uint8Array> {
    const domains = this.#domainsFor(query);
    if (domains.length === 0) return this.#queryUpstreams(query, client);
    return searchDomains(query, {
      domains,
      limitBytes: client.limit,
      forward: async (one) => (await this.#answerFromCache(one, client.transport)) ?? this.#queryUpstreams(one, client),
      probe: (one) => this.#ask(one, client, askResolved),
    });
  }

  /** @param askStub is used if the upstream is systemd-resolved. */
  #ask(query: Query, { transport, signal }: Client, askStub: typeof askResolved): Promise<Outcome> {
    const upstreams = this.#upstreams();
    const forward = (to: readonly Upstream[]) => this.#forwarder.forward(query, to, transport, signal);
    if (upstreams.some(({ leadsBack }) => leadsBack)) return this.#loopGuard.run(query, upstreams, forward);
    const stub = upstreams.find(isStub);
    return stub === undefined ? forward(upstreams) : askStub(query, stub, forward);
  }

  #upstreams(): readonly Upstream[] {
    return this.#options.upstreams().filter((upstream) => !this.#isOurs(upstream));
  }

  /** Answers from the local names. While names may be missing, no name is denied. */
  #answerLocally(query: Query, limit: number, { hasWaited } = { hasWaited: false }): Uint8Array | undefined {
    const { names, peer, ownsAddress } = this.#options;
    const searchesFirst = this.#options.searchesFirst();
    const answer = answerLocally(query, limit, {
      names,
      ownsAddress,
      searchesFirst,
      mayDeny: () => hasWaited || names.whenLearnt() === undefined,
      zone: peer?.zone,
      random: this.#deps.random,
    });
    if (answer?.ownName === undefined || answerCount(answer.bytes) > 0) return answer?.bytes;

    const { bytes, ownName } = answer;
    const hasSearched = searchesFirst && hasNoDot(query);
    const willSearch = !hasSearched && (this.#options.searchDomains?.().length ?? 0) > 0;
    if (willSearch) this.#steps.begin(query, { name: ownName, code: responseCode(bytes) }, this.#deps.clock.now());
    return bytes;
  }

  async #queryUpstreams(query: Query, client: Client, askStub = askResolved): Promise<Uint8Array> {
    try {
      const { filter } = this.#options;
      // No rule has a name that is no host name.
      const name = query.name ?? "?";
      if (filter?.mayForward(name) === false) return encodeEmpty(query, rcode.nameError);
      const scope = this.#cacheScope(client.transport);
      const outcome = await this.#ask(query, client, askStub);
      if (outcome === "failed" || outcome === "unreachable") return encodeEmpty(query, rcode.serverFailure);
      if (outcome === "busy") return this.#refuseBusy(query);
      const answer = withRelayedOptions(query, outcome);
      const stored = scope && this.#deps.cache?.store(scope, query, answer);
      if (filter !== undefined) {
        const addresses = stored ?? resolvedAddresses(query, answer);
        if (addresses !== undefined) await filter.learn(name, addresses);
      }
      // The answer is not cut: the upstream knows from the query how much the client accepts.
      return answer;
    } catch (error) {
      this.#deps.log.error("cannot forward a query", { name: query.name, error });
      return encodeEmpty(query, rcode.serverFailure);
    }
  }

  /**
   * Whether the upstream is this very resolver. 127.0.0.11 in another namespace is another one, for example of an
   * engine inside a container.
   */
  #isOurs(upstream: Upstream): boolean {
    return upstream.address === resolverAddress && nsKey(upstream.from) === nsKey(this.#options.namespace);
  }

  #refuseBusy(query: Query): Uint8Array {
    this.#warn("too many forwarded queries in flight, refusing more");
    return encodeEmpty(query, rcode.refused);
  }
}

/** The query without the EDNS options that end here, so that neither the cache nor an upstream sees them. */
function tryDecode(bytes: Uint8Array): Query | undefined {
  try {
    return relayedQuery(decodeQuery(bytes));
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}
