import { once } from "node:events";
import { type ClientRequest, Agent as HttpAgent, request as httpRequest, type RequestOptions } from "node:http";
import { type AgentOptions, Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { isIP, type LookupFunction } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import type { Clock } from "./clock.ts";
import { TimeoutError } from "./http-client.ts";
import { openTunnel } from "./proxy-tunnel.ts";
import { type ProxyEnvironment, proxyFor } from "./proxy-variables.ts";

/** The time limit for a connection with its handshakes, as in dockerd. */
export const connectTimeoutMs = 30_000;

/** Sends HTTP requests directly or through the proxy that the environment names for them, and keeps the connections. */
export class HttpAgents implements Disposable {
  /** The key is the URL's scheme and the proxy. */
  readonly #agents = new Map<string, HttpAgent>();
  /** The key is a host name. */
  readonly #pinned = new Map<string, LookupFunction>();
  readonly #environment: ProxyEnvironment;
  readonly #options: AgentOptions;
  readonly #clock: Clock;

  constructor(environment: ProxyEnvironment, options: AgentOptions, clock: Clock) {
    this.#environment = environment;
    this.#options = options;
    this.#clock = clock;
  }

  /** Lets requests for a host go only to these addresses. They use no proxy, which would look the name up again. */
  pin(host: string, addresses: readonly string[]): void {
    const found = addresses.map((address) => ({ address, family: isIP(address) }));
    this.#pinned.set(host, (_host, _options, done) => process.nextTick(done, null, found));
  }

  /** Begins a request. A proxy that cannot be used is an error of the request, never a reason to connect directly. */
  request(url: string, options: RequestOptions): ClientRequest {
    const isTls = /^https:/i.test(url);
    const lookup = this.#pinned.get(new URL(url).hostname);
    const proxy = lookup === undefined ? proxyFor(url, this.#environment) : undefined;
    const key = `${isTls} ${proxy}`;
    const agent = this.#agents.getOrInsertComputed(key, () => this.#newAgent(isTls, proxy));
    return (isTls ? httpsRequest : httpRequest)(url, {
      ...options,
      agent,
      ...(lookup && { lookup, autoSelectFamily: true }),
    });
  }

  [Symbol.dispose](): void {
    for (const agent of this.#agents.values()) agent.destroy();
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
