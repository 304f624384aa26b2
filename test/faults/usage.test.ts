import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryGrowth } from "./usage.ts";

/** The samples of one process, five seconds apart. */
const lifeOf = (pid: number, minutes: number, usedMiBAt: (minute: number) => number) =>
  Array.from({ length: 12 * minutes }, (_, at) => ({ hostname: "host1", pid, usedMiB: usedMiBAt(at / 12) }));

const results = (...lives: readonly ReturnType<typeof lifeOf>[]) =>
  memoryGrowth(lives.flat()).map(({ isFlat }) => isFlat);

test("a weftd that needs more than its young predecessors has not grown", () => {
  const young = [1, 2, 3, 4, 5].map((pid) => lifeOf(pid, 2, () => 140));
  assert.deepEqual(
    results(
      ...young,
      lifeOf(6, 10, () => 175),
    ),
    [true],
  );
});

test("a weftd that grows is found, although a restart follows", () => {
  const growing = lifeOf(1, 10, (minute) => 140 + 6 * minute);
  assert.deepEqual(
    results(
      growing,
      lifeOf(2, 10, () => 140),
    ),
    [false, true],
  );
});

test("a run without a weftd of five minutes says that it has not checked", () => {
  assert.match(memoryGrowth(lifeOf(1, 4, () => 140))[0]?.text ?? "", /not checked/);
});
