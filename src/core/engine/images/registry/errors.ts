import * as z from "zod";
import { EngineError, messageOf } from "../../../../lib/base/errors.ts";
import { allVisible } from "../../../../lib/base/foreign-text.ts";
import { withShownUrls } from "../../../../lib/base/shown-url.ts";
import { familiarName, familiarString, type Reference } from "../reference.ts";

/** A registry's error: the status and its error codes, if any (distribution spec, "Error Codes"). */
export class RegistryError extends Error {
  readonly status: number;
  readonly codes: readonly string[];

  constructor(status: number, codes: readonly string[], message: string) {
    // A registry that is a cache may quote the signed URL at which it has failed.
    super(withShownUrls(message));
    this.name = "RegistryError";
    this.status = status;
    this.codes = codes;
  }
}

/** A request got no response. `retryable` says whether another attempt may succeed. */
export class TransportError extends Error {
  readonly retryable: boolean;

  constructor(message: string, retryable: boolean, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.name = "TransportError";
    this.retryable = retryable;
  }
}

const errorBody = z.object({
  errors: z.array(z.object({ code: z.string().optional(), message: z.string().optional() })).min(1),
});
const detailsBody = z.object({ details: z.string() });
const detailsWords: Readonly<Record<number, string>> = { 401: "unauthorized", 403: "denied", 429: "toomanyrequests" };

/**
 * Decodes the body of an error, or uses the status line if that fails. compat: texts of distribution's client. Pure.
 */
export function decodeRegistryError(status: number, body: string): RegistryError {
  let json: unknown;
  try {
    json = allVisible(JSON.parse(body));
  } catch {
    return new RegistryError(status, [], `received unexpected HTTP status: ${statusLine(status)}`);
  }
  const parsed = errorBody.safeParse(json);
  if (parsed.success) {
    const texts = parsed.data.errors.map(({ code, message }) => {
      const word = (code ?? "UNKNOWN").toLowerCase().replaceAll("_", " ");
      return `${word}: ${message ?? word}`;
    });
    const codes = parsed.data.errors.map(({ code }) => code ?? "UNKNOWN");
    const message = texts.length === 1 ? (texts[0] as string) : `errors:\n${texts.join("\n")}\n`;
    return new RegistryError(status, codes, message);
  }
  const details = detailsBody.safeParse(json);
  if (details.success) {
    const word = detailsWords[status] ?? "unknown";
    return new RegistryError(status, [word.toUpperCase()], `${word}: ${details.data.details}`);
  }
  if (status === 401) return new RegistryError(status, ["UNAUTHORIZED"], "unauthorized: authentication required");
  return new RegistryError(status, [], `received unexpected HTTP status: ${statusLine(status)}`);
}

const reasons: Readonly<Record<number, string>> = {
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  429: "Too Many Requests",
  500: "Internal Server Error",
  502: "Bad Gateway",
  503: "Service Unavailable",
  504: "Gateway Timeout",
};

/** The status with its reason, such as `401 Unauthorized`. */
export function statusLine(status: number): string {
  return `${status} ${reasons[status] ?? ""}`.trimEnd();
}

/** The error of a failed pull. compat: dockerd's texts, which people search for. */
export function pullError(error: unknown, reference: Reference): unknown {
  if (error instanceof RegistryError) {
    const name = familiarName(reference);
    if (error.codes.includes("DENIED") || (error.status === 401 && error.codes.includes("UNAUTHORIZED"))) {
      return new EngineError(
        "not-found",
        `pull access denied for ${name}, repository does not exist or may require 'docker login': ${error.message}`,
        { cause: error },
      );
    }
    if (error.codes.includes("MANIFEST_UNKNOWN")) {
      const message = `manifest for ${familiarString(reference)} not found: ${error.message}`;
      return new EngineError("not-found", message, { cause: error });
    }
    if (error.codes.includes("NAME_UNKNOWN")) {
      return new EngineError("not-found", `repository ${name} not found: ${error.message}`, { cause: error });
    }
    if (error.status === 429) {
      const reported = error.message.replace(/^toomanyrequests: /, "");
      return new EngineError("unavailable", `toomanyrequests: ${reported}`, { cause: error });
    }
    return new EngineError(error.status === 404 ? "not-found" : "internal", error.message, { cause: error });
  }
  if (error instanceof TransportError) return new EngineError("internal", messageOf(error), { cause: error });
  return error;
}

/** The error of a failed push. compat: dockerd passes the registry's text on. */
export function pushError(error: unknown): unknown {
  if (error instanceof RegistryError) {
    const code = error.codes.includes("DENIED") ? "forbidden" : error.status === 401 ? "unauthenticated" : "internal";
    return new EngineError(code, error.message, { cause: error });
  }
  if (error instanceof TransportError) return new EngineError("internal", messageOf(error), { cause: error });
  return error;
}
