// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { TLSSocket } from "node:tls";
import * as z from "zod";
import type { Plugins } from "../../core/network/mod.ts";
import type { Call, Reply, User } from "../../lib/api/call.ts";
import { jsonBytes } from "../../lib/api/call.ts";
import { decodeBody } from "../../lib/api/go-json.ts";
import { EngineError, messageOf } from "../../lib/base/errors.ts";
import type { Log } from "../../lib/base/log.ts";
import { flag, text } from "../../lib/wire/json/go-fields.ts";
import type { ApiModules, Route } from "./modules.ts";
import { refuseAmbiguousJson } from "./parse/ambiguous-json.ts";

/** A request that has found its route. */
export interface AuthorizationRequest {
  readonly call: Pick<Call, "headers" | "user" | "version" | "params" | "query">;
  readonly route: Route;
  /** The path as it was routed, with the query. */
  readonly uri: string;
  /** All the bytes that the route can read as JSON; undefined if it can read none. */
  readonly json: Buffer | undefined;
}

interface Authorizers {
  /** The plugins that decide, in order. */
  readonly names: readonly string[];
  readonly plugins: Pick<Plugins, "activate" | "call">;
  readonly log: Log;
}

export function authorizersOf({ settings, plugins, log }: ApiModules): Authorizers {
  return { names: settings().authorizationPlugins, plugins, log };
}

type Message = Readonly<Record<string, unknown>>;

/**
 * Runs `handle` if all authorization plugins allow the request, and gives its reply if they allow that too.
 *
 * compat: they learn of a stream or a hijacked connection again when it has ended, so they cannot hold it back then.
 *
 * @throws {EngineError} `forbidden` if one denies, `internal` if one cannot be asked.
 */
export async function authorized(
  authorizers: Authorizers,
  requested: AuthorizationRequest,
  handle: () => Promise<Reply | undefined> | Reply,
  signal: AbortSignal,
): Promise<Reply | undefined> {
  if (authorizers.names.length === 0) return await handle();
  if (requested.json !== undefined) refuseAmbiguousJson(requested.json);
  const request = requestMessage(asPluginsKnowIt(requested));
  await queryPlugins(authorizers, { method: "AuthZReq", message: request }, signal);
  const requestAuthorization = (reply: Reply | undefined) => {
    const message = { ...request, ...responseMessage(requested.route, reply) };
    return queryPlugins(authorizers, { method: "AuthZRes", message }, signal);
  };
  const orReport = async <T>(act: () => Promise<T> | T): Promise<T> => {
    try {
      return await act();
    } catch (error) {
      // compat: the plugins learn of a failure without a status, and the client gets the failure whatever they say.
      await requestAuthorization(undefined).catch(() => {});
      throw error;
    }
  };
  const reply = await orReport(handle);
  if (reply?.kind !== "stream") {
    await requestAuthorization(reply);
    return reply;
  }
  return {
    ...reply,
    async run(out) {
      await orReport(() => reply.run(out));
      await requestAuthorization(reply);
    },
  };
}

/** Rules for one of Docker's routes must also hold for a route of Weft that gives the same access. */
function asPluginsKnowIt(requested: AuthorizationRequest): AuthorizationRequest {
  const { call, route } = requested;
  if (route.authorizedAs === undefined) return requested;

  const { uri, body } = route.authorizedAs(call);
  const json = jsonBytes(body);
  // Plugins read a body only if the headers announce it.
  const headers = { ...call.headers, "content-type": "application/json", "content-length": String(json.length) };
  return { call: { ...call, headers }, route, uri, json };
}

const decision = z.object({ Allow: flag, Msg: text });

async function queryPlugins(
  { names, plugins, log }: Authorizers,
  { method, message }: { readonly method: "AuthZReq" | "AuthZRes"; readonly message: Message },
  signal: AbortSignal,
): Promise<void> {
  for (const name of new Set(names)) {
    let response: z.output<typeof decision>;
    try {
      await plugins.activate(name, "authz", signal);
      response = decodeBody(decision, await plugins.call(name, `AuthZPlugin.${method}`, message, "Err", signal));
    } catch (cause) {
      log.warn("request denied because an authorization plugin failed", { name, reason: messageOf(cause) });
      throw new EngineError("internal", `plugin ${name} failed with error: ${messageOf(cause)}`, { cause });
    }
    if (!response.Allow) throw new EngineError("forbidden", `authorization denied by plugin ${name}: ${response.Msg}`);
  }
}

/** The routes whose bodies have the passwords of registries, or the URL of a receiver of notifications. */
const withCredentials: ReadonlySet<string> = new Set(["/auth", "/weft/registries", "/weft/notifications"]);

/** The headers with credentials, and two that Go does not count among a request's headers. */
const hiddenHeaders: ReadonlySet<string> = new Set([
  ...["authorization", "x-registry-auth", "x-registry-config", "weft-backup-key", "weft-backup-second-key"],
  ...["host", "transfer-encoding"],
]);

/** The headers that plugins may see. */
export function shownHeaders(headers: IncomingHttpHeaders): Readonly<Record<string, string>> {
  const shown = Object.entries(headers).filter(([name]) => !hiddenHeaders.has(name));
  return Object.fromEntries(shown.map(([name, value]) => [name, String(value)]));
}

/** compat: a field without a value is left out. */
function requestMessage({ call, route, uri, json }: AuthorizationRequest): Message {
  const headers = Object.entries(shownHeaders(call.headers));
  const user = call.user();
  return {
    ...(user && {
      User: user.name || undefined,
      UserAuthNMethod: "TLS",
      RequestPeerCertificates: user.certificates.map((one) => Buffer.from(one).toString("base64")),
    }),
    RequestMethod: route.method,
    RequestUri: uri,
    RequestBody: json === undefined ? undefined : shownBody(route, json),
    RequestHeaders: Object.fromEntries(headers.map(([name, value]) => [capitalized(name), value])),
  };
}

function responseMessage(route: Route, reply: Reply | undefined): Message {
  switch (reply?.kind) {
    case undefined:
      return {};
    case "json":
      return {
        ResponseStatusCode: reply.status,
        ResponseBody: shownBody(route, jsonBytes(reply.value)),
        ResponseHeaders: { "Content-Type": "application/json" },
      };
    case "stream":
      return { ResponseStatusCode: 200, ResponseHeaders: { ...reply.headers, "Content-Type": reply.contentType } };
    default:
      return { ResponseStatusCode: reply?.status, ResponseHeaders: reply?.headers };
  }
}

function shownBody({ path }: Route, bytes: Buffer): string | undefined {
  return bytes.length === 0 || withCredentials.has(path) ? undefined : bytes.toString("base64");
}

/** Who the client is, if it has shown a certificate. Only a listener that verifies certificates requests one. */
export function userOf({ socket }: IncomingMessage): User | undefined {
  if (!(socket instanceof TLSSocket)) return undefined;
  const own = socket.getPeerX509Certificate();
  if (own === undefined) return undefined;
  const chain = [own];
  for (let next = own.issuerCertificate; next !== undefined; next = next.issuerCertificate) chain.push(next);
  return {
    // compat: of several common names the last one counts.
    name: [own.toLegacyObject().subject?.CN].flat().at(-1) ?? "",
    certificates: chain.map(String),
  };
}

/** Spells the name of a header as Go does, because plugins look it up in a map. */
function capitalized(name: string): string {
  return name.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase());
}
