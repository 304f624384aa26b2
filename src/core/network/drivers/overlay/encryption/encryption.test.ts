import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { parseIp } from "../../../../../lib/base/ip.ts";
import { resyncTimeoutMs } from "../../../../gossip/mod.ts";
import { EncryptedWorld, here, inOrder, keysAt, network, other, ring } from "./testing.ts";

const signal = new AbortController().signal;
const [one, two] = [network(1), network(2)];
const [b, c] = [other(2), other(3)];

/** The states and policies that one other host should have under a ring, when no old key lingers. */
const settledFor = (vtep: string, time: number) => EncryptedWorld.expected(vtep, ring(time));

test("guards come before the first endpoint's devices and go after the last's; no table without an encrypted network", async () => {
  await using world = await EncryptedWorld.open();
  const seen: string[] = [];
  world.onStep = (unit) => void seen.push(`${unit.split("/")[0]} ${world.guarded().join()}`);
  await world.join(network(9, { isPlain: true }), 5);
  assert.deepEqual(world.kernel.tables("host"), []);
  world.driver.setKeys(keysAt(10));
  seen.length = 0;
  await world.join(one, 5);
  await world.join(two, 5);
  assert.deepEqual(seen.slice(0, 4), ["guard ", "guard 4001", "network 4001", "network 4001"]);
  assert.deepEqual(world.guarded(), ["4001", "4002"]);
  await world.leave(one, 5);
  assert.deepEqual(world.guarded(), ["4002"]);
  seen.length = 0;
  await world.leave(two, 5);
  assert.deepEqual(seen.slice(-3), ["network 4002", "guard 4002", "guard "]);
  assert.deepEqual(world.kernel.tables("host"), []);
});

test("states follow this host's address, one network after another, and no device is ever without its guard", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  for (const net of [one, two]) {
    await world.join(net, 5);
    await world.setPeer(net, `on ${net.id}`, b, 20);
  }
  assert.deepEqual(world.security(), settledFor(b, 10));
  world.address = other(77);
  world.onStep = () => world.checkGuards([one, two]);
  for (const net of [one, two]) {
    await world.driver.ensureNetwork(net, signal);
    await world.settle();
    assert.deepEqual(world.security(), EncryptedWorld.expected(b, ring(10), other(77)));
    assert.deepEqual(world.entries(net), [b]);
  }
});

test("states are there for hosts with endpoints of networks that have one here, whatever they share, and for no others", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  await world.driver.ensureNetwork(one, signal);
  await world.driver.ensureNetwork(two, signal);
  await world.setPeer(one, "e1", b, 20);
  assert.deepEqual(world.security(), [], "no endpoint here");
  await world.join(one, 5);
  assert.deepEqual(world.security(), settledFor(b, 10));
  await world.setPeer(two, "e2", c, 20);
  assert.deepEqual(world.security(), settledFor(b, 10), "the other network has no endpoint here");
  await world.join(two, 5);
  await world.setPeer(two, "e3", b, 21);
  await world.setPeer(one, "self", here, 22);
  assert.deepEqual(world.security(), inOrder([...settledFor(b, 10), ...settledFor(c, 10)]));
  await world.setPeer(one, "e1", undefined);
  assert.deepEqual(
    world.security(),
    inOrder([...settledFor(b, 10), ...settledFor(c, 10)]),
    "the other network needs it",
  );
  await world.setPeer(two, "e3", undefined);
  assert.deepEqual(world.security(), settledFor(c, 10));
  await world.setPeer(one, "e4", b, 30);
  await world.setPeer(one, "e5", c, 30);
  assert.deepEqual(world.entries(one), [b], "two say they have the address, and the first is believed");
  await world.driver.removeNetwork(two, signal);
  assert.deepEqual(world.security(), inOrder([...settledFor(b, 10), ...settledFor(c, 10)]), "both are understood");
  await world.leave(one, 5);
  assert.deepEqual([world.security(), world.kernel.tables("host")], [[], []]);
});

test("a peer's states are there before its forwarding entry; what the kernel refuses holds that entry back, and no other", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  await world.join(one, 5);
  world.refuses = (unit) => unit === `security/${b}`;
  await world.setPeer(one, "e1", b, 20);
  await world.setPeer(one, "e2", c, 21);
  assert.deepEqual(world.entries(one), [c]);
  assert.deepEqual(world.security(), settledFor(c, 10));
  assert.match((await world.driver.encryption()).networks[0]?.peers[0]?.reason ?? "", /the kernel refused: no room/);
  world.refuses = () => false;
  await world.after(1000);
  await world.after(1000);
  assert.deepEqual(world.entries(one), [b, c]);
});

test("a change costs what it changes", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  await world.join(one, 5);
  for (let i = 0; i < 50; i++) await world.setPeer(one, `e${i}`, other(20 + i), 20 + i);
  const units: string[] = [];
  world.onStep = (unit) => void units.push(unit.split("/")[0] as string);
  await world.setPeer(one, "e7", undefined);
  // Each step is reported before and after it. The states go when nothing points to their host any more.
  assert.deepEqual(units, ["peer", "peer", "peer", "peer", "security", "security"]);
});

test("a rotation makes before it breaks: the policy always leads to a state that is there, and both sides' keys open", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  await world.join(one, 5);
  await world.setPeer(one, "e1", b, 20);
  for (const time of [11, 12, 13, 17, 18]) {
    world.driver.setKeys(keysAt(time));
    await world.settle();
    const all = new Set(world.security());
    for (const object of settledFor(b, time)) assert.ok(all.has(object), `${object} at ${time}`);
  }
  assert.ok(world.security().length > settledFor(b, 18).length, "what was dropped just now lingers");
  assert.ok(world.security().length <= 2 + 3 + 4 + 4, "not without bounds");
  await world.after(30_000);
  assert.deepEqual(world.security(), settledFor(b, 18), "and not for ever");
});

test("keys of another swarm that go by the same numbers take the place of the others whole", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  await world.join(one, 5);
  await world.setPeer(one, "e1", b, 20);
  const seen: number[] = [];
  world.onStep = () => void seen.push(world.security().length);
  world.driver.setKeys(keysAt(10, 99));
  await world.settle();
  assert.deepEqual(seen, [5, 0, 0, 5], "nothing of the old is taken for the new");
  assert.deepEqual(world.security(), settledFor(b, 10));
});

test("after a restart the states stay until the keys are known and the networks have learned of their peers, then what is old goes", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  await world.join(one, 5);
  await world.setPeer(one, "e1", b, 20);
  await world.setPeer(one, "e2", c, 21);
  const before = world.security();
  await world.restart();
  await world.join(one, 5);
  await world.driver.recovered();
  await world.kernel.sweep("/x/netns", signal);
  assert.deepEqual(world.guarded(), ["4001"]);
  assert.deepEqual(world.security(), before, "without keys nothing is touched");
  const report = await world.driver.encryption();
  assert.deepEqual(report.keyTags, []);
  // Host c was gone in the meantime, and the keys have been rotated.
  await world.setPeer(one, "e1", b, 20);
  world.driver.setKeys(keysAt(11));
  await world.settle();
  for (const object of before) assert.ok(world.security().includes(object) || object.startsWith("policy"), object);
  world.sync(one);
  await world.after(resyncTimeoutMs);
  assert.deepEqual(world.security(), settledFor(b, 11));
});

test("what an earlier life left goes at once when no container of it is alive", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  await world.join(one, 5);
  await world.setPeer(one, "e1", b, 20);
  await world.restart();
  await world.driver.ensureNetwork(one, signal);
  await world.driver.recovered();
  await world.kernel.sweep("/x/netns", signal);
  assert.deepEqual([world.security(), world.kernel.tables("host")], [[], []]);
});

test("without keys a container of an earlier life is taken over and a new one waits, then is refused in Docker's words", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  await world.join(one, 5);
  await world.restart();
  await world.join(one, 5);
  await assert.rejects(world.join(one, 6), /encryption keys not present/, "at once, while the daemon starts");
  await world.driver.recovered();
  const late = world.join(one, 6);
  await new Promise(setImmediate);
  world.expire();
  await assert.rejects(late, /^EngineError: cannot join secure network: encryption keys not present$/);
  const lucky = world.join(one, 7);
  await new Promise(setImmediate);
  world.driver.setKeys(keysAt(10));
  await lucky;
});

test("a host that cannot encrypt refuses before anything is made, and says what is missing and what to do", async () => {
  await using world = await EncryptedWorld.open();
  world.driver.setKeys(keysAt(10));
  world.kernel.setSecurityProblem("the kernel has no ESP: module esp4 is missing");
  await assert.rejects(
    world.join(one, 5),
    /cannot join encrypted network "secret1": the kernel has no ESP: module esp4 is missing; load the missing module here, run it on another node, or use/,
  );
  assert.deepEqual([world.kernel.tables("host"), world.published()], [[], []]);
  assert.match((await world.driver.encryption()).fault ?? "", /esp4/);
});

test("the report names networks, peers and what they lack", async () => {
  await using world = await EncryptedWorld.open();
  await world.driver.ensureNetwork(one, signal);
  await world.setPeer(one, "e1", b, 20);
  assert.deepEqual(
    (await world.driver.encryption()).networks[0]?.peers,
    [],
    "nothing is sent without an endpoint here",
  );
  world.driver.setKeys(keysAt(10));
  await world.join(one, 5);
  const { keyTags, networks } = await world.driver.encryption();
  assert.deepEqual(keyTags, [8, 9, 10]);
  const [secret] = networks;
  assert.deepEqual([secret?.name, secret?.isUp, secret?.isGuarded, secret?.vnis], ["secret1", true, true, [4001]]);
  const peer = secret?.peers[0];
  assert.deepEqual([peer?.vtep, peer?.isEncrypted, peer?.reason], [b, true, undefined]);
  assert.equal(peer?.receiveSpis.length, 3);
  await world.kernel.restart().sweepSecurity("host", { reqid: 0xd0c4e3, mark: 0xd0c4e3 }, signal);
  assert.equal(
    (await world.driver.encryption()).networks[0]?.peers[0]?.reason,
    "the outgoing IPsec state is missing in the kernel",
  );
});

type Act =
  | { readonly kind: "join" | "leave"; readonly network: number; readonly digit: number }
  | { readonly kind: "report"; readonly network: number; readonly endpoint: number; readonly host: number }
  | { readonly kind: "silence"; readonly network: number; readonly endpoint: number }
  | { readonly kind: "rotate"; readonly by: number }
  | { readonly kind: "linger" }
  | { readonly kind: "restart"; readonly keys: boolean };

const acts: fc.Arbitrary<Act> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("join" as const),
      network: fc.integer({ min: 1, max: 3 }),
      digit: fc.integer({ min: 5, max: 6 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("leave" as const),
      network: fc.integer({ min: 1, max: 3 }),
      digit: fc.integer({ min: 5, max: 6 }),
    }),
  },
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constant("report" as const),
      network: fc.integer({ min: 1, max: 3 }),
      endpoint: fc.integer({ min: 20, max: 24 }),
      host: fc.integer({ min: 1, max: 4 }),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("silence" as const),
      network: fc.integer({ min: 1, max: 3 }),
      endpoint: fc.integer({ min: 20, max: 24 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("rotate" as const), by: fc.integer({ min: 1, max: 4 }) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("linger" as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("restart" as const), keys: fc.boolean() }) },
);

test("whatever comes in whatever order: never a device or entry without guards, nobody without states, none for others, nothing in the end", async () => {
  const property = fc.property(fc.array(acts, { maxLength: 25 }), async (all) => {
    await using world = await EncryptedWorld.open();
    const networks = [1, 2, 3].map((number) => network(number, { isPlain: number === 3 }));
    const joined = new Set<string>();
    const keys = new Map<string, readonly [number, string]>();
    let time = 10;
    world.onStep = () => world.checkGuards(networks);
    const netOf = (number: number) => networks[number - 1] as (typeof networks)[number];
    const settledNow = async () => {
      for (const net of networks) world.sync(net);
      await world.after(resyncTimeoutMs);
      await world.after(30_000);
      const wanted = new Set<string>();
      for (const [key, [number, vtep]] of keys) {
        assert.ok(key !== "");
        if (number !== 3 && vtep !== here && [...joined].some((one) => one.startsWith(`${number} `))) wanted.add(vtep);
      }
      assert.deepEqual(world.security(), inOrder([...wanted].flatMap((vtep) => settledFor(vtep, time))));
      const up = [1, 2].filter((number) => [...joined].some((one) => one.startsWith(`${number} `)));
      assert.deepEqual(
        world.guarded(),
        up.map((number) => `${4000 + number}`),
      );
    };
    world.driver.setKeys(keysAt(time));
    for (const net of networks) await world.driver.ensureNetwork(net, signal);
    await world.driver.recovered();
    for (const act of all) {
      switch (act.kind) {
        case "join":
          await world.join(netOf(act.network), act.digit);
          joined.add(`${act.network} ${act.digit}`);
          break;
        case "leave":
          await world.leave(netOf(act.network), act.digit);
          joined.delete(`${act.network} ${act.digit}`);
          break;
        case "report": {
          const vtep = act.host === 1 ? here : other(act.host);
          keys.set(`${act.network} ${act.endpoint}`, [act.network, vtep]);
          await world.setPeer(netOf(act.network), `e${act.endpoint}`, parseIp(vtep), act.endpoint);
          break;
        }
        case "silence":
          keys.delete(`${act.network} ${act.endpoint}`);
          await world.setPeer(netOf(act.network), `e${act.endpoint}`, undefined);
          break;
        case "rotate":
          time += act.by;
          world.driver.setKeys(keysAt(time));
          // The test does not wait here, so that the next act comes in the middle of the rotation.
          break;
        case "linger":
          await world.after(30_000);
          break;
        case "restart":
          await world.restart();
          if (act.keys) world.driver.setKeys(keysAt(time));
          for (const one of joined) {
            const [number, digit] = one.split(" ").map(Number) as [number, number];
            await world.join(netOf(number), digit);
          }
          for (const net of networks) await world.driver.ensureNetwork(net, signal);
          await world.driver.recovered();
          await world.kernel.sweep("/x/netns", signal);
          for (const [key, [number, vtep]] of keys) {
            const last = Number(key.split(" ")[1]);
            await world.setPeer(netOf(number), `e${last}`, parseIp(vtep), last);
          }
          world.driver.setKeys(keysAt(time));
          await settledNow();
          break;
      }
      world.checkGuards(networks);
    }
    await settledNow();
    for (const net of networks) await world.driver.removeNetwork(net, signal);
    assert.deepEqual(
      [world.security(), world.kernel.tables("host"), world.kernel.namespaces().filter((ns) => ns.includes("1-"))],
      [[], [], []],
    );
  });
  await fc.assert(property, { numRuns: 60 });
});
