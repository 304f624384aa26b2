import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { home } from "../../src/lib/base/installation.ts";
import { testVariables } from "./source.ts";

/** These describe the machine, or a test sets them for its own child process. */
const otherVariables = /^(WEFT_(LAB|DEBIAN_MIRROR)|WK_|(PATH|LD_LIBRARY_PATH|FULL_KERNEL|UNDER_SYSTEMD)$)/;

test("each variable that changes a test is a part of the source", () => {
  const read = globSync(`${home}/test/**/*.ts`).flatMap(
    (path) => readFileSync(path, "utf8").match(/(?<=process\.env\[")\w+(?="\](?! = ))/g) ?? [],
  );
  assert.ok(read.includes("FULL_LINE_S"));
  assert.deepEqual(
    read.filter((name) => !testVariables.test(name) && !otherVariables.test(name)),
    [],
  );
});
