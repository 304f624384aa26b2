import { EngineError, type ErrorCode, ifNotFound, messageOf } from "../base/errors.ts";

/** The only table from kinds of errors to HTTP status codes. */
export const statuses: Readonly<Record<ErrorCode, number>> = {
  invalid: 400,
  unauthenticated: 401,
  forbidden: 403,
  "not-found": 404,
  conflict: 409,
  // In Docker an exhausted address pool is an internal error.
  exhausted: 500,
  unavailable: 503,
  unsupported: 501,
  "not-modified": 304,
  internal: 500,
};

interface ErrorResponse {
  readonly status: number;
  readonly code: ErrorCode;
  readonly message: string;
  /** Whether this is a problem of weftd and not of the client, so that it is logged. */
  readonly isInternal: boolean;
}

export function errorResponse(error: unknown): ErrorResponse {
  if (error instanceof EngineError) {
    return { status: statuses[error.code], code: error.code, message: error.message, isInternal: false };
  }
  return { status: 500, code: "internal", message: messageOf(error), isInternal: true };
}

/** Only errors below `/weft` have a code, because Docker's have nothing but a message. */
export function errorBody(
  url: string | undefined,
  { message, code }: { readonly message: string; readonly code?: ErrorCode },
): object {
  return /^(?:\/v[\d.]+)?\/weft\//.test(url ?? "") ? { message, code } : { message };
}

export async function unlessMissing<T>(lookup: Promise<T>): Promise<T | undefined> {
  return await lookup.catch(ifNotFound(undefined));
}
