import assert from "node:assert/strict";
import { test } from "node:test";
import { Pacer, Turns } from "./pacer.ts";

/** Counts the turns of the event loop. */
function countTurns() {
  let count = 0;
  const next = () => {
    count += 1;
    timer = setImmediate(next);
  };
  let timer = setImmediate(next);
  return { now: () => count, [Symbol.dispose]: () => clearImmediate(timer) };
}

test("a pacer converts so many items in each turn", async () => {
  using turns = countTurns();
  assert.deepEqual(await new Pacer(2).map("abcde", turns.now), [0, 0, 1, 1, 2]);
});

test("work that arrives together begins in turns of its own", async () => {
  using counter = countTurns();
  const turns = new Turns();
  const begun = await Promise.all([1, 2, 3].map(() => turns.next().then(counter.now)));
  assert.deepEqual(begun, [1, 2, 3]);
});
