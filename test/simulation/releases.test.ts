import { test } from "node:test";
import { checkRelease, combinations } from "./release-cases.ts";

const first = Number(process.env["SEED"] ?? 1);
const count = Number(process.env["RELEASES"] ?? 2 * combinations);

/** Each combination of a case comes with one strategy, and the next time with the other. */
function strategyOf(seed: number) {
  return (seed + Math.floor(seed / combinations)) % 2 === 0 ? "blue-green" : "rolling";
}

test(`in ${count} releases, the command and every status agree with what visitors get`, {
  timeout: 3_600_000,
}, async (t) => {
  const results: string[] = [];
  for (let seed = first; seed < first + count; seed++) results.push(await checkRelease(seed, strategyOf(seed)));
  t.diagnostic([...Map.groupBy(results, String)].map(([result, { length }]) => `${length} ${result}`).join(", "));
});
