import assert from "node:assert/strict";
import { test } from "node:test";
import { type BudgetedSuite, budgetLines } from "./cpu-budgets.ts";
import { emptyResult } from "./model.ts";

const unit = { name: "unit", files: ["a", "b"] } as const;
const suites: readonly BudgetedSuite[] = [
  { suite: "first", seconds: 10, parts: [unit] },
  { suite: "all", seconds: 20, parts: [unit, { name: "installed", files: ["c"] }] },
];
const took = (file: string, cpuSeconds: number) => ({ ...emptyResult(file), cpuSeconds });

test("a run reports each suite that it contains against its budget", () => {
  assert.deepEqual(budgetLines(suites, [took("a", 4), took("b", 6), took("c", 15)]), [
    '== "first" took 10 s of CPU time, within its budget of 10 s: unit 10',
    '== "all" took 25 s of CPU time, 5 s over its budget of 20 s: unit 10, installed 15',
  ]);
});

test("a part of a suite is not compared with the budget of the whole", () => {
  assert.deepEqual(budgetLines(suites, [took("a", 4), took("c", 15)]), []);
});
