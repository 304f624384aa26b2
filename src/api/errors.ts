import { EngineError, type ErrorCode, messageOf } from "../base/errors.ts";

/** The only table from kinds of errors to HTTP status codes. */
const statuses: Readonly<Record<ErrorCode, number>> = {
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
  readonly message: string;
  /** Whether this is a problem of weftd and not of the client, so that it is logged. */
  readonly isInternal: boolean;
}

export function errorResponse(error: unknown): ErrorResponse {
  if (error instanceof EngineError) {
    return { status: statuses[error.code], message: error.message, isInternal: false };
  }
  return { status: 500, message: messageOf(error), isInternal: true };
}

export function invalid(message: string): EngineError {
  return new EngineError("invalid", message);
}
