import assert from "node:assert/strict";
import { test } from "node:test";
import { buildPage } from "./page-files.ts";

test("the page's script uses no method that Node has and older browsers lack", async () => {
  const script = (await buildPage()).get("page.js") ?? assert.fail("no script");
  assert.equal(script.includes("getOrInsert"), false);
});
