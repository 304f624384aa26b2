import assert from "node:assert/strict";
import { once } from "node:events";
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { duplexPair } from "node:stream";
import { test } from "node:test";
import { acceptHijack } from "./hijack.ts";

test("an ended connection stays open while the client sends, and is closed when it pauses", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const [client, server] = duplexPair();
  const options = { contentType: "text/plain", headers: [] };
  client.resume();
  acceptHijack(new IncomingMessage(new Socket()), server, options).end();
  await once(server, "finish");
  for (let round = 0; round < 5; round++) {
    t.mock.timers.tick(900);
    assert.equal(server.destroyed, false);
    const received = once(server, "data");
    client.write("y\n");
    await received;
  }
  t.mock.timers.tick(1000);
  assert.equal(server.destroyed, true);
});
