// Tests how much nodes send each other, and that events still arrive where deliveries are lost or unknown.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Host, World, withSeeds } from "./gossip-world.ts";

const value = "x".repeat(100);

/** A cluster at rest on one network, in which each host has `entries` entries. */
function settled(world: World, hosts: readonly Host[], entries: number): Record<string, string> {
  const expected: Record<string, string> = {};
  world.runUntil("all see all", () => world.allAlive(), 60_000);
  for (const [index, host] of hosts.entries()) {
    world.joinNetwork(host, "n");
    for (let entry = 0; entry < entries; entry++) {
      world.put(host, "n", `ep${index}.${entry}`, value);
      expected[`ep${index}.${entry}`] = value;
    }
  }
  world.runFor(15_000);
  assert.ok(world.agrees("n", expected));
  return expected;
}

test("a change reaches each node once, also beyond one round of deliveries", () => {
  const world = new World({ seed: 1, countsEvents: true });
  const hosts = world.startCluster(70);
  const expected = settled(world, hosts, 0);
  const before = world.tableEventsReceived;
  world.put(hosts[5] as Host, "n", "new", value);
  world.runFor(20);
  assert.ok(world.agrees("n", { ...expected, new: value }));
  world.runFor(5000);
  assert.equal(world.tableEventsReceived - before, 69);
});

test("idle nodes send no entries, and a sync repairs a difference with the entries of that owner alone", () => {
  const world = new World({ seed: 2, countsEvents: true });
  const hosts = world.startCluster(8);
  const expected = settled(world, hosts, 50);
  const before = world.tableEventsReceived;
  world.runFor(90_000);
  assert.equal(world.tableEventsReceived, before);

  const [owner, forgetful] = hosts as [Host, Host];
  const { tables } = forgetful.node.db;
  for (const entry of tables.by(owner.name).slice(0, 3)) tables.delete(entry);
  assert.ok(!world.agrees("n", expected));
  world.runFor(31_000);
  assert.ok(world.agrees("n", expected));
  assert.ok(world.tableEventsReceived - before <= 2 * 50, `${world.tableEventsReceived - before} entries were sent`);
});

test("with a fifth of all packets lost, changes arrive long before a periodic sync", () => {
  withSeeds([1, 2, 3], (seed) => {
    const world = new World({ seed, lossPercent: 20 });
    const hosts = world.startCluster(6);
    const { "ep0.0": _, ...expected } = settled(world, hosts, 1);
    world.remove(hosts[0] as Host, "n", "ep0.0");
    for (let round = 0; round < 10; round++) {
      world.put(hosts[1] as Host, "n", "busy", `round ${round}`);
      world.runFor(30);
    }
    world.runUntil("all agree", () => world.agrees("n", { ...expected, busy: "round 9" }), 4000);
  });
});

test("two nodes that cannot reach each other get their events through a third", () => {
  withSeeds([1, 2, 3], (seed) => {
    const world = new World({ seed });
    const hosts = world.startCluster(3);
    const expected = settled(world, hosts, 1);
    const [, left, right] = hosts as [Host, Host, Host];
    const apart: readonly string[] = [left.endpoint.address, right.endpoint.address];
    world.cut((a, b) => apart.includes(a) && apart.includes(b));
    world.put(left, "n", "new", value);
    world.runUntil("all agree", () => world.agrees("n", { ...expected, new: value }), 700);
    world.runFor(100);
    assert.equal(left.node.db.deliveries.outboxes.size, 0, "the acknowledgement did not come back");
  });
});

test("changes of an entry that wait for a slow node are merged", () => {
  const world = new World({ seed: 1, countsEvents: true });
  const hosts = world.startCluster(2);
  const expected = settled(world, hosts, 0);
  const before = world.tableEventsReceived;
  world.cut(() => true);
  for (let round = 0; round < 50; round++) {
    world.put(hosts[0] as Host, "n", "busy", `round ${round}`);
    world.runFor(10);
  }
  world.cut(() => false);
  world.runUntil("all agree", () => world.agrees("n", { ...expected, busy: "round 49" }), 200);
  // A change is the end of the former value and the beginning of the new one.
  assert.equal(world.tableEventsReceived - before, 2);
});

test("all nodes gossip while one needs it, and deliver again when it has left", () => {
  withSeeds([1, 2], (seed) => {
    const world = new World({ seed, countsEvents: true });
    const hosts = world.startCluster(20);
    const old = world.start("10.0.9.9", { isGossipOnly: true });
    world.join(old, hosts.slice(0, 1));
    const expected = settled(world, [...hosts, old], 0);
    world.put(old, "n", "theirs", value);
    world.put(hosts[7] as Host, "n", "ours", value);
    world.runUntil("all agree", () => world.agrees("n", { ...expected, theirs: value, ours: value }), 2000);
    assert.ok(hosts.every(({ node }) => node.db.deliveries.outboxes.size === 0));

    world.feed(old, { kind: "leave" });
    world.runFor(1000);
    world.crash(old);
    world.runFor(5000);
    const before = world.tableEventsReceived;
    world.put(hosts[7] as Host, "n", "later", value);
    world.runFor(2000);
    assert.equal(world.tableEventsReceived - before, 19);
  });
});
