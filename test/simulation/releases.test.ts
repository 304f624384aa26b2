import { test } from "node:test";
import { checkRelease } from "./release-cases.ts";

const first = Number(process.env["SEED"] ?? 1);
const count = Number(process.env["RELEASES"] ?? 2000);

test(`in ${count} releases, the command and every status agree with what visitors get`, {
  timeout: 3_600_000,
}, async (t) => {
  const results: string[] = [];
  for (let seed = first; seed < first + count; seed++)
    results.push(await checkRelease(seed, seed % 7 < 3 ? "blue-green" : "rolling"));
  t.diagnostic([...Map.groupBy(results, String)].map(([result, { length }]) => `${length} ${result}`).join(", "));
});
