import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { EngineEvent } from "../../../core/engine/mod.ts";
import type { Call } from "../../../lib/api/call.ts";
import { Hub } from "../../../lib/base/async.ts";
import { systemClock } from "../../../lib/base/clock.ts";
import type { ApiModules } from "../modules.ts";
import { eventRoutes } from "./events.ts";

const event = { type: "volume", action: "create", id: "v", attributes: {}, scope: "local", timeMs: 0 } as EngineEvent;

/** Subscribes, and publishes a backlog. */
async function subscribe(out: Writable, gone: AbortSignal) {
  const events = new Hub<EngineEvent>();
  const call = { query: { text: () => "", timeMs: () => undefined }, headers: {}, version: 50, gone };
  const modules = { events, clock: systemClock };
  const reply = await eventRoutes[0]?.handle?.(call as unknown as Call, modules as unknown as ApiModules);
  assert.equal(reply?.kind, "stream");
  const ended = reply.run(out);
  for (let count = 0; count < 1000; count++) events.emit(event);
  return { ended, events };
}

test("the backlog of a client that has gone is dropped", async (t) => {
  const out = new Writable({ highWaterMark: 1, write() {} });
  const write = t.mock.method(out, "write");
  const gone = new AbortController();
  const { ended, events } = await subscribe(out, gone.signal);
  await nextTurn();
  out.destroy();
  gone.abort();
  await ended;
  assert.deepEqual([write.mock.callCount(), events.size], [1, 0]);
});

test("a client that catches up gets all events, and lets other work have its turns", async () => {
  let written = 0;
  const out = new Writable({
    write(_chunk, _encoding, done) {
      written += 1;
      done();
    },
  });
  const gone = new AbortController();
  const { ended } = await subscribe(out, gone.signal);
  await nextTurn();
  assert.ok(written < 100, `${written} in one turn`);
  gone.abort();
  await ended;
  assert.equal(written, 1000);
});
