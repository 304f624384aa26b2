import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { once } from "node:events";
import { type ClientRequest, Agent as HttpAgent, request as httpRequest, type RequestOptions } from "node:http";
import { type AgentOptions, Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { isIP, type LookupFunction, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import type { Clock } from "./clock.ts";
import type { DestinationPolicy } from "./destination-policy.ts";
import { TimeoutError } from "./http-client.ts";
import { openSocket } from "./open-socket.ts";
import { openTunnel } from "./proxy-tunnel.ts";
import { type ProxyEnvironment, proxyFor } from "./proxy-variables.ts";
import { hostOf } from "./url-host.ts";

/** The time limit for a connection with its handshakes, as in dockerd. */
export const connectTimeoutMs = 30_000;
const httpsPort = 443;

/** How to reach a server: through a proxy, or at the addresses that `lookup` finds. */
type Route =
  { readonly kind: "proxy"; readonly proxy: string } | { readonly kind: "direct"; readonly lookup: LookupFunction };

/** Sends HTTP requests directly or through the proxy that the environment names for them, and keeps the connections. */
export class HttpAgents implements Disposable {
  /** The key is the URL's scheme and the proxy. */
  readonly #agents = new Map<string, HttpAgent>();
  /** The addresses of host names. */
  readonly #pinned = new Map<string, readonly string[]>();
  readonly #environment: ProxyEnvironment;
  readonly #options: AgentOptions;
  readonly #policy: DestinationPolicy | undefined;
  readonly #clock: Clock;

  /** A caller that requests any URL from a server's response must give a `policy`. */
  constructor(
    environment: ProxyEnvironment,
    { policy, ...options }: AgentOptions & { readonly policy?: DestinationPolicy },
    clock: Clock,
  ) {
    this.#environment = environment;
    this.#options = options;
    this.#policy = policy;
    this.#clock = clock;
  }

  /** Lets requests for a host go only to these addresses. They use no proxy, which would look the name up again. */
  pin(host: string, addresses: readonly string[]): void {
    this.#pinned.set(host, addresses);
  }

  /**
   * Begins a request. A proxy that cannot be used is an error of the request, never a reason to connect directly.
   * @throws {DestinationError} which is the request's error if it takes a lookup to find it.
   */
  request(url: string, options: RequestOptions): ClientRequest {
    const target = new URL(url);
    const isTls = target.protocol === "https:";
    const route = this.#routeTo(target);
    const proxy = route.kind === "proxy" ? route.proxy : undefined;
    const agent = this.#agents.getOrInsertComputed(`${isTls} ${proxy}`, () => this.#newAgent(isTls, proxy));

    const send = isTls ? httpsRequest : httpRequest;
    if (route.kind === "proxy") return send(url, { ...options, agent });

    const request = send(url, { ...options, agent, ...directOptions(route.lookup) });
    return request.once("response", ({ socket }) => this.#noteResponse(target, socket));
  }

  /**
   * Connects to the server of an HTTPS URL, for a program that speaks TLS itself.
   * @throws {DestinationError}, or why it cannot connect.
   */
  async connect(url: URL, signal: AbortSignal): Promise<Socket> {
    const route = this.#routeTo(url);
    const target = { host: hostOf(url), port: Number(url.port || httpsPort) };
    if (route.kind === "proxy") return await openTunnel({ proxy: route.proxy, target, ca: this.#options.ca }, signal);

    const socket = openSocket({ ...target, ...directOptions(route.lookup) }, signal);
    await once(socket, "connect");
    this.#noteResponse(url, socket);
    return socket;
  }

  [Symbol.dispose](): void {
    for (const agent of this.#agents.values()) agent.destroy();
  }

  #routeTo(url: URL): Route {
    this.#policy?.checkScheme(url);

    const proxy = this.#pinned.has(url.hostname) ? undefined : proxyFor(url.href, this.#environment);
    if (proxy !== undefined) {
      this.#policy?.checkProxied(url);
      return { kind: "proxy", proxy };
    }

    // Node calls no lookup for an address.
    const host = hostOf(url);
    if (isIP(host) !== 0) this.#policy?.filter(url, [host]);

    const lookup: LookupFunction = (_host, options, done) => {
      this.#lookUp(url, options).then(
        (addresses) => done(null, addresses),
        (error: Error) => done(error, []),
      );
    };
    return { kind: "direct", lookup };
  }

  /** The socket gets exactly the addresses that were checked, so a name server cannot give it others. */
  async #lookUp(url: URL, options: LookupOptions): Promise<LookupAddress[]> {
    const found = this.#pinned.get(url.hostname) ?? (await lookUpAddresses(url.hostname, options));
    const allowed = this.#policy?.filter(url, found) ?? found;
    return allowed.map((address) => ({ address, family: isIP(address) }));
  }

  #noteResponse(url: URL, { remoteAddress }: Socket): void {
    if (remoteAddress !== undefined) this.#policy?.noteResponse(url, remoteAddress);
  }

  #newAgent(isTls: boolean, proxy: string | undefined): HttpAgent {
    if (!isTls && proxy !== undefined && /^https?:/i.test(proxy) && URL.canParse(proxy)) {
      return new HttpAgent({ ...this.#options, proxyEnv: { HTTP_PROXY: new URL(proxy).href } });
    }
    const agent = isTls ? new HttpsAgent(this.#options) : new HttpAgent(this.#options);
    if (proxy === undefined) return agent;
    // Node's own tunnels have no time limit, and it ignores proxies that do not speak HTTP.
    agent.createConnection = (options, done) => {
      const target = { ...(options as ConnectionOptions), host: options.host ?? "", port: Number(options.port) };
      this.#connectThrough(proxy, target, isTls).then(
        (socket) => done?.(null, socket),
        (error: Error) => done?.(error, undefined as never),
      );
      return undefined;
    };
    return agent;
  }

  async #connectThrough(
    proxy: string,
    target: ConnectionOptions & { readonly host: string; readonly port: number },
    isTls: boolean,
  ): Promise<Duplex> {
    const late = new AbortController();
    using _timer = this.#clock.after(connectTimeoutMs, () => late.abort());
    try {
      const socket = await openTunnel({ proxy, target, ca: this.#options.ca }, late.signal);
      if (!isTls) return socket;
      late.signal.addEventListener("abort", () => socket.destroy());
      const secure = connectTls({ ...target, socket });
      await once(secure, "secureConnect", { signal: late.signal });
      return secure;
    } catch (error) {
      throw late.signal.aborted ? new TimeoutError("proxyconnect tcp: i/o timeout") : error;
    }
  }
}

/** With `autoSelectFamily`, Node takes a list of addresses from the lookup, and tries each. */
function directOptions(lookup: LookupFunction) {
  return { lookup, autoSelectFamily: true };
}

/** The addresses of a host; empty if its name cannot be resolved. Only for callers that allow the least without any. */
export function lookUpKnownAddresses(host: string): Promise<readonly string[]> {
  return lookUpAddresses(host).catch(() => []);
}

/** Looks a name up as Node's sockets do. */
export function lookUpAddresses(host: string, options: LookupOptions = {}): Promise<readonly string[]> {
  return new Promise((resolve, reject) => {
    dns.lookup(host, { ...options, all: true }, (error, found) => {
      if (error === null) resolve(found.map(({ address }) => address));
      else reject(error);
    });
  });
}
