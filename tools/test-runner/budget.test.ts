import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { runWithinBudget } from "./budget.ts";

const budgetOf = (shares: number) => ({ name: randomUUID(), shares });
const jobsOf = (...all: readonly number[]) => all.map((shares) => ({ shares }));

test("two runs together use the whole budget and no more, and an oversized job runs alone", async () => {
  const budget = budgetOf(4);
  const full = Promise.withResolvers<void>();
  const loads: number[] = [];
  let load = 0;
  const runJob = async ({ shares }: { readonly shares: number }) => {
    load += shares;
    loads.push(load);
    if (load === 4) full.resolve();
    await full.promise;
    await sleep(70);
    load -= shares;
  };
  await Promise.all([jobsOf(2, 2, 9, 1), jobsOf(2, 2, 3, 1)].map((jobs) => runWithinBudget(jobs, budget, runJob)));
  assert.equal(loads.length, 8);
  assert.deepEqual(
    loads.filter((one) => one > 4),
    [9],
  );
});

test("a short run does not wait for the end of a long one", async () => {
  const budget = budgetOf(1);
  const order: string[] = [];
  const run = (name: string, count: number) =>
    runWithinBudget(jobsOf(...Array(count).fill(1)), budget, async () => {
      order.push(name);
      await sleep(70);
    });
  await Promise.all([run("long", 6), run("short", 1)]);
  assert.equal(order.at(-1), "long");
});

test("a run that is killed frees its shares", async () => {
  const budget = budgetOf(1);
  const program = `import { runWithinBudget } from ${JSON.stringify(import.meta.resolve("./budget.ts"))};
    await runWithinBudget([{ shares: 1 }], ${JSON.stringify(budget)}, () => new Promise(() => console.log("runs")));`;
  using other = spawn(process.execPath, ["--input-type=module", "-e", program]);
  await once(other.stdout, "data");
  await Promise.all([
    runWithinBudget(jobsOf(1), budget, async () => assert.ok(other.killed)),
    sleep(100).then(() => other.kill("SIGKILL")),
  ]);
});
