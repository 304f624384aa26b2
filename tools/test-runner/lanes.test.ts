import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { runInLanes } from "./lanes.ts";

test("more than the least number of files start only while there is space, and never more than the most", async () => {
  const ends = new Map<string, () => void>();
  let module = Promise.withResolvers<boolean>();
  const hasCapacity = () => {
    module = Promise.withResolvers();
    return module.promise;
  };
  const done = runInLanes([..."abcde"], { least: 2, most: 3, hasCapacity }, (file) => {
    return new Promise((resolve) => ends.set(file, resolve));
  });
  const startedAfter = async (act: () => void) => {
    act();
    await settled();
    return [...ends.keys()].join("");
  };
  assert.equal(await startedAfter(() => module.resolve(false)), "ab");
  assert.equal(await startedAfter(() => module.resolve(true)), "abc");
  assert.equal(await startedAfter(() => module.resolve(true)), "abc");
  assert.equal(await startedAfter(() => ends.get("a")?.()), "abc");
  assert.equal(await startedAfter(() => ends.get("b")?.()), "abcd");
  assert.equal(await startedAfter(() => module.resolve(true)), "abcde");
  for (const end of ends.values()) end();
  await done;
});
