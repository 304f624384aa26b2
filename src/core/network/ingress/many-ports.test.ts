import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { parseCidr } from "../../../lib/base/ip.ts";
import { type ConntrackMatch, type Netns, openFakeKernel } from "../../kernel/mod.ts";
import type { ServicePort } from "../model/model.ts";
import { portsPerBlock } from "../model/port-blocks.ts";
import type { ReserveRequest } from "../portmapping/host-ports.ts";
import { host, inside, open, record, sandbox, type World } from "./testing.ts";

const ns = { path: sandbox.path };
const near = [parseCidr("10.0.5.0/24"), parseCidr("172.18.0.0/16")];

function udpPorts(first: number, count: number, step = 1): readonly ServicePort[] {
  const numbers = Array.from({ length: count }, (_, index) => first + index * step);
  return numbers.map((port) => ({ name: "", protocol: "udp", publishedPort: port, targetPort: port }));
}

function startTask({ services }: World, number: number, serviceId: string, ingressPorts: readonly ServicePort[]): void {
  services.set("n", `t${number}`, record(`t${number}`, `10.0.0.${number}`, { serviceId, ingressPorts, near }));
}

/** Follows the kernel's maps as a packet does, and lists each port with each task that it reaches. */
function pathsIn({ kernel }: World): readonly string[] {
  const pairs = (elements: readonly string[]) => elements.map((one) => one.split(" : ") as [string, string]);
  const pools = new Map(pairs(kernel.elements(ns, inside, "learntPools")));
  const turns = new Map(pairs(kernel.elements(ns, inside, "learntTurns")));
  const slots = Map.groupBy(pairs(kernel.elements(ns, inside, "learntSlots")), ([key]) => key.split(" ")[0]);

  const paths = pairs(kernel.elements("host", host, "learntMesh")).flatMap(([port]) => {
    const pool = pools.get(port) ?? "";
    assert.ok(turns.has(pool), `${port} has no pool`);
    return (slots.get(pool) ?? []).map(([, task]) => `${port} to ${task}`);
  });
  return paths.sort();
}

function countInSandbox({ kernel }: World): number {
  const sets = ["learntPools", "learntTurns", "learntSlots", "learntKeeping", "learntNear"];
  return sets.flatMap((set) => kernel.elements(ns, inside, set)).length;
}

test("each port leads to the tasks that have it, after any history of tasks and restarts", async () => {
  // Each service has its own numbers. The lists overlap, cross blocks, and are on both sides of the limit for own pools.
  const list = fc.record({ first: fc.integer({ min: 114, max: 134 }), count: fc.constantFrom(1, 3, 16, 17, 40) });
  const start = fc.record({ task: fc.integer({ min: 5, max: 9 }), service: fc.constantFrom(0, 1), list });
  const stop = fc.record({ task: fc.integer({ min: 5, max: 9 }), list: fc.constant(undefined) });
  const history = fc.array(fc.oneof(start, start, stop, fc.constant("settle"), fc.constant("restart")), {
    minLength: 10,
  });

  const property = fc.property(history, async (steps) => {
    let world = await open();
    world.sync();
    const running = new Map<number, { readonly serviceId: string; readonly ports: readonly ServicePort[] }>();

    for (const step of [...steps, "settle" as const]) {
      if (step === "restart") {
        await world.mesh.settle();
        await world.mesh[Symbol.asyncDispose]();
        world = await open(world.kernel.restart());
        for (const [task, { serviceId, ports }] of running) startTask(world, task, serviceId, ports);
        world.sync();
      } else if (step === "settle") {
        await world.mesh.settle();
        for (const swept of ["host", ns] as const) await world.kernel.sweepPeers(swept, new AbortController().signal);
        const expected = [...running].flatMap(([task, { ports }]) =>
          ports.map(({ publishedPort }) => `udp . ${publishedPort} to 10.0.0.${task}`),
        );
        assert.deepEqual(pathsIn(world), expected.sort());
        assert.equal(world.kernel.elements(ns, inside, "learntNear").length, running.size * near.length);
      } else if (step.list !== undefined) {
        const ports = udpPorts(2 * step.list.first + step.service, step.list.count, 2);
        running.set(step.task, { serviceId: `s${step.service}`, ports });
        startTask(world, step.task, `s${step.service}`, ports);
      } else {
        running.delete(step.task);
        world.services.delete("n", `t${step.task}`);
      }
    }

    for (const task of running.keys()) world.services.delete("n", `t${task}`);
    await world.mesh.settle();
    assert.deepEqual([countInSandbox(world), [...world.taken]], [0, []]);
  });
  await fc.assert(property, { seed: 1, numRuns: 30 });
});

test("a thousand ports with ten tasks take few changes, and little more than an element each", async (t) => {
  for (const step of [1, 3]) {
    const kernel = openFakeKernel();
    const reconcile = t.mock.method(kernel, "reconcile");
    const world = await open(kernel);
    world.sync();
    for (let task = 10; task < 20; task++) startTask(world, task, "s", udpPorts(10_000, 1000, step));
    await world.mesh.settle();

    assert.equal(pathsIn(world).length, 10_000);
    assert.ok(reconcile.mock.callCount() < 60, `${reconcile.mock.callCount()} changes`);
    assert.ok(countInSandbox(world) < 1600, `${countInSandbox(world)} elements`);
  }
});

test("each of a few ports has its own counter", async () => {
  const world = await open();
  world.sync();
  startTask(world, 5, "s", udpPorts(80, 2));
  await world.mesh.settle();
  assert.equal(world.kernel.elements(ns, inside, "learntTurns").length, 2);
});

test("a service does not wait for another one's thousands of ports", async (t) => {
  const kernel = openFakeKernel();
  let takenAtFlush = Number.NaN;
  const flush = t.mock.method(kernel, "flushConntrack", async (where: Netns, { originalPorts }: ConntrackMatch) => {
    if (where === "host" && originalPorts?.has(53)) takenAtFlush = world.taken.size;
    return 0;
  });
  const world = await open(kernel);
  world.sync();
  startTask(world, 5, "large", udpPorts(10_000, 2000));
  startTask(world, 6, "small", udpPorts(53, 1));
  await world.mesh.settle();
  const position = [...world.taken].indexOf("mesh udp 53");
  assert.ok(position >= 0 && position <= portsPerBlock, `it was number ${position}`);
  assert.ok(takenAtFlush < 4 * portsPerBlock, `its earlier flows ended after ${takenAtFlush} ports`);
  assert.ok(flush.mock.callCount() <= 6, `${flush.mock.callCount()} searches`);
});

test("a port that is in use holds up no other, and only it is tried again", async (t) => {
  const world = await open();
  const reserve = world.hostPorts.reserve.bind(world.hostPorts);
  const attempts = t.mock.method(world.hostPorts, "reserve", (request: ReserveRequest) =>
    request.holder === "mesh udp 10010" ? assert.fail("address already in use") : reserve(request),
  );
  world.sync();
  startTask(world, 5, "s", udpPorts(10_000, 50));
  await world.mesh.settle();
  assert.equal(pathsIn(world).length, 49);
  assert.deepEqual(
    world.mesh.refused().map(({ port }) => port.publishedPort),
    [10_010],
  );

  attempts.mock.resetCalls();
  await world.advanceInTurns(3000);
  assert.deepEqual(new Set(attempts.mock.calls.map((call) => call.arguments[0].holder)), new Set(["mesh udp 10010"]));

  attempts.mock.restore();
  await world.advanceInTurns(2000);
  assert.deepEqual([pathsIn(world).length, world.mesh.refused()], [50, []]);
});

test("few of many refused ports are tried each second, and all open once one can", async (t) => {
  const world = await open();
  const attempts = t.mock.method(world.hostPorts, "reserve", () => assert.fail("too many open files"));
  world.sync();
  startTask(world, 5, "s", udpPorts(10_000, 200));
  await world.mesh.settle();

  attempts.mock.resetCalls();
  await world.advanceInTurns(3000);
  await world.mesh.settle();
  const holders = attempts.mock.calls.map((call) => call.arguments[0]?.holder);
  assert.ok(holders.length > 0 && holders.length <= 32, `${holders.length} attempts`);
  assert.equal(new Set(holders).size, holders.length);
  assert.equal(world.mesh.refused().length, 200);

  attempts.mock.restore();
  await world.advanceInTurns(1500);
  await world.mesh.settle();
  assert.deepEqual([pathsIn(world).length, world.mesh.refused()], [200, []]);
});
