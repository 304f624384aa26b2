import assert from "node:assert/strict";
import { test } from "node:test";
import { failedAfter } from "./failed-files.ts";

test("a file has failed until it has run whole and without a failure", () => {
  const run = { chosen: ["a", "b", "c", "d"], finished: ["a", "b", "c"], failed: new Set(["b"]) };
  assert.deepEqual(failedAfter(["a", "z"], run), ["z", "b", "d"]);
  assert.deepEqual(failedAfter(["b", "d"], { chosen: ["b", "d"], finished: ["b", "d"], failed: new Set() }), []);
});
