import * as z from "zod";
import { shownUrl } from "../../../../lib/base/shown-url.ts";
import { text, withFieldNames } from "../../../../lib/wire/json/go-fields.ts";
import type { RegistryAuth } from "../../engine.ts";
import { type Challenge, parseChallenges } from "./challenge.ts";
import { decodeRegistryError, TransportError } from "./errors.ts";
import { type HttpTransport, readAll } from "./transport.ts";

const maxTokenBytes = 1 << 20;
const clientId = "docker";
const tokenResponse = z.object({ token: text, access_token: text, refresh_token: text });

export interface AuthorizerOptions {
  readonly transport: HttpTransport;
  readonly auth: RegistryAuth | undefined;
  /** Scopes such as `repository:team/tool:pull,push`; undefined for a plain login. */
  readonly scopes: readonly string[];
  /** Requests a long-lived token, which `docker login` stores instead of the password. */
  readonly offline?: boolean;
}

/** Creates the `Authorization` header from a registry's challenge and the user's credentials. */
export class Authorizer {
  readonly #transport: HttpTransport;
  readonly #auth: RegistryAuth | undefined;
  readonly #scopes: readonly string[];
  readonly #offline: boolean;
  #challenge: Challenge | undefined;
  /**
   * The current token requests, which all waiting layers share. The key is the repository to copy from, or "" if there
   * is none.
   */
  readonly #tokens = new Map<string, Promise<string>>();
  #refreshToken = "";

  constructor(options: AuthorizerOptions) {
    this.#transport = options.transport;
    this.#auth = options.auth;
    this.#scopes = options.scopes;
    this.#offline = options.offline ?? false;
  }

  /** The long-lived token; empty if there is none. */
  get refreshToken(): string {
    return this.#refreshToken;
  }

  /** Stores a `WWW-Authenticate` value and forgets the old token. Returns false if a retry cannot help. */
  learn(header: string | string[] | undefined): boolean {
    const challenges = [header ?? []].flat().flatMap(parseChallenges);
    const known = this.#challenge;
    this.#challenge =
      challenges.find(({ scheme }) => scheme === "bearer") ?? challenges.find(({ scheme }) => scheme === "basic");
    const hadToken = this.#tokens.size > 0;
    this.#tokens.clear();
    if (this.#challenge?.scheme === "bearer") return known === undefined || hadToken;
    return known === undefined && this.#challenge !== undefined;
  }

  /**
   * @throws {TransportError} `no basic auth credentials`
   * @throws {RegistryError} when the token server refuses.
   */
  async header(
    request: { readonly method: string; readonly url: string },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    if (this.#challenge === undefined) return undefined;
    const registryToken = this.#auth?.registryToken ?? "";
    // A token request already runs; uses its result.
    if (registryToken !== "" && this.#challenge.scheme === "bearer") return `Bearer ${registryToken}`;
    if (this.#challenge.scheme === "bearer") {
      // The token for copying is separate, because the token server may refuse to let this login read the other
      // repository.
      const from = new URL(request.url).searchParams.get("from") ?? "";
      const scopes = from === "" ? this.#scopes : [...this.#scopes, `repository:${from}:pull`];
      const token = this.#tokens.get(from) ?? this.#fetchToken(this.#challenge, scopes, signal);
      this.#tokens.set(from, token);
      try {
        return `Bearer ${await token}`;
      } catch (error) {
        // Failures are not cached, so the next request tries again.
        if (this.#tokens.get(from) === token) this.#tokens.delete(from);
        throw error;
      }
    }
    const basic = this.#basic();
    if (basic === undefined) {
      const verb = request.method[0] + request.method.slice(1).toLowerCase();
      throw new TransportError(`${verb} "${shownUrl(request.url)}": no basic auth credentials`, false);
    }
    return basic;
  }

  #basic(): string | undefined {
    const { username = "", password = "" } = this.#auth ?? {};
    if (username === "" && password === "") return undefined;
    return `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`;
  }

  /**
   * Fetches a token by GET, with or without basic credentials, or by POST if the login stored a refresh token
   * (distribution, token).
   */
  async #fetchToken(challenge: Challenge, scopes: readonly string[], signal: AbortSignal): Promise<string> {
    const { realm = "", service = "" } = challenge.parameters;
    if (!/^https?:\/\//.test(realm)) throw new TransportError(`no usable realm in the registry's challenge`, false);
    const identityToken = this.#auth?.identityToken ?? "";
    const basic = this.#basic();
    const url = new URL(realm);
    const response = await this.#transport.ask(
      identityToken === ""
        ? tokenByGet(url, {
            service,
            scopes,
            account: this.#auth?.username ?? "",
            basic,
            offline: this.#offline,
          })
        : tokenByPost(url, { service, scopes, identityToken }),
      signal,
    );
    const body = (await readAll(response, maxTokenBytes)).toString("utf8");
    if (response.status !== 200) throw decodeRegistryError(response.status, body);
    const parsed = decodeTokenResponse(body);
    const token = parsed.token || parsed.access_token;
    if (token === "") throw new TransportError("authorization server did not include a token in the response", false);
    this.#refreshToken = parsed.refresh_token;
    return token;
  }
}

function decodeTokenResponse(body: string): z.infer<typeof tokenResponse> {
  try {
    return tokenResponse.parse(withFieldNames(tokenResponse, JSON.parse(body)));
  } catch {
    // The parser's error would quote the body, which may have a token.
    throw new TransportError("unable to decode token response: it is not the expected JSON", false);
  }
}

function tokenByGet(
  url: URL,
  requested: {
    service: string;
    scopes: readonly string[];
    account: string;
    basic: string | undefined;
    offline: boolean;
  },
): { method: "GET"; url: string; headers: Record<string, string> } {
  if (requested.service !== "") url.searchParams.set("service", requested.service);
  for (const scope of requested.scopes) url.searchParams.append("scope", scope);
  if (requested.account !== "" && requested.basic !== undefined) url.searchParams.set("account", requested.account);
  if (requested.offline) {
    url.searchParams.set("offline_token", "true");
    url.searchParams.set("client_id", clientId);
  }
  return {
    method: "GET",
    url: url.href,
    headers: requested.basic === undefined ? {} : { authorization: requested.basic },
  };
}

function tokenByPost(
  url: URL,
  requested: { service: string; scopes: readonly string[]; identityToken: string },
): { method: "POST"; url: string; headers: Record<string, string>; body: string } {
  const form = new URLSearchParams({
    grant_type: "refresh_token",
    service: requested.service,
    scope: requested.scopes.join(" "),
    client_id: clientId,
    refresh_token: requested.identityToken,
  });
  return {
    method: "POST",
    url: url.href,
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: form.toString(),
  };
}
