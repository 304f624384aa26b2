import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "a release with a migration",
  outage: "web has a volume, so it stops before it is replaced",
  async run(shop) {
    await shop.checkout.addMigration();
    await shop.deploy();
  },
};
