import assert from "node:assert/strict";
import { test } from "node:test";
import { parseTotals, runScript } from "./script.ts";

async function heard(...command: readonly string[]) {
  const lines: string[] = [];
  const totals = await runScript({ name: "thing", command, directory: "/" }, (line) => lines.push(line));
  return { lines, totals };
}

test("parseTotals() reads the last line that says something, and only that", () => {
  assert.deepEqual(parseTotals(["ok", "3 passed, 1 failed, 2 skipped", ""]), { passed: 3, failed: 1, skipped: 2 });
  assert.equal(parseTotals(["3 passed, 1 failed, 2 skipped", "and then it died"]), undefined);
  assert.equal(parseTotals([]), undefined);
});

test("a script's lines come in order, and its count is taken", async () => {
  const { lines, totals } = await heard("sh", "-c", "echo one; echo two; echo 2 passed, 0 failed, 0 skipped");
  assert.deepEqual(lines, ["one", "two", "2 passed, 0 failed, 0 skipped"]);
  assert.deepEqual(totals, { passed: 2, failed: 0, skipped: 0 });
});

test("a script that ends before it has counted is a failure, with its last complaints", async () => {
  const { lines, totals } = await heard(
    "sh",
    "-c",
    "echo 1 passed, 0 failed, 0 skipped; echo not yet; echo out of time >&2; exit 124",
  );
  assert.deepEqual(totals, { passed: 0, failed: 1, skipped: 0 });
  assert.deepEqual(lines.slice(-2), [
    "not-ok  thing ended with 124 before it counted its checks",
    "      > out of time",
  ]);
});

test("a script that is killed or cannot be started is a failure", async () => {
  assert.match((await heard("sh", "-c", "kill -9 $$")).lines.join("\n"), /thing ended with SIGKILL/);
  const missing = await heard("/nowhere/thing");
  assert.equal(missing.totals.failed, 1);
  assert.match(missing.lines.join("\n"), /could not be started/);
});
