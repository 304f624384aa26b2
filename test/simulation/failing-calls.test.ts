// The rule for failing calls, on model shops with healthy noise. `CASES=2000 SEED=7` simulates more of them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseIp } from "../../src/lib/base/ip.ts";
import { seededRandom } from "../../src/lib/base/random.ts";
import { searchOf } from "../../src/lib/base/testing-search.ts";
import { CallModel, type Fate, type ModelTask } from "./call-model.ts";
import { describe, type Fault, faultsOf, openShop } from "./call-shops.ts";
import { examineCalls, nodes } from "./call-swarm.ts";

const { seed: firstSeed, count: cases } = searchOf({ sample: 35, round: 140 });
const periodsPerMinute = 4;

const findingsOf = async (model: CallModel) => (await examineCalls(model)).findings.map(describe);

test("an hour of a healthy shop with noise, releases and drains has no finding", async () => {
  for (let seed = firstSeed; seed < firstSeed + cases / 35; seed++) {
    const { model, random, pick, step, look } = openShop(seed, 3);
    let replaced: ModelTask[] = [];
    let starting: readonly ModelTask[] = [];
    // A release and a drain lose some connections of the tasks that they move.
    model.influences.unshift(({ to }) => {
      if (to === replaced[0] && to !== undefined && model.chance(0.02)) return pick<Fate>(["reset", "unanswered"]);
      return to !== undefined && starting.includes(to) && model.chance(0.02) ? "refused" : undefined;
    });

    for (let period = 0; period < 60 * periodsPerMinute; period++) {
      if (period % 20 === 10) {
        const node = pick(nodes);
        const isDrain = random.below(2) === 0;
        replaced = isDrain
          ? model.tasks.filter((task) => task.node === node)
          : [...model.of(pick(["web", "api", "db"]))];
        replaced = replaced.filter(({ service }) => ["web", "api", "db"].includes(service));
      }
      step();
      const { findings } = await examineCalls(model, period % 2 === 0 ? look() : undefined);
      const next = replaced.splice(0, 2);
      starting = next.map((task) => model.replace(task, pick(nodes)));
      assert.deepEqual(findings.map(describe), [], `seed ${seed}, period ${period}`);
    }
  }
});

test("nine in ten faults are named with their place within two minutes, and end within one", async (t) => {
  const missed: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + cases; seed++) {
    const shop = openShop(seed, 15);
    const { model, random, step } = shop;
    for (let period = 0; period < 2 * periodsPerMinute; period++) step();

    const all = faultsOf(shop);
    const { fate, named } = all[seed % all.length] as Fault;
    const share = random.below(10) === 0 ? 1 : 0.01 * 30 ** (random.below(1000) / 1000);
    model.influences.unshift((connection) => (model.chance(share) ? fate(connection) : undefined));

    for (let period = 0; period < 2 * periodsPerMinute; period++) step();
    // Messages have no look, and leave notes out.
    const said = await findingsOf(model);
    if (!said.some((text) => named.test(text))) missed.push(`seed ${seed}, ${share.toFixed(3)}: ${named} in [${said}]`);

    model.influences.shift();
    for (let period = 0; period < periodsPerMinute; period++) step();
    assert.deepEqual(await findingsOf(model), [], `seed ${seed}`);
  }
  t.diagnostic(`${cases - missed.length} of ${cases} were named`);
  for (const line of missed) t.diagnostic(line);
  assert.ok(missed.length <= cases / 10);
});

test("a replica that resets outside visitors is a finding, also if it resets all", async () => {
  for (const share of [0.2, 1]) {
    const { model, step } = openShop(firstSeed, 3);
    for (let period = 0; period < 2 * periodsPerMinute; period++) step();
    const [, broken] = model.of("web");
    model.influences.unshift(({ to }) => (to === broken && model.chance(share) ? "reset" : undefined));
    for (let period = 0; period < 3 * periodsPerMinute; period++) step();
    assert.deepEqual(await findingsOf(model), ["reset outside>web web.2"], `share ${share}`);
  }
});

test("an outside server that has died is a finding, however seldom it is called", async () => {
  const model = new CallModel(seededRandom(firstSeed));
  for (const replica of ["web.1", "api.1", "db.1"]) model.start(replica, "host1");
  for (let period = 0; period < 4 * periodsPerMinute; period++) {
    if (period === 2 * periodsPerMinute) model.influences.push(({ to }) => (to === undefined ? "refused" : undefined));
    model.visit(10);
    model.endPeriod();
  }
  assert.deepEqual(await findingsOf(model), ["refused api>pay.example 198.51.100.1"]);
});

test("scanners are no finding at a replica that has no clients", async () => {
  const model = new CallModel(seededRandom(firstSeed));
  const webs = nodes.map((node, index) => model.start(`web.${index + 1}`, node));

  for (let period = 0; period < 10 * periodsPerMinute; period++) {
    for (let count = 0; count < 300; count++) model.probe({ from: undefined, to: webs[0] }, { fate: "closed" });
    for (const to of webs) {
      for (let count = 0; count < 4; count++) {
        model.probe({ from: undefined, to }, { outside: parseIp(`192.0.2.${4 * period + count}`), fate: "reset" });
      }
    }
    model.endPeriod();
    assert.deepEqual(await findingsOf(model), [], `period ${period}`);
  }
});

test("a replica that refuses its only busy caller is not taken for a link", async () => {
  const model = new CallModel(seededRandom(firstSeed));
  const [busy, quiet] = [model.start("web.1", "host1"), model.start("web.2", "host2")];
  const [well, broken] = [model.start("api.1", "host2"), model.start("api.2", "host3")];
  for (let period = 0; period < periodsPerMinute; period++) model.endPeriod();

  const said = new Set<string>();
  for (let period = 0; period < 2 * periodsPerMinute; period++) {
    for (let count = 0; count < 60; count++) {
      model.probe({ from: busy, to: well }, { fate: "closed" });
      model.probe({ from: busy, to: broken }, { fate: "refused" });
    }
    // These connections were open before the fault.
    for (let count = 0; count < 3; count++) model.probe({ from: quiet, to: broken }, { fate: "client-loses" });
    model.endPeriod();
    for (const found of await findingsOf(model)) said.add(found);
  }
  assert.deepEqual([...said], ["refused web>api api.2"]);
});

test("the sockets of a program that always closes by reset are read only now and then", async () => {
  const model = new CallModel(seededRandom(firstSeed));
  for (const replica of ["web.1", "api.1", "db.1"]) model.start(replica, "host1");
  model.influences.push(() => "cut");

  for (let period = 0; period < 60 * periodsPerMinute; period++) {
    model.visit(200);
    model.endPeriod();
    assert.deepEqual(await findingsOf(model), []);
  }
  const { all, inspected } = model.taskPeriods;
  assert.ok(inspected > 0 && inspected < all / 8, `${inspected} of ${all}`);
});
