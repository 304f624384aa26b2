import assert from "node:assert/strict";
import { NodeStatus_State } from "../../src/lib/wire/gen/swarm_types_pb.ts";
import { type ClusterWorld, scenario } from "./cluster-world.ts";
import type { SimulatedHost } from "./simulated-host.ts";

const stepMs = 50;

function isDown(world: ClusterWorld, host: SimulatedHost): boolean {
  const node = world.manager.manager?.objects.get("node", host.nodeId);
  return node?.status?.state === NodeStatus_State.DOWN;
}

/** Waits until `look` is true. Returns how long it took. */
async function timeUntil(world: ClusterWorld, what: string, limitMs: number, look: () => boolean): Promise<number> {
  const start = world.now;
  while (!look()) {
    assert.ok(world.now - start < limitMs, `${what}: not within ${limitMs} ms`);
    await world.runFor(stepMs);
  }
  return world.now - start;
}

async function neverWithin(world: ClusterWorld, what: string, ms: number, look: () => boolean): Promise<void> {
  for (const end = world.now + ms; world.now < end;) {
    await world.runFor(stepMs);
    assert.ok(!look(), `${what} at ${world.now}`);
  }
}

scenario(
  "a machine loses its power: others leave it out in 2 s, down after Docker's 15 s, and back as soon as it is",
  { hosts: 6, seeds: [201, 202, 203] },
  async (world) => {
    const lost = world.host(3);
    const others = world.hosts.filter((host) => host !== lost);
    lost.powerOff();
    const everybodyKnows = () => others.every((host) => host.unreachable.includes(lost.address));
    const leftOutMs = await timeUntil(world, "left out by all", 2000, everybodyKnows);
    assert.ok(leftOutMs >= 800, "no haste");
    await neverWithin(world, "down", 14_000 - leftOutMs, () => isDown(world, lost));
    await timeUntil(world, "down", 2000, () => isDown(world, lost));
    await world.runFor(20_000);
    assert.ok(everybodyKnows());
    await world.finish(lost.start());
    await timeUntil(world, "back for all", 1500, () => others.every((host) => host.unreachable.length === 0));
    assert.ok(!isDown(world, lost));
    await world.settle();
  },
);

scenario(
  "a host is back after others called it failed: they keep its containers that live, and soon forget those that died",
  { hosts: 4, seeds: [241] },
  async (world) => {
    await world.createNetwork("cloth");
    for (const on of [1, 2, 3, 4]) await world.finish(world.run(`c${on}`, { on, networks: ["cloth"] }));
    await world.agree(5000);
    const [watcher, killed, rebooted] = [world.host(2), world.host(3), world.host(4)];
    const reaches = ({ address }: SimulatedHost) =>
      world.entries(watcher, "cloth").some((entry) => entry.endsWith(` ${address}`));
    killed.kill();
    rebooted.powerOff();
    await neverWithin(world, "forgotten", 25_000, () => !reaches(killed) || !reaches(rebooted));
    const starting = Promise.all([killed.start(), rebooted.start()]);
    await neverWithin(world, "the living one is forgotten", 8000, () => !reaches(killed));
    await world.finish(starting);
    assert.ok(!reaches(rebooted));
    await world.settle();
  },
);

scenario("a weftd that is killed and started again is not missed", { hosts: 4, seeds: [211] }, async (world) => {
  const host = world.host(2);
  const isMissed = () => isDown(world, host) || world.hosts.some(({ unreachable }) => unreachable.length > 0);
  for (let i = 0; i < 3; i++) {
    host.kill();
    await neverWithin(world, "missed", 10_000, isMissed);
    await world.finish(host.start());
    await neverWithin(world, "missed", 1000, isMissed);
  }
  host.kill();
  await timeUntil(world, "down by Docker's own time", 16_000, () => isDown(world, host));
  await world.finish(host.start());
  await world.settle();
});

scenario("a manager that is cut off for 100 s calls nobody dead", { hosts: 5, seeds: [221] }, async (world) => {
  await world.createNetwork("cloth");
  for (const on of [1, 2, 3, 4, 5]) await world.finish(world.run(`c${on}`, { on, networks: ["cloth"] }));
  await world.agree(5000);
  const isAnyDown = () => world.hosts.some((host) => isDown(world, host));
  world.partition((host) => host === 1);
  await neverWithin(world, "down", 100_000, isAnyDown);
  world.heal();
  await neverWithin(world, "down", 20_000, isAnyDown);
  await world.settle();
});

scenario(
  "a node that is cut off for a moment, or while a switch restarts, is out of traffic and back",
  { hosts: 5, seeds: [231] },
  async (world) => {
    const cut = world.host(4);
    const others = world.hosts.filter((host) => host !== cut);
    for (const cutMs of [0, 5000, 10_000]) {
      world.partition((host) => host === 4);
      await timeUntil(world, "left out", 2000, () =>
        others.every(({ unreachable }) => unreachable.includes(cut.address)),
      );
      await neverWithin(world, "down", cutMs, () => isDown(world, cut));
      world.heal();
      await timeUntil(world, "back", 1000, () => others.every(({ unreachable }) => unreachable.length === 0));
      await neverWithin(world, "down", 3000, () => isDown(world, cut));
    }
    await world.settle();
  },
);
