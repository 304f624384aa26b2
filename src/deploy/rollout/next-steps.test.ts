import assert from "node:assert/strict";
import { test } from "node:test";
import type { Progress } from "../observe/progress.ts";
import { nextSteps, type PlannedStep } from "./next-steps.ts";

const step = (name: string, more = {}) => ({
  name,
  dependencies: [],
  strictDependencies: [],
  isChanged: true,
  ...more,
});
const unchanged = step("db", { isChanged: false });

function decide(
  steps: readonly PlannedStep[],
  kinds: Readonly<Record<string, Progress["kind"]>>,
  { isLate = false } = {},
) {
  const progress = new Map(
    Object.entries(kinds).map(([name, kind]) => [name, { kind, text: "", task: undefined, isUnderWay: true }]),
  );
  const { due, failure, unrelated, failed } = nextSteps(steps, { progress, isLate });
  if (failure !== undefined) return `stop at ${failure.name}, failed [${[...failed]}]`;
  return [...due.map(({ name }) => `start ${name}`), ...unrelated.map(({ name }) => `report ${name}`)].join(", ");
}

test("an unchanged service that does not run fails no other's change", () => {
  assert.equal(decide([unchanged, step("web")], { db: "crashing", web: "ready" }), "report db");
  assert.equal(decide([unchanged, step("web")], { db: "starting", web: "ready" }, { isLate: true }), "report db");
  assert.equal(decide([step("db"), step("web")], { db: "crashing", web: "ready" }), "stop at db, failed [db]");
});

test("a broken dependency holds a change back only if it must be healthy", () => {
  const web = step("web", { dependencies: ["db"] });
  assert.equal(decide([unchanged, web], { db: "starting" }), "");
  assert.equal(decide([unchanged, web], { db: "crashing" }), "start web, report db");
  assert.equal(
    decide([unchanged, { ...web, strictDependencies: ["db"] }], { db: "crashing" }),
    "stop at db, failed [db]",
  );
});

test("a service may crash while another starts, and a slow start is no failure of the service", () => {
  assert.equal(decide([step("db"), step("web")], { db: "starting", web: "crashing" }), "");
  assert.equal(decide([step("db")], { db: "starting" }, { isLate: true }), "stop at db, failed []");
});
