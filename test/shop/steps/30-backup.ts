import assert from "node:assert/strict";
import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "a backup saves every volume while the shop is open",
  async run(shop) {
    await shop.backups();
    await shop.weft("backups", "run");
    const status = await shop.weft("backups", "status");
    for (const volume of ["data", "queue", "uploads"]) assert.match(status, new RegExp(`^shop_${volume} .* ago`, "m"));
  },
};
