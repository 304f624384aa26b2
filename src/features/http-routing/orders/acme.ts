import { createHmac, createPrivateKey, createPublicKey, type KeyObject, sign } from "node:crypto";
import * as z from "zod";
import { systemClock } from "../../../lib/base/clock.ts";
import { DestinationError, DestinationPolicy } from "../../../lib/base/destination-policy.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import { HttpAgents } from "../../../lib/base/http-agents.ts";
import { fetchText, type HttpResponse, TimeoutError } from "../../../lib/base/http-client.ts";
import { parseJson } from "../../../lib/base/json.ts";
import type { ProxyEnvironment } from "../../../lib/base/proxy-variables.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { backoffMs } from "../../../lib/base/retry.ts";
import type { Secret } from "../../../lib/base/secret.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import { NameRefusal, reasonsInText } from "./refused-names.ts";

/** An error, as the authority describes it (RFC 8555 section 6.7.1). */
const problemSchema = z.object({
  type: z.string().optional(),
  detail: z.string().optional(),
  subproblems: z
    .array(
      z.object({ detail: z.string().optional(), identifier: z.object({ value: z.string().optional() }).nullish() }),
    )
    .nullish(),
});
type Problem = z.output<typeof problemSchema>;

/** The authority refuses for some time, as it does at a rate limit (RFC 8555 section 6.6). */
export class TemporaryRefusal extends Error {
  readonly retryAfterMs: number;

  constructor(retryAfterMs: number, reason: string) {
    super(reason);
    this.retryAfterMs = retryAfterMs;
  }
}

/** The authority has given no usable response. That says nothing about the request, and counts against no limit. */
export class Outage extends TemporaryRefusal {}

/** An outage that has already taken the time of all repetitions. */
class Silence extends Outage {}

/** The pause that the authority has demanded with an error; 0 if none. */
export function retryAfterOf(error: unknown): number {
  return error instanceof TemporaryRefusal || error instanceof NameRefusal ? error.retryAfterMs : 0;
}

/** Let's Encrypt's longest limits last a week. */
const maxRetryAfterMs = 7 * 86_400_000;

/** Parses seconds or a date (RFC 9110 section 10.2.3). Anything else is 0. */
export function parseRetryAfter(text: string, nowMs: number): number {
  const ms = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - nowMs;
  return ms > 0 ? Math.min(ms, maxRetryAfterMs) : 0;
}

export interface AcmeOptions {
  readonly directoryUrl: string;
  readonly keyPem: Secret<string>;
  /** The root certificate of the authority's own server, if the system does not know it. */
  readonly rootPem: string | undefined;
  /** Ties the new account to an account that its owner already has with the authority. */
  readonly binding: AccountBinding | undefined;
  readonly environment: ProxyEnvironment;
}

/** A key that some authorities give their customers (RFC 8555 section 7.3.4). */
export interface AccountBinding {
  readonly keyId: string;
  /** The key in base64url. */
  readonly macKey: Secret<string>;
}

/** The content that a successful response must have. */
export interface Content<T> {
  /** For messages, such as "a certificate". */
  readonly name: string;
  /** Undefined if the response does not have it. */
  read(response: HttpResponse): T | undefined;
}

const jsonObject = z.record(z.string(), z.unknown());

export const anyObject: Content<object> = {
  name: "a JSON object",
  read: ({ text }) => jsonObject.safeParse(parseJson(text)).data,
};

const directory: Content<Readonly<Record<string, unknown>>> = {
  name: "an ACME directory",
  read: ({ text }) => z.looseObject({ newOrder: z.string() }).safeParse(parseJson(text)).data,
};
const newNonce: Content<unknown> = { name: "a nonce", read: ({ headers }) => headers["replay-nonce"] };
const accountUrl: Content<string> = { name: "an account's URL", read: ({ headers }) => headers.location };

/** During an outage a request is repeated for about eight seconds. Longer ones are left to the schedule of orders. */
const repeats = { maxAttempts: 6, firstMs: 250, maxMs: 5000 };
const responseTimeoutMs = 30_000;
const tooManyRequests = 429;
const maxBytes = 1024 * 1024;
/** How many nonces to try. An authority may refuse a nonce at any time, and gives the next one with its refusal. */
const maxNonces = 5;

/** Signed requests to an authority (RFC 8555 section 6), for one account. */
export class AcmeClient {
  readonly #options: AcmeOptions;
  readonly #key: KeyObject;
  readonly #agents: HttpAgents;
  #directory: Readonly<Record<string, unknown>> = {};
  #nonce = "";
  #account = "";

  constructor(options: AcmeOptions) {
    this.#options = options;
    this.#key = createPrivateKey(options.keyPem.reveal());
    const remedy = () => "correct the URLs that the certificate authority gives out";
    const policy = new DestinationPolicy({ start: options.directoryUrl, remedy });
    const agent = { policy, keepAlive: true, ...(options.rootPem !== undefined && { ca: options.rootPem }) };
    this.#agents = new HttpAgents(options.environment, agent, systemClock);
  }

  async readDirectory(signal: AbortSignal): Promise<void> {
    const url = this.#options.directoryUrl;
    const request = async () => contentOf(url, await this.#send("GET", url, undefined, signal), directory);
    this.#directory = await repeatInOutage(request, signal);
  }

  /** Whether the directory has a URL of this name. */
  offers(name: string): boolean {
    return typeof getOwn(this.#directory, name) === "string";
  }

  /**
   * Requests a path below one of the directory's URLs, without the account.
   * @throws as `post`.
   */
  get<T>(name: string, path: string, content: Content<T>, signal: AbortSignal): Promise<T> {
    const url = `${this.urlOf(name).replace(/\/$/, "")}/${path}`;
    return repeatInOutage(async () => contentOf(url, await this.#send("GET", url, undefined, signal), content), signal);
  }

  /** @throws if the directory has no URL of this name. */
  urlOf(name: string): string {
    const url = getOwn(this.#directory, name);
    if (typeof url === "string") return url;
    throw new Error(
      `the certificate authority's directory at ${shownUrl(this.#options.directoryUrl)} has no URL for ${name}`,
    );
  }

  /** Finds the key's account, or creates it. */
  async open(email: string, signal: AbortSignal): Promise<void> {
    await this.readDirectory(signal);
    const contact = email === "" ? {} : { contact: [`mailto:${email}`] };
    const bound = this.#bound();
    const payload = { termsOfServiceAgreed: true, ...contact, ...bound };
    this.#account = await this.post(this.urlOf("newAccount"), payload, accountUrl, signal);
  }

  /**
   * @param payload the content of the request; undefined only reads. In an outage the authority may get it twice.
   * @throws {Error} with the authority's reason; a `NameRefusal` if it refuses particular names, or an `Outage`.
   */
  post<T>(url: string, payload: object | undefined, content: Content<T>, signal: AbortSignal): Promise<T> {
    return repeatInOutage(async () => contentOf(url, await this.#sendSigned(url, payload, signal), content), signal);
  }

  close(): void {
    this.#agents[Symbol.dispose]();
  }

  /** The account's key, signed with the binding's key. */
  #bound(): { readonly externalAccountBinding?: object } {
    const { binding } = this.#options;
    if (binding === undefined) return {};
    const url = this.#directory["newAccount"];
    const head = encoded(JSON.stringify({ alg: "HS256", kid: binding.keyId, url }));
    const body = encoded(JSON.stringify(this.#publicKey()));
    const mac = createHmac("sha256", Buffer.from(binding.macKey.reveal(), "base64url")).update(`${head}.${body}`);
    return { externalAccountBinding: { protected: head, payload: body, signature: mac.digest("base64url") } };
  }

  #publicKey(): object {
    const { crv, kty, x, y } = createPublicKey(this.#key).export({ format: "jwk" });
    return { crv, kty, x, y };
  }

  /**
   * A signed request in flattened JSON (RFC 7515 section 7.2.2). The first request contains the account's key, later
   * ones name the account.
   */
  #signed(url: string, payload: object | undefined): string {
    const who = this.#account === "" ? { jwk: this.#publicKey() } : { kid: this.#account };
    const nonce = this.#nonce;
    this.#nonce = "";
    const head = encoded(JSON.stringify({ alg: "ES256", nonce, url, ...who }));
    const body = payload === undefined ? "" : encoded(JSON.stringify(payload));
    const key = { key: this.#key, dsaEncoding: "ieee-p1363" } as const;
    const signature = sign("sha256", Buffer.from(`${head}.${body}`), key).toString("base64url");
    return JSON.stringify({ protected: head, payload: body, signature });
  }

  async #sendSigned(url: string, payload: object | undefined, signal: AbortSignal): Promise<HttpResponse> {
    for (let attempt = 1; ; attempt++) {
      if (this.#nonce === "") {
        const nonceUrl = this.urlOf("newNonce");
        contentOf(nonceUrl, await this.#send("HEAD", nonceUrl, undefined, signal), newNonce);
      }
      const response = await this.#send("POST", url, this.#signed(url, payload), signal);
      if (attempt === maxNonces || !problemOf(response)?.type?.endsWith(":badNonce")) return response;
    }
  }

  async #send(method: string, url: string, body: string | undefined, signal: AbortSignal): Promise<HttpResponse> {
    const headers = { "user-agent": "weft", ...(body !== undefined && { "content-type": "application/jose+json" }) };
    const transport = this.#agents.request.bind(this.#agents);
    const request = { url, method, headers, body, transport, timeoutMs: responseTimeoutMs, maxBytes };
    const response = await fetchText(request, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      if (error instanceof DestinationError) throw error;
      const Failure = error instanceof TimeoutError ? Silence : Outage;
      throw new Failure(0, `the certificate authority at ${shownUrl(url)} did not respond: ${messageOf(error)}`);
    });
    this.#nonce = String(response.headers["replay-nonce"] ?? "");
    return response;
  }
}

function encoded(text: string): string {
  return Buffer.from(text).toString("base64url");
}

async function repeatInOutage<T>(request: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request();
    } catch (error) {
      const isShort = error instanceof Outage && !(error instanceof Silence) && error.retryAfterMs <= repeats.maxMs;
      if (!isShort || attempt === repeats.maxAttempts) throw error;
      await systemClock.sleep(Math.max(backoffMs(repeats, attempt - 1), error.retryAfterMs), signal);
    }
  }
}

/** Only a status of 4xx with a problem document is the authority's decision. Anything else may come from a proxy. */
function contentOf<T>(url: string, response: HttpResponse, content: Content<T>): T {
  const { status } = response;
  const found = status < 300 ? content.read(response) : undefined;
  if (found !== undefined) return found;

  const problem = problemOf(response);
  const isDecision = status === tooManyRequests || (status >= 400 && status < 500 && problem !== undefined);
  if (isDecision) throw refusalOf(response, problem ?? {});

  const returned = `the certificate authority at ${shownUrl(url)} returned status ${status}`;
  const detail = problem?.detail === undefined ? "" : `: ${problem.detail}`;
  throw new Outage(
    retryAfterIn(response),
    status < 300 ? `${returned} without ${content.name}` : `${returned}${detail}`,
  );
}

export function retryAfterIn({ headers }: HttpResponse): number {
  return parseRetryAfter(headers["retry-after"] ?? "", systemClock.wall().getTime());
}

function refusalOf(response: HttpResponse, { detail, subproblems }: Problem): Error {
  const { status } = response;
  const rejected = (text = `status ${status}`) => `the certificate authority rejected the request: ${text}`;
  const reason = rejected(subproblems?.[0]?.detail ?? detail);
  const retryAfterMs = retryAfterIn(response);

  const reasons = new Map(reasonsInText(reason));
  for (const one of subproblems ?? []) {
    const name = one.identifier?.value;
    if (name !== undefined) reasons.set(name, rejected(one.detail ?? detail));
  }

  if (reasons.size > 0) return new NameRefusal(reasons, retryAfterMs);
  return retryAfterMs > 0 || status === tooManyRequests
    ? new TemporaryRefusal(retryAfterMs, reason)
    : new Error(reason);
}

function problemOf({ status, text }: HttpResponse): Problem | undefined {
  return status < 400 ? undefined : problemSchema.safeParse(parseJson(text)).data;
}
