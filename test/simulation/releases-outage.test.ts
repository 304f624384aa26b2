// A database that both releases need refuses connections just after a blue-green switch.
import assert from "node:assert/strict";
import { test } from "node:test";
import { stackOf } from "../../src/clients/deploy/testing.ts";
import { seededRandom } from "../../src/lib/base/random.ts";
import { seedsOf } from "../../src/lib/base/testing-search.ts";
import { imageOf } from "../../src/swarm/manager/orchestrator/testing.ts";
import { type Program, ReleaseWorld } from "./release-world.ts";

const sound: Program = { listensAt: 2, crashesAt: Number.POSITIVE_INFINITY, frontPage: 200, otherPages: 200 };
const labels = { "com.docker.lb.hosts": "shop.example", "com.docker.lb.port": "80" };
const usual = { seed: 1, visitors: 5, replicas: 1, worker: "old", afterSwitch: 2, seconds: 20, hitsFrontPage: true };

async function release(given: typeof usual) {
  const images = new Map(Object.entries({ old: sound, new: sound }));
  const world = await ReleaseWorld.open(given.seed, images);
  const { swarm } = world;
  const deploy = (web: string, worker: string) => {
    const services = { web: { image: web, labels, scale: given.replicas }, worker: { image: worker } };
    return world.deploy(stackOf({ services }));
  };
  world.visitors = given.visitors;
  await deploy("old", "old");
  await world.pass(60);

  // The new tasks listen after 2 s, and are switched to then.
  const from = 2 + given.afterSwitch;
  const broken = { ...sound, otherPages: 500, frontPage: given.hitsFrontPage ? 500 : 200 };
  swarm.clock.after(from * 1000, () => images.set("old", broken).set("new", broken));
  swarm.clock.after((from + given.seconds) * 1000, () => images.set("old", sound).set("new", sound));
  const result = await deploy("new", given.worker);
  for (let left = given.seconds + 100; left > 0; left -= 2) await world.pass(2);

  const serving = [...new Set(world.serving("shop_web").map(imageOf))].join();
  return { ...result, serving, output: `${JSON.stringify(given)}\n${world.lines.join("\n")}` };
}

const seeds = seedsOf({ sample: 20, round: 200 });

test(`an outage of 20 s fails none of ${seeds.length} good releases`, async (t) => {
  const blamed: string[] = [];
  const busy = { all: 0, explained: 0 };
  for (const seed of seeds) {
    const random = seededRandom(seed);
    const pick = <T>(...all: readonly T[]) => all[random.below(all.length)] ?? assert.fail();
    const given = {
      ...usual,
      seed,
      visitors: pick(0, 0.2, 1, 5, 5, 100),
      replicas: pick(1, 3),
      worker: pick("old", "new"),
      afterSwitch: 1 + random.below(13),
      hitsFrontPage: pick(true, true, false),
    };
    const { exit, serving, text, output } = await release(given);
    if (exit !== 0 || serving !== "new") blamed.push(output);

    if (given.visitors < 5 || !given.hitsFrontPage) continue;
    busy.all++;
    if (text.includes("the previous release failed too")) busy.explained++;
  }
  t.diagnostic(`${blamed.length} were blamed; ${busy.explained} of ${busy.all} on a busy site were explained`);
  assert.deepEqual(blamed, []);
  assert.equal(busy.explained, busy.all);
});

test("a long outage fails no release whose changes all have tasks on standby", async () => {
  const { exit, serving, text, output } = await release({ ...usual, seconds: 200 });
  assert.deepEqual([exit, serving], [0, "new"], output);
  assert.match(text, /the previous release failed too.*its front page has status 500/s);
});

test("a front page that stays broken is rolled back if another change may be the cause, or nobody visits", async () => {
  for (const change of [{ worker: "new" }, { visitors: 0 }]) {
    const { exit, serving, output } = await release({ ...usual, ...change, seconds: 200 });
    assert.deepEqual([exit, serving], [1, "old"], output);
  }
});
