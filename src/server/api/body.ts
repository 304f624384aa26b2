import type { Readable } from "node:stream";
import { DecodeError, EngineError, invalid, messageOf } from "../../lib/base/errors.ts";
import { parseForeignJson } from "../../lib/base/json.ts";
import { findJsonSyntaxError } from "../../lib/base/json-syntax.ts";

/** The limit for bodies of JSON requests. Archives are streamed and have no limit here. */
export const maximumJsonBytes = 4 * 1024 * 1024;

/** Reads a complete request body. @throws {EngineError} `invalid` if it is too large or incomplete. */
export async function readBody(request: Readable, limitBytes: number): Promise<Buffer> {
  const parts: Buffer[] = [];
  let size = 0;
  try {
    for await (const chunk of request) {
      size += (chunk as Buffer).length;
      if (size > limitBytes) throw invalid(`request body too large: more than ${limitBytes} bytes`);
      parts.push(chunk as Buffer);
    }
  } catch (error) {
    if (error instanceof EngineError) throw error;
    throw new EngineError("invalid", "invalid JSON: unexpected EOF", { cause: error });
  }
  return Buffer.concat(parts);
}

/**
 * Parses a JSON body; undefined if there is none. Errors have Docker's words. As in Docker, the content type must be
 * `application/json`.
 */
export function parseJson(bytes: Uint8Array, contentType: string | undefined): unknown {
  if (bytes.length === 0 && contentType === undefined) return undefined;
  checkContentType(contentType ?? "");
  if (bytes.length === 0) return undefined;
  let text: string;
  try {
    text = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new EngineError("invalid", "invalid JSON: invalid UTF-8", {
      cause: new DecodeError("body", 0, String(cause)),
    });
  }
  if (text.trim() === "") throw invalid("invalid JSON: got EOF while reading request body");
  try {
    return parseForeignJson(text);
  } catch (cause) {
    const found = findJsonSyntaxError(text);
    if (found?.isAfterValue === true) throw new EngineError("invalid", "unexpected content after JSON", { cause });

    const reason = found === undefined ? messageOf(cause) : found.why;
    if (reason === undefined) throw new EngineError("invalid", "invalid JSON: unexpected EOF", { cause });
    throw new EngineError("invalid", `invalid JSON: ${reason}`, { cause });
  }
}

/** Whether a body of this type may be read as JSON. */
export function isJsonType(contentType: string | undefined): boolean {
  return contentType?.split(";", 1)[0]?.trim().toLowerCase() === "application/json";
}

const parameter = /^\s*[\w!#$%&'*+.^`|~-]+\s*=\s*(?:[\w!#$%&'*+.^`|~-]+|"(?:[^"\\]|\\.)*")\s*$/;

/** compat: the messages are those of Go's `mime`. */
function checkContentType(header: string): void {
  const [type = "", ...parameters] = header.split(";");
  const malformed = (reason: string) => invalid(`malformed Content-Type header (${header}): mime: ${reason}`);
  if (type.trim() === "") throw malformed("no media type");
  const hasLast = parameters.at(-1)?.trim() !== "";
  if (!(hasLast ? parameters : parameters.slice(0, -1)).every((text) => parameter.test(text))) {
    throw malformed("invalid media parameter");
  }
  if (isJsonType(header)) return;
  throw invalid(`unsupported Content-Type header (${header}): must be 'application/json'`);
}
