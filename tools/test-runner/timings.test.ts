import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Timings } from "./timings.ts";

test("the slowest files are listed, and the times of earlier runs are kept", () => {
  const directory = mkdtempSync(join(tmpdir(), "timings-"));
  try {
    const first = new Timings(directory);
    for (const [file, seconds] of Object.entries({ a: 1, b: 30.04, c: 5 })) first.note(file, seconds);
    assert.deepEqual(first.slowest(), ["== slowest files", "   30.0 s  b", "    5.0 s  c", "    1.0 s  a"]);
    first.save();
    const second = new Timings(directory);
    second.note("a", 2);
    second.save();
    const kept: unknown = JSON.parse(readFileSync(join(directory, "test-seconds.json"), "utf8"));
    assert.deepEqual(kept, { a: 2, b: 30, c: 5 });
    writeFileSync(join(directory, "test-seconds.json"), '{"a":');
    new Timings(directory).save();
    assert.equal(readFileSync(join(directory, "test-seconds.json"), "utf8"), "{}\n");
  } finally {
    rmSync(directory, { recursive: true });
  }
});
