import assert from "node:assert/strict";
import { test } from "node:test";
import { getOwn } from "../../base/records.ts";
import { stackOf } from "../testing.ts";

const year = { "x-weft-defaults": 2027 };

function labelOf(project: object, label: string): readonly (string | undefined)[] {
  return stackOf(project).services.map(({ spec }) => getOwn(spec.Labels, label));
}

test("a rollback skips migrations from 2027 on, unless the file says otherwise", () => {
  const web = { depends_on: { migrate: { condition: "service_completed_successfully" } } };
  assert.deepEqual(labelOf({ services: { web, migrate: {} } }, "weft.rollback"), [undefined, undefined]);
  assert.deepEqual(labelOf({ ...year, services: { web, migrate: {} } }, "weft.rollback"), [undefined, "skip"]);
  const migrate = { labels: { "weft.rollback": "run" } };
  assert.deepEqual(labelOf({ ...year, services: { web, migrate } }, "weft.rollback"), [undefined, "run"]);
});

test("a year may be quoted, and an unknown one is refused", () => {
  const refusalsOf = (value: unknown) => stackOf({ "x-weft-defaults": value, services: { web: {} } }).refusals;
  assert.deepEqual(refusalsOf("2027"), []);
  for (const value of [2026, 2028, "latest", "", true, null, [2027]]) {
    const [refusal] = refusalsOf(value);
    assert.equal(refusal?.key, "x-weft-defaults");
    assert.match(refusal.text, /use 2027, or upgrade/);
  }
});
