import { addWrongCheck } from "../mistakes.ts";
import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "a mistyped health check is shown and rolled back, long before its start period ends",
  async run(shop) {
    await shop.deploy();
    const revert = await addWrongCheck(shop.checkout);
    await shop.deployFails(/fails so far.*404 Not Found.*as it did in the previous task.*it was rolled back/s);
    await revert();
  },
};
