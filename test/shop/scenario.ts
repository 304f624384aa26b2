// Deploys examples/shop in a lab, and takes it through steps while a visitor uses it (README.md).
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import type { TestContext } from "node:test";
import { formSwarm } from "../support/app-image.ts";
import { withLab } from "../support/lab.ts";
import { untilWeftAgrees } from "./claims.ts";
import { openShop, type Shop } from "./shop.ts";
import type { Tally } from "./visitor.ts";

/** A step begins with a shop that works, needs no other step, and leaves a shop that works. */
export interface Step {
  readonly title: string;
  /** Why requests may fail during this step. Without it, none may. */
  readonly outage?: string;
  /** @param tally the visitor's requests since the step began. */
  run(shop: Shop, tally: Readonly<Tally>): Promise<void>;
}

/** @param names such as `release` for steps/10-release.ts. Without them, all steps in the order of their numbers. */
export async function loadSteps(names?: readonly string[]): Promise<readonly Step[]> {
  const folder = new URL("steps/", import.meta.url);
  const files = readdirSync(folder).sort();
  const fileOf = (name: string) =>
    files.find((file) => file.replace(/^\d+-/, "") === `${name}.ts`) ??
    assert.fail(`there is no step "${name}" among ${files.join(", ")}`);
  return await Promise.all((names?.map(fileOf) ?? files).map(async (file) => (await import(`${folder}${file}`)).step));
}

interface Scenario {
  /** The lab's name, unless WEFT_LAB has one. */
  readonly name: string;
  readonly hosts: number;
  readonly steps: readonly Step[];
}

/** Host 1 is the manager, and every host has a proxy. It ends at the first step that fails. */
export async function runScenario(t: TestContext, { name, hosts, steps }: Scenario): Promise<void> {
  await withLab(process.env["WEFT_LAB"] ?? name, hosts, async (lab) => {
    await using resources = new AsyncDisposableStack();
    const shop = await openShop(lab, resources);
    await formSwarm(lab);
    for (const { hostname } of lab.hosts.slice(1))
      await lab.ok(1, "node", "update", "--label-add", "weft.trusted=true", hostname);
    await shop.weft("http", "enable");
    await shop.deploy();
    for (const step of steps) {
      let hasPassed = false;
      await t.test(step.title, async (t) => {
        await runStep(t, shop, step);
        hasPassed = true;
      });
      assert.ok(hasPassed, `the scenario has stopped at: ${step.title}`);
    }
  });
}

async function runStep(t: TestContext, shop: Shop, step: Step): Promise<void> {
  const tally = await shop.visitor.during(async (tally) => {
    await step.run(shop, tally);
    await untilWeftAgrees(shop, "served");
  });
  const missing = await shop.visitor.findMissing();
  const counts = formatCounts(tally, { missing: missing.length, orders: shop.visitor.ledger.size });
  t.diagnostic(counts);
  assert.deepEqual(missing, []);
  if (step.outage === undefined)
    assert.equal(tally.failures.length, 0, [counts, ...tally.failures.slice(0, 20)].join("\n"));
}

export function formatCounts(
  { sent, failures, slowestMs }: Tally,
  { missing, orders }: { readonly missing: number; readonly orders: number },
): string {
  return `${failures.length} of ${sent} requests failed, the slowest took ${slowestMs} ms; ${missing} of ${orders} orders are missing`;
}
