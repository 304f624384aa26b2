import type { IncomingHttpHeaders } from "node:http";
import type { Duplex, Readable, Writable } from "node:stream";
import type { Hijacked } from "../wire/http/mod.ts";
import type { Query } from "./query.ts";
import type { ApiVersion } from "./version.ts";

/** One request, as routes see it. */
export interface Call {
  readonly version: ApiVersion;
  /** The values of the placeholders in the route's path, decoded. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: Query;
  readonly headers: IncomingHttpHeaders;
  /** Undefined unless the client has shown a certificate. */
  user(): User | undefined;
  /**
   * The body as JSON; undefined if there is none.
   * @throws {EngineError} in Docker's words.
   */
  json(): Promise<unknown>;
  /** The raw body, for archives. Not available in hijack routes. */
  readonly body: Readable;
  /** Aborts when the client has disconnected. Only requests that read use it; changes continue without the client. */
  readonly gone: AbortSignal;
  /** Aborts when the daemon stops. */
  readonly signal: AbortSignal;
  /** Serves a stream as a further connection of this client. Only upgraded requests on a unix socket have it. */
  readonly serveConnection?: ((stream: Duplex) => void) | undefined;
}

export interface User {
  readonly name: string;
  /** In PEM, the client's own first. */
  readonly certificates: readonly string[];
}

export type Reply =
  | { readonly kind: "json"; readonly status: number; readonly value: unknown }
  | { readonly kind: "empty"; readonly status: number; readonly headers?: Readonly<Record<string, string>> }
  | {
      readonly kind: "text";
      readonly status: number;
      readonly text: string;
      readonly headers: Readonly<Record<string, string>>;
    }
  /** Sends headers at once, and then what `run` writes. An error after that can only end the stream. */
  | {
      readonly kind: "stream";
      readonly contentType: string;
      readonly headers?: Readonly<Record<string, string>>;
      readonly run: (out: Writable) => Promise<void>;
    };

type Handler<Modules> = (call: Call, modules: Modules) => Promise<Reply> | Reply;

/** @param greeting the start of the output, if the client must get it together with the response. */
export type Accept = (tty: boolean, greeting?: string) => Hijacked;

/**
 * Takes the connection over, or returns an ordinary reply. Errors before the call of `accept` are answered as usual.
 */
type HijackHandler<Modules> = (call: Call, modules: Modules, accept: Accept) => Promise<Reply | undefined>;

/** An endpoint, whose handler needs `Modules`. */
export type RouteFor<Modules> = {
  readonly method: "GET" | "HEAD" | "POST" | "PUT" | "DELETE";
  /** A path such as `/containers/{id}/json`. `{name...}` also matches slashes. */
  readonly path: string;
  /** For a route that gives the same access as one of Docker's: the request that authorization plugins get instead. */
  readonly authorizedAs?: (call: Pick<Call, "version" | "params" | "query">) => EquivalentRequest;
} & RouteHandler<Modules>;

/** A request with the same method, and a JSON body. */
export interface EquivalentRequest {
  readonly uri: string;
  readonly body: object;
}

export type RouteHandler<Modules> =
  | { readonly handle: Handler<Modules>; readonly hijack?: undefined }
  | { readonly hijack: HijackHandler<Modules>; readonly handle?: undefined };

export function json(value: unknown, status = 200): Reply {
  return { kind: "json", status, value };
}

export function empty(status = 204): Reply {
  return { kind: "empty", status };
}

/** The newline at the end is there because Go's encoder adds one. It is convenient in a shell. */
export function jsonBytes(value: unknown): Buffer {
  return Buffer.from(`${JSON.stringify(value)}\n`);
}
