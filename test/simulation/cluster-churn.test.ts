import assert from "node:assert/strict";
import { Churn } from "./churn.ts";
import { scenario } from "./cluster-world.ts";

scenario("calm times: containers come, move and go on sixteen hosts", { hosts: 16, seeds: [1] }, async (world) => {
  const churn = new Churn(world, "calm");
  await churn.play(30);
  await churn.end();
  await world.settle(10_000, 5_000);
});

scenario(
  "rough times on ten hosts: kills, power cuts, full disks, partitions, lost packets",
  { hosts: 10, lossPercent: 10, seeds: [1, 18, 22] },
  async (world) => {
    const churn = new Churn(world, "rough");
    await churn.play();
    await churn.end();
    await world.settle(180_000);
  },
);

scenario(
  "rough times on five hosts with services: each has its tasks, and its name and ports lead to exactly these",
  { hosts: 5, lossPercent: 10, hasServices: true, seeds: [1, 16] },
  async (world) => {
    const churn = new Churn(world, "rough");
    await churn.play();
    await churn.end();
    await world.settle(20_000);
    await churn.ensureService();
    await world.settle(20_000);
    assert.ok(world.hosts.some(({ engine }) => engine.records.size > 0));
  },
);

scenario(
  "rough times with outages: the switch is away, a VPN restarts, a host is paused",
  { hosts: 5, lossPercent: 10, hasServices: true, seeds: [1] },
  async (world) => {
    const churn = new Churn(world, "rough", { hasOutages: true });
    await churn.play(40);
    await churn.end();
    await churn.ensureService();
    for (const fault of ["switch away", "VPN restarted", "host paused"]) {
      await world.agree(180_000);
      churn.accidents?.happen(fault);
      await churn.end();
    }
    await world.settle(20_000);
    assert.ok(world.hosts.some(({ engine }) => engine.records.size > 0));
  },
);
