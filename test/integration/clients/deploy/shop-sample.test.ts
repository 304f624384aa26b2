// The short form of test/shop, for the first tier. shop-months has the same steps on three hosts.
import { test } from "node:test";
import { loadSteps, runScenario } from "../../../shop/scenario.ts";
import { withoutDebian } from "../../../support/debian.ts";

test("the shop is deployed behind a route, released again and backed up", {
  skip: withoutDebian,
  timeout: 1_800_000,
}, async (t) => {
  await runScenario(t, { name: "wshop", hosts: 1, steps: await loadSteps(["release", "backup"]) });
});
