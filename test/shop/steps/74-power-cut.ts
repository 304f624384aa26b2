import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { untilWeftAgrees } from "../claims.ts";
import type { Step } from "../scenario.ts";

const lateBootMs = 60_000;

export const step: Step = {
  title: "after a power cut the manager boots a minute before the workers, and the data stays where it is",
  outage: "no host has power",
  async run(shop) {
    const { lab, manager } = shop;
    const running = ["--filter=desired-state=running", "--format={{.Name}} {{.Node}}"];
    const places = () => lab.ok(manager, "service", "ps", ...running, "shop_db", "shop_redis", "shop_web");
    const before = await places();
    await Promise.all(lab.hosts.map(({ number }) => lab.powerOff(number)));
    await lab.powerOn(manager);
    await sleep(lateBootMs);
    assert.doesNotMatch(await lab.ok(manager, "node", "ls", "--format={{.Status}}"), /Down/);
    await Promise.all(lab.hosts.filter(({ number }) => number !== manager).map(({ number }) => lab.powerOn(number)));
    await untilWeftAgrees(shop, "served");
    assert.equal(await places(), before);
  },
};
