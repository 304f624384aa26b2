import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, get, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import * as fc from "fast-check";
import { jsonBytes } from "../../lib/api/call.ts";
import { ShapedList, sendJson } from "./json-response.ts";

/** A server that responds with the value that it is asked for. */
async function openServer() {
  let next: unknown;
  let sending = Promise.resolve();
  const server = createServer((_request, response) => {
    sending = sendJson(response, 200, next);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return {
    fetch(value: unknown): Promise<IncomingMessage> {
      next = value;
      return new Promise((resolve) => get({ host: "127.0.0.1", port, agent: false }, resolve));
    },
    sent: () => sending,
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

const kibibyte = "x".repeat(1024);

test("a response has the text of JSON.stringify, and a short one has its length", async () => {
  await using server = await openServer();
  const examples = [[{ none: undefined, list: [undefined, new Date(0)] }], [{ Volumes: new ShapedList([1], String) }]];
  const check = async (value: unknown) => {
    const response = await server.fetch(value);
    assert.equal(await text(response), String(jsonBytes(value)));
    assert.equal(response.headers["content-length"], String(jsonBytes(value).length));
  };
  await fc.assert(fc.property<[unknown]>(fc.jsonValue(), check), { examples: examples as [unknown][], seed: 1 });
});

test("other work has turns while a long list is shaped", async () => {
  await using server = await openServer();
  let inThisTurn = 0;
  let most = 0;
  const list = new ShapedList(Array.from({ length: 2000 }), () => {
    if (inThisTurn === 0) setImmediate(() => (inThisTurn = 0));
    most = Math.max(most, ++inThisTurn);
    return kibibyte;
  });
  const { Items } = JSON.parse(await text(await server.fetch({ Items: list })));
  assert.equal(Items.length, 2000);
  assert.ok(most < 300, `${most} entries in one turn`);
});

test("the rest of a list is not shaped when its client has gone", async () => {
  await using server = await openServer();
  let shaped = 0;
  const list = new ShapedList(Array.from({ length: 100_000 }), () => {
    shaped += 1;
    return kibibyte;
  });
  (await server.fetch(list)).destroy();
  await server.sent();
  assert.ok(shaped < 50_000, `${shaped} entries were shaped`);
});
