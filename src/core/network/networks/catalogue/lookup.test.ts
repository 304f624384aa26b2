import assert from "node:assert/strict";
import { test } from "node:test";
import { testNetwork } from "../../testing/records.ts";
import { tryFindNetwork } from "./lookup.ts";

test("tryFindNetwork() by id, then name, then unique prefix", () => {
  const [ab, ac] = [testNetwork("ab"), testNetwork("ac")];
  const all = [ab, ac];
  assert.equal(tryFindNetwork(all, ab.id), ab);
  assert.equal(tryFindNetwork(all, "ac"), ac);
  assert.equal(tryFindNetwork(all, ab.id.slice(0, 4)), ab);
  assert.throws(() => tryFindNetwork(all, "61"), { message: "network 61 is ambiguous (2 matches found on ID prefix)" });
  assert.equal(tryFindNetwork(all, "nope"), undefined);
  assert.equal(tryFindNetwork(all, ""), undefined);
});
