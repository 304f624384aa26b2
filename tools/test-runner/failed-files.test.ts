import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { noteChosen, notePassed, readFailedFiles } from "./failed-files.ts";

test("a file is listed from when it is chosen until it passes, whatever runs in between", () => {
  using home = mkdtempDisposableSync(`${tmpdir()}/weft-failed-`);
  assert.deepEqual(readFailedFiles(home.path), []);
  noteChosen(home.path, ["src/a.ts", "src/b.ts"]);
  notePassed(home.path, ["src/a.ts"]);
  noteChosen(home.path, ["src/c.ts"]);
  assert.deepEqual(readFailedFiles(home.path), ["src/b.ts", "src/c.ts"]);
});
