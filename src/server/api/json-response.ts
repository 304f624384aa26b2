// Writes JSON responses. A list can have any length, so it is shaped, encoded and sent piece by piece.
import type { ServerResponse } from "node:http";
import { deliver } from "../../lib/api/backpressure.ts";
import { Pacer } from "../../lib/base/pacer.ts";

/** A response up to this length is sent at once. A longer one gives other work a turn after each such part. */
const partLength = 128 * 1024;

/** A list for a response, whose entries are shaped when it is their turn to be sent. */
export class ShapedList<T> implements Iterable<unknown> {
  readonly #items: readonly T[];
  readonly #shape: (item: T) => unknown;

  constructor(items: readonly T[], shape: (item: T) => unknown) {
    this.#items = items;
    this.#shape = shape;
  }

  *[Symbol.iterator](): Iterator<unknown> {
    for (const item of this.#items) yield this.#shape(item);
  }

  toJSON(): readonly unknown[] {
    return [...this];
  }
}

/** Sends the same text as `jsonBytes` makes, at the client's speed. It stops if the client is gone. */
export async function sendJson(response: ServerResponse, status: number, value: unknown): Promise<void> {
  const headers = { "Content-Type": "application/json" };
  const pacer = new Pacer(partLength);
  let part = "";
  for (const piece of piecesOf(value)) {
    if (part.length >= partLength) {
      if (!response.headersSent) response.writeHead(status, headers);
      if (!(await deliver(response, part))) return;
      await pacer.spent(part.length);
      part = "";
    }
    part += piece;
  }

  const last = Buffer.from(`${part}\n`);
  if (!response.headersSent) response.writeHead(status, { ...headers, "Content-Length": last.length });
  response.end(last);
}

/** Splits a list, and the lists among an object's own fields. */
function* piecesOf(value: unknown): Generator<string> {
  if (isList(value)) yield* listPieces(value);
  else if (isPlainObject(value) && Object.values(value).some(isList)) yield* objectPieces(value);
  else yield JSON.stringify(value);
}

function* listPieces(list: Iterable<unknown>): Generator<string> {
  let separator = "";
  yield "[";
  for (const item of list) {
    yield `${separator}${JSON.stringify(item ?? null)}`;
    separator = ",";
  }
  yield "]";
}

function* objectPieces(object: object): Generator<string> {
  let separator = "";
  yield "{";
  for (const [name, field] of Object.entries(object)) {
    if (field === undefined) continue;
    yield `${separator}${JSON.stringify(name)}:`;
    if (isList(field)) yield* listPieces(field);
    else yield JSON.stringify(field);
    separator = ",";
  }
  yield "}";
}

function isList(value: unknown): value is Iterable<unknown> {
  return Array.isArray(value) || value instanceof ShapedList;
}

function isPlainObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && !("toJSON" in value);
}
