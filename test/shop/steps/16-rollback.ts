import assert from "node:assert/strict";
import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "a rollback after a migration leaves the migration out",
  async run(shop) {
    const before = await shop.servedVersion();
    await shop.checkout.addMigration();
    await shop.deploy();
    await shop.weft("rollback");
    assert.equal(await shop.servedVersion(), before);
  },
};
