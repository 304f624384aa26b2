import { test } from "node:test";
import { seedsOf } from "../../src/lib/base/testing-search.ts";
import { checkRelease, combinations } from "./release-cases.ts";

const seeds = seedsOf({ sample: 65, round: 2 * combinations });

/** Each combination of a case comes with one strategy, and the next time with the other. */
function strategyOf(seed: number) {
  return Math.floor(seed / 2) % 2 === 0 ? "blue-green" : "rolling";
}

test(`in ${seeds.length} releases, the command and every status agree with what visitors get`, {
  timeout: 3_600_000,
}, async (t) => {
  const results: string[] = [];
  for (const seed of seeds) results.push(await checkRelease(seed, strategyOf(seed)));
  t.diagnostic([...Map.groupBy(results, String)].map(([result, { length }]) => `${length} ${result}`).join(", "));
});
