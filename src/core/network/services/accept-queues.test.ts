import assert from "node:assert/strict";
import { test } from "node:test";
import { untilAccepted } from "./accept-queues.ts";

/** The virtual time that the stop signal waits for a queue whose length depends on the time. */
async function waitedMs(lengthAt: (ms: number) => number, drain = { startMs: 0, maxMs: 2000 }): Promise<number> {
  let nowMs = 0;
  const clock = {
    now: () => nowMs,
    sleep: async (ms: number) => {
      nowMs += ms;
    },
  };
  const countUnaccepted = () => Math.max(0, Math.ceil(lengthAt(nowMs)));

  await untilAccepted({ countUnaccepted, patienceMs: 2000, drain, clock }, new AbortController().signal);
  return nowMs;
}

test("an idle task does not wait", async () => {
  assert.equal(await waitedMs(() => 0), 0);
});

test("a slow task waits until it has accepted its last connection", async () => {
  assert.equal(await waitedMs((ms) => 6 - ms / 1000), 6000);
});

test("a task that hangs waits for 2 seconds, and so does one that keeps getting connections", async () => {
  assert.equal(await waitedMs(() => 10), 2000);
  assert.equal(await waitedMs((ms) => 10 + (ms % 100)), 2000);
});

test("the wait ends 10 seconds after the drain began, or with a longer drain time", async () => {
  const longQueue = (ms: number) => 100 - ms / 1000;

  assert.equal(await waitedMs(longQueue), 10_000);
  assert.equal(await waitedMs(longQueue, { startMs: -2000, maxMs: 2000 }), 8000);
  assert.equal(await waitedMs(longQueue, { startMs: 0, maxMs: 30_000 }), 30_000);
  assert.equal(await waitedMs(longQueue, { startMs: -30_000, maxMs: 30_000 }), 0);
});
