import type { AgentOptions } from "node:https";
import { systemClock } from "../../../../lib/base/clock.ts";
import { HttpAgents } from "../../../../lib/base/http-agents.ts";
import { fetchStream } from "../../../../lib/base/http-client.ts";
import { shownUrl } from "../../../../lib/base/shown-url.ts";
import type { Environment } from "./sink.ts";

const maxResponseBytes = 64 << 10;

export interface HttpRequest {
  readonly method: "GET" | "POST" | "PUT";
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
}

export interface HttpResponse {
  readonly status: number;
  /** The beginning of the body. */
  readonly text: string;
}

/** Keeps connections to log services. It follows no redirect, so credentials go to no other place. */
export class HttpClient implements Disposable {
  readonly #agents: HttpAgents;

  /** @param environment names the proxies. A cloud's metadata service is asked without them. */
  constructor(environment: Environment = {}, tls: AgentOptions = {}) {
    // Idle connections are closed before servers do it, which could happen in the middle of a request.
    const options = { keepAlive: true, timeout: 20_000, allowPartialTrustChain: true, ...tls };
    this.#agents = new HttpAgents(environment, options, systemClock);
  }

  async ask({ method, url, headers = {}, body }: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    const transport = this.#agents.request.bind(this.#agents);
    const response = await fetchStream({ url, method, headers, body, transport }, signal);
    let text = "";
    for await (const piece of response.setEncoding("utf8")) {
      text += piece;
      if (text.length > maxResponseBytes) break;
    }
    return { status: response.statusCode ?? 0, text };
  }

  /** The body of a successful answer. @throws for any other. */
  async text(request: HttpRequest, signal: AbortSignal): Promise<string> {
    const response = await this.ask(request, signal);
    if (response.status !== 200) throw new Error(describe(request, response));
    return response.text;
  }

  [Symbol.dispose](): void {
    this.#agents[Symbol.dispose]();
  }
}

export function describe({ method, url }: HttpRequest, { status, text }: HttpResponse): string {
  return `${method} ${shownUrl(url)} was answered with ${status}: ${text.slice(0, 1024)}`;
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
