import assert from "node:assert/strict";
import { withSignal } from "../../src/lib/base/async.ts";
import { EngineError } from "../../src/lib/base/errors.ts";
import { addressesHeldTwice } from "./cluster-truth.ts";
import { type ClusterWorld, scenario } from "./cluster-world.ts";
import { wrongServices } from "./service-truth.ts";
import { ServiceUsers } from "./service-users.ts";
import type { SimulatedHost } from "./simulated-host.ts";

interface Deed {
  readonly name: string;
  readonly act: (world: ClusterWorld, host: SimulatedHost) => Promise<unknown>;
}

const deeds: readonly Deed[] = [
  { name: "run", act: (world) => world.run("a", { on: 2, networks: ["cloth"] }) },
  { name: "connect", act: (_, host) => host.connect("b", "silk") },
  { name: "disconnect", act: (_, host) => host.disconnect("b", "cloth") },
  { name: "remove", act: (_, host) => host.remove("b") },
];

for (const { name, act } of deeds) {
  scenario(
    `weftd is killed after any call of "${name}" into kernel or store`,
    { hosts: 3, seeds: [1, 103] },
    async (world) => {
      const host = world.host(2);
      await world.createNetwork("cloth");
      await world.createNetwork("silk");
      await world.finish(world.run("there", { on: 3, networks: ["cloth", "silk"] }));
      let crashes = 0;
      for (let isDone = false; !isDone;) {
        await world.finish(world.run("b", { on: 2, networks: ["cloth"] }));
        await world.agree();
        const { process } = host;
        process.crashAfter(crashes + 1, () => host.kill());
        await world.finish(withSignal(act(world, host), process.ended).catch(() => {}));
        // Some work may follow the act, such as removing a network that nobody uses any more. It is included or not, by
        // chance.
        if (process.isRunning) await world.runFor(200);
        process.crashAfter(Number.POSITIVE_INFINITY, () => {});
        isDone = process.isRunning;
        if (!isDone) crashes += 1;
        assert.deepEqual(addressesHeldTwice(world), []);
        // The engine's disk decides: a run that was interrupted has left no container, and a removed one stays removed.
        if (!isDone) await world.finish(host.start());
        await world.agree(30_000);
        for (const container of [...host.containers.keys()]) await world.finish(host.remove(container));
      }
      assert.ok(crashes >= 5, `only ${crashes} calls`);
      await world.settle(10_000);
    },
  );
}

for (const { name, act } of deeds) {
  for (const [whose, number] of Object.entries({ manager: 1, worker: 2 })) {
    scenario(`the ${whose}'s disk is full for a while after any call of "${name}"`, { hosts: 2 }, async (world) => {
      const host = world.host(2);
      const { process } = world.host(number);
      await world.createNetwork("cloth");
      await world.createNetwork("silk");
      let calls = 0;
      for (let wasFull = true; wasFull; calls++) {
        assert.ok(calls < 100, "the calls do not end");
        await world.finish(world.run("b", { on: 2, networks: ["cloth"] }));
        await world.agree();
        process.troubles.isDiskFull = calls === 0;
        process.crashAfter(calls, () => Object.assign(process.troubles, { isDiskFull: true }));
        const done = act(world, host).catch((error: unknown) => assert.ok(error instanceof EngineError, String(error)));
        await world.runFor(1000);
        process.crashAfter(Number.POSITIVE_INFINITY, () => {});
        wasFull = process.troubles.isDiskFull;
        process.troubles.isDiskFull = false;
        await world.finish(done);
        await world.agree(10_000);
        for (const container of [...host.containers.keys()]) await world.finish(host.remove(container));
      }
      assert.ok(calls >= 2, `only ${calls} calls`);
      await world.settle(10_000);
    });
  }
}

for (const manager of ["there", "away"] as const) {
  scenario(
    `peers stay reachable while weftd starts again, the manager is ${manager}`,
    { hosts: 4, seeds: [2] },
    async (world) => {
      await world.createNetwork("cloth");
      for (const on of [1, 2, 3, 4]) await world.finish(world.run(`c${on}`, { on, networks: ["cloth"] }));
      await world.agree(5_000);
      const host = world.host(2);
      const before = world.entries(host, "cloth");
      if (manager === "away") world.manager.kill();
      host.kill();
      const starting = host.start();
      const stays = async (when: string, steps: number, stepMs: number) => {
        for (let i = 1; i <= steps; i++) {
          await world.runFor(stepMs);
          assert.deepEqual(world.entries(host, "cloth"), before, `${when}, after ${i * stepMs} ms`);
        }
      };
      await stays("starting", 100, 2);
      await world.finish(starting);
      await stays("running", 200, 200);
      if (manager === "there") return;
      await world.finish(world.manager.start());
      await stays("with the manager again", 200, 200);
      await world.settle();
    },
  );
}

scenario(
  "peers that went while weftd was down go once the others have told",
  { hosts: 3, seeds: [3, 4] },
  async (world) => {
    await world.createNetwork("cloth");
    for (const on of [1, 2, 3]) await world.finish(world.run(`c${on}`, { on, networks: ["cloth"] }));
    await world.agree(5_000);
    const host = world.host(2);
    host.kill();
    await world.finish(world.host(3).remove("c3"));
    await world.finish(host.start());
    await world.agree(20_000);
  },
);

scenario(
  "a restarted manager gives no container the address of a removed task, to which a host without weftd still sends",
  { hosts: 3, hasServices: true },
  async (world) => {
    const { manager } = world.manager;
    assert.ok(manager !== undefined);
    const users = new ServiceUsers(world, ["cloth"]);
    await world.createNetwork("cloth");
    await world.finish(world.run("client", { on: 3, networks: ["cloth"] }));
    await world.finish(users.change(manager, 0, { replicas: 3 }));
    await world.agree();

    world.host(3).kill();
    await world.finish(users.change(manager, 0, { replicas: 0 }));
    await world.runFor(5000);
    world.manager.kill();
    await world.finish(world.manager.start());
    for (const name of ["a", "b", "c"]) await world.finish(world.run(name, { on: 2, networks: ["cloth"] }));

    assert.deepEqual(wrongServices(world), []);
  },
);
