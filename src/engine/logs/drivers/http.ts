import { Agent as HttpAgent, request as httpRequest, type IncomingMessage } from "node:http";
import { type AgentOptions, Agent as HttpsAgent, request as httpsRequest } from "node:https";
import type { Environment } from "./sink.ts";

const maximumAnswerBytes = 64 << 10;

export interface HttpRequest {
  readonly method: "GET" | "POST" | "PUT";
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
}

export interface HttpAnswer {
  readonly status: number;
  /** The beginning of the body. */
  readonly text: string;
}

/** Keeps connections to log services. It follows no redirect, so credentials go to no other place. */
export class HttpClient implements Disposable {
  readonly #http: HttpAgent;
  readonly #https: HttpsAgent;

  /** @param environment names the proxies. A cloud's metadata service is asked without them. */
  constructor(environment: Environment = {}, tls: AgentOptions = {}) {
    // compat: Go uses no proxy for this host itself.
    const direct = `${environment["NO_PROXY"] || environment["no_proxy"] || "localhost"},localhost,127.0.0.1`;
    const proxyEnv = { ...environment, no_proxy: direct.startsWith("*,") ? "*" : direct };
    // Idle connections are closed before servers do it, which could happen in the middle of a request.
    const shared = { keepAlive: true, timeout: 20_000, proxyEnv };
    this.#http = new HttpAgent(shared);
    this.#https = new HttpsAgent({ ...shared, ...tls });
  }

  async ask({ method, url, headers = {}, body }: HttpRequest, signal: AbortSignal): Promise<HttpAnswer> {
    const [request, agent] = /^https:/i.test(url) ? [httpsRequest, this.#https] : [httpRequest, this.#http];
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      request(url, { method, headers, agent, signal }, resolve).on("error", reject).end(body);
    });
    let text = "";
    for await (const piece of answer.setEncoding("utf8")) {
      text += piece;
      if (text.length > maximumAnswerBytes) break;
    }
    return { status: answer.statusCode ?? 0, text };
  }

  /** The body of a successful answer. @throws for any other. */
  async text(request: HttpRequest, signal: AbortSignal): Promise<string> {
    const answer = await this.ask(request, signal);
    if (answer.status !== 200) throw new Error(describe(request, answer));
    return answer.text;
  }

  [Symbol.dispose](): void {
    this.#http.destroy();
    this.#https.destroy();
  }
}

export function describe({ method, url }: HttpRequest, { status, text }: HttpAnswer): string {
  const { origin, pathname } = new URL(url);
  return `${method} ${origin}${pathname} was answered with ${status}: ${text.slice(0, 1024)}`;
}

/** The fields of a JSON object that are texts or numbers. An error would quote the text, which may be a secret. */
export function fieldsOf(json: string): Readonly<Record<string, string | undefined>> {
  try {
    const plain = Object.entries(JSON.parse(json)).filter(([, value]) => typeof value !== "object");
    return Object.fromEntries(plain.map(([name, value]) => [name, String(value)]));
  } catch {
    return {};
  }
}
