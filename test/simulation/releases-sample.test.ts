// The short form of releases.test.ts, for the first tier.
import { test } from "node:test";
import { checkRelease } from "./release-cases.ts";

test("each kind of release ends as its visitors would expect, without an interruption and with one", async () => {
  // Each fifth seed has no interruption.
  for (let kind = 0; kind < 13; kind++) for (const seed of [5 * kind, 5 * (kind + 13) + 1]) await checkRelease(seed);
});

test("the leader rolls back a crashing release after Ctrl-C, and after its client was killed", async () => {
  for (const seed of [42, 3]) await checkRelease(seed);
});
