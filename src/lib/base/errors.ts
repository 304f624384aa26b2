/** The kind of an `EngineError`. Only `api/errors.ts` translates these to HTTP status codes. */
export type ErrorCode = (typeof errorCodes)[number];

export const errorCodes = [
  "invalid",
  "unauthenticated",
  "forbidden",
  "not-found",
  "conflict",
  "exhausted",
  "unavailable",
  "unsupported",
  "not-modified",
  "internal",
] as const;

/** The code that another host has sent. Codes of later releases count as `internal`. */
export function toErrorCode(text: string): ErrorCode {
  return errorCodes.find((code) => code === text) ?? "internal";
}

/**
 * An expected refusal. Its message is for the user: what was tried, the value, what was found and what was expected.
 */
export class EngineError extends Error {
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.name = "EngineError";
    this.code = code;
  }
}

/** A bug in weftd. Like any unexpected error it fails the request or restarts the loop, and is logged. */
export class InvariantError extends Error {
  constructor(message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.name = "InvariantError";
  }
}

/** Bytes that cannot be decoded. `offset` is counted in bytes from the start of the decoder's input. */
export class DecodeError extends Error {
  readonly offset: number;
  readonly field: string;

  constructor(field: string, offset: number, message: string) {
    super(`cannot decode ${field} at byte ${offset}: ${message}`);
    this.name = "DecodeError";
    this.field = field;
    this.offset = offset;
  }
}

export function invalid(message: string): EngineError {
  return new EngineError("invalid", message);
}

export function hasCode(error: unknown, code: ErrorCode): error is EngineError {
  return error instanceof EngineError && error.code === code;
}

/** Makes a handler for a promise's `catch`, which turns only `not-found` into a value. */
export function ifNotFound<T>(fallback: T): (error: unknown) => T {
  return (error) => {
    if (hasCode(error, "not-found")) return fallback;
    throw error;
  };
}

/** The message of anything that was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** For the end of a `switch` over a union: it does not compile if a member is missing. */
export function assertNever(value: never): never {
  throw new InvariantError(`unexpected value ${JSON.stringify(value)}`);
}

export function invariant(condition: unknown, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}

/** Runs all clean-up steps, and then throws one `AggregateError` if some failed. */
export async function runAll(act: string, steps: readonly (() => Promise<void> | void)[]): Promise<void> {
  const failures: unknown[] = [];
  for (const step of steps) {
    try {
      await step();
    } catch (error) {
      failures.push(error);
    }
  }
  if (failures.length > 0) throw joinFailures(act, failures);
}

/** One error for several. Its message has all of theirs, because logs and clients only show the message. */
export function joinFailures(act: string, failures: readonly unknown[]): AggregateError {
  return new AggregateError(failures, `${act}: ${failures.map(messageOf).join("; ")}`);
}
