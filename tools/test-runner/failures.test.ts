import assert from "node:assert/strict";
import { test } from "node:test";
import { Failures } from "./failures.ts";

function linesOf(printed: readonly string[]): readonly string[] {
  const failures = new Failures();
  for (const line of printed) failures.note(line);
  return failures.lines();
}

test("lines() is empty when nothing failed", () => {
  assert.deepEqual(linesOf(["== unit", "ok      one", "      | what an ok check may say"]), []);
});

test("lines() has each failure with its details, and nothing else", () => {
  const first = ["not-ok  a (x.test.ts)", "      | Error: no", "      |     at b", "      > output"];
  const second = ["not-ok  b (y.test.ts)", "      | Error: yes"];
  assert.deepEqual(linesOf(["ok      one", ...first, "ok      two", "      | stray", ...second]), [
    "== failures",
    ...first,
    ...second,
  ]);
});

test("lines() cuts long details, and gives the last of very many failures by name alone", () => {
  const long = ["not-ok  long", ...Array.from({ length: 60 }, (_, at) => `      | ${at}`)];
  assert.equal(linesOf(long).length, 1 + 1 + 24);
  const many = Array.from({ length: 50 }, (_, at) => [`not-ok  ${at}`, "      | reason"]).flat();
  assert.equal(linesOf(many).length, 1 + 40 * 2 + 10);
});
