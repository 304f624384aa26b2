// Tests a swarm that has split, because a person made a manager go on alone while the others were working.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import "../../../support/etcd.ts";
import { eventually, withLab } from "../../../support/lab.ts";
import { votersOf } from "../../../support/managers.ts";

test("a manager that loses its leader during a split is not made a worker by the other part", async () => {
  await withLab("wmsplit", 3, async (lab) => {
    const [leader, follower, alone] = [1, 2, 3];
    const plug = (number: number, way: "up" | "down") => lab.inHost(number, "ip", "link", "set", "eth0", way);
    const reports = (number: number, text: string) =>
      eventually(`host ${number} says "${text}"`, async () => (await lab.docker(number, "info")).output.includes(text));
    await lab.ok(leader, "swarm", "init", "--advertise-addr", lab.host(leader).address);
    const token = await lab.ok(leader, "swarm", "join-token", "-q", "manager");
    for (const number of [follower, alone]) {
      await lab.ok(number, "swarm", "join", "--token", token, `${lab.host(leader).address}:2377`);
    }
    await eventually("all three vote", async () => (await votersOf(lab.host(leader))) === 3);

    await plug(alone, "down");
    await reports(alone, "The swarm does not have a leader");
    await lab.ok(leader, "config", "create", "acknowledged", "/etc/hostname");
    await lab.ok(alone, "swarm", "init", "--force-new-cluster", "--advertise-addr", lab.host(alone).address);
    await plug(alone, "up");
    await reports(follower, "The swarm has split in two");

    // The follower's agent now looks for another manager, and finds the one in whose records it is a worker.
    await plug(leader, "down");
    const outcome = /this node has another role now|calls this manager a worker/;
    const logged = async () => outcome.exec(await readFile(lab.host(follower).logFile, "utf8"))?.[0];
    await eventually("the follower has reached the other part", async () => (await logged()) !== undefined);
    assert.equal(await logged(), "calls this manager a worker");

    await plug(leader, "up");
    await eventually("the two take changes again", async () => {
      return (await lab.docker(follower, "config", "create", `c${Date.now()}`, "/etc/hostname")).code === 0;
    });
    for (const number of [leader, follower]) assert.match(await lab.ok(number, "config", "ls"), /acknowledged/);
  });
});
