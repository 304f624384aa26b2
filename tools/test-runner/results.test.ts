import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { emptyResult } from "./model.ts";
import { openResults, readResults } from "./results.ts";

test("of two runs that overlap, the later result counts", (t) => {
  using directory = mkdtempDisposableSync(`${tmpdir()}/weft-results-`);
  const [home, source] = [`${directory.path}/`, { digest: "d", commit: "c" }];
  t.mock.timers.enable({ apis: ["Date"] });
  const recordLongRun = openResults(home, source);
  t.mock.timers.tick(1000);
  openResults(home, source)({ ...emptyResult("a"), passed: 1 });
  t.mock.timers.tick(1000);
  recordLongRun({ ...emptyResult("a"), failed: 1 });
  assert.equal(readResults(home, source).get("a")?.failed, 1);
});
