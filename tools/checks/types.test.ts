import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { findTypeErrors, openCompiler } from "./types.ts";

test("the compiler's API, which is not stable, reports each kind of error", () => {
  using directory = mkdtempDisposableSync(`${tmpdir()}/weft-types-`);
  const home = `${directory.path}/`;
  const files = {
    "tsconfig.json": JSON.stringify({ compilerOptions: { lib: ["es5"], noUnusedLocals: true, misspelt: true } }),
    "syntax.ts": "export const a = ;",
    "types.ts": "export {};\nconst unused: number = '';",
    "twice.ts": "export let a = 1;\nexport let a = 1;",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(`${home}${name}`, text);
  using compiler = openCompiler(home);
  const errors = findTypeErrors(home, compiler.project).join("\n");
  for (const expected of [
    /misspelt/,
    /syntax.ts:1 TS1109/,
    /types.ts:2 TS2322/,
    /types.ts:2 TS6133/,
    /twice.ts:2 TS2451/,
  ])
    assert.match(errors, expected);
});
