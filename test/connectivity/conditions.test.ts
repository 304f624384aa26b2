import assert from "node:assert/strict";
import { test } from "node:test";
import { type Combination, conditions, formatCombination, remainingCombinations, sample } from "./conditions.ts";

const settings = Object.entries(conditions).flatMap(([name, values]) =>
  values.map((value) => ({ name, word: `${name}=${value}` })),
);
const wordsOf = (combination: Combination) => formatCombination(combination).split(" ");

test("the sample has every value of every condition", () => {
  assert.deepEqual(new Set(sample.flatMap(wordsOf)), new Set(settings.map(({ word }) => word)));
});

test("every two values occur together in a combination", () => {
  const rows = [...sample, ...remainingCombinations()].map(wordsOf);
  for (const one of settings) {
    for (const { word } of settings.filter(({ name }) => name !== one.name)) {
      assert.ok(
        rows.some((row) => row.includes(one.word) && row.includes(word)),
        `${one.word} with ${word}`,
      );
    }
  }
});
