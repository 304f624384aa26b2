import assert from "node:assert/strict";
import { test } from "node:test";
import { newestEpochOf, withoutSuperseded } from "./epochs.ts";

test("a swarm's snapshots count until another one takes the repository over, and again when it takes it back", () => {
  const snapshots = [0, 0, 1, 0, 1, 2, 1].map((epoch, timeMs) => ({
    id: String(timeMs),
    timeMs,
    tags: [`epoch=${epoch}`],
  }));
  assert.deepEqual(
    withoutSuperseded(snapshots).map(({ id }) => id),
    ["0", "1", "2", "4", "5"],
  );
  assert.equal(newestEpochOf(snapshots), 2);
  assert.equal(newestEpochOf([{ id: "", timeMs: 0, tags: ["epoch=x"] }]), 0);
});
