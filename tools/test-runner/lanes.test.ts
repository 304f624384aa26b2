import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { runInLanes } from "./lanes.ts";

test("more than the least number of files start only while there is room, and never more than the most", async () => {
  const ends = new Map<string, () => void>();
  let room = Promise.withResolvers<boolean>();
  const hasRoom = () => {
    room = Promise.withResolvers();
    return room.promise;
  };
  const done = runInLanes([..."abcde"], { least: 2, most: 3, hasRoom }, (file) => {
    return new Promise((resolve) => ends.set(file, resolve));
  });
  const startedAfter = async (act: () => void) => {
    act();
    await settled();
    return [...ends.keys()].join("");
  };
  assert.equal(await startedAfter(() => room.resolve(false)), "ab");
  assert.equal(await startedAfter(() => room.resolve(true)), "abc");
  assert.equal(await startedAfter(() => room.resolve(true)), "abc");
  assert.equal(await startedAfter(() => ends.get("a")?.()), "abc");
  assert.equal(await startedAfter(() => ends.get("b")?.()), "abcd");
  assert.equal(await startedAfter(() => room.resolve(true)), "abcde");
  for (const end of ends.values()) end();
  await done;
});
