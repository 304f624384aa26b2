import assert from "node:assert/strict";
import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "a database from before a migration is restored, and the next deployment migrates it again",
  outage: "the database is replaced, and lacks a column until the deployment",
  async run(shop) {
    const { ledger } = shop.visitor;
    await shop.backups();
    const savedOrders = ledger.size;
    await shop.weft("backups", "run", "shop_data");
    const before = new Date().toISOString();
    await shop.checkout.addMigration();
    await shop.deploy();
    const output = await shop.weft("volume", "restore", "shop_data", "--at", before);
    ledger.truncate(savedOrders);
    assert.match(output, /shop_data was saved with release \d+ of shop.*job shop_migrate.*: weft deploy/s);
    const read = async () => (await shop.visitor.get(`/orders/${ledger.pick(0)}`)).map(({ status }) => status);
    assert.ok(!(await read()).includes(200));
    assert.match(await shop.deploy(), /update +service +shop_migrate/);
    assert.deepEqual(new Set(await read()), new Set([200]));
  },
};
