import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "a release with a migration",
  async run(shop) {
    await shop.checkout.addMigration();
    await shop.deploy();
  },
};
