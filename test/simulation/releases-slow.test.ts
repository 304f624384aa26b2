// Releases that cannot keep up with their visitors, and slow requests that are no release's fault.
import assert from "node:assert/strict";
import { test } from "node:test";
import { stackOf } from "../../src/clients/deploy/testing.ts";
import { seedsOf } from "../../src/lib/base/testing-search.ts";
import { imageOf } from "../../src/swarm/manager/orchestrator/testing.ts";
import { type Program, ReleaseWorld } from "./release-world.ts";

const sound: Program = { listensAt: 2, crashesAt: Number.POSITIVE_INFINITY, frontPage: 200, otherPages: 200 };
const labels = { "com.docker.lb.hosts": "shop.example", "com.docker.lb.port": "80" };
const seeds = seedsOf({ sample: 1, round: 5 });

/** Each release has two workers. The old one has had five requests a second. Times are in seconds. */
async function release(
  seed: number,
  { oldMs = 50, newMs = 50, visitors = 5, coldRequests = Number.POSITIVE_INFINITY },
) {
  const programs = { old: { ...sound, requestMs: oldMs }, new: { ...sound, requestMs: newMs, coldRequests } };
  const world = await ReleaseWorld.open(seed, new Map(Object.entries(programs)));
  const { swarm } = world;
  const deploy = (image: string) => world.deploy(stackOf({ services: { web: { image, labels } } }));
  world.visitors = 5;
  await deploy("old");
  await world.pass(60);

  const seen = new Map<string, { readonly at: number; readonly backlog: number }>();
  using _listener = swarm.objects.changes.listen(() => {
    const verdict = swarm.service("shop_web").updateStatus?.weftVerdict ?? "";
    if (!seen.has(verdict)) seen.set(verdict, { at: swarm.clock.now() / 1000, backlog: world.waitOf("new") / 1000 });
  });
  world.visitors = visitors;
  const { exit, text } = await deploy("new");
  for (let left = 400; left > 0 && !seen.has("rolled-back"); left--) await world.pass(1);
  await world.pass(1);

  const { message = "" } = swarm.service("shop_web").updateStatus ?? {};
  const serving = world.serving("shop_web").map(imageOf).join();
  return { exit, text, doubt: seen.get("comparing"), rollback: seen.get("rolled-back"), message, serving };
}

for (const newMs of [450, 600, 1000, 2000]) {
  test(`a release that needs ${newMs} ms for a request is undone, and called slow`, async (t) => {
    const times: number[] = [];
    for (const seed of seeds) {
      const { exit, doubt, rollback, message, serving } = await release(seed, { newMs });
      assert.ok(doubt && rollback, `seed ${seed}: ${message}`);
      assert.deepEqual([exit, serving], [1, "old"], "the command has waited for the verdict");
      assert.match(message, /rolled back: it is too slow for its traffic: \d+ of \d+ requests took over 3 s/);
      assert.ok(rollback.backlog < 30, `seed ${seed}: its last requests end within weft.http.drain`);
      times.push(rollback.at - doubt.at);
    }
    t.diagnostic(`rolled back at most ${Math.max(...times)} s after the doubt`);
    assert.ok(Math.max(...times) <= (newMs < 500 ? 240 : 180));
  });
}

test("a release that is slow until it has warmed up stays", async () => {
  for (const [newMs, coldRequests] of [
    [600, 150],
    [1000, 30],
    [1000, 100],
    [2000, 20],
  ] as const) {
    for (const seed of seeds) {
      const { exit, doubt, serving, message } = await release(seed, { newMs, coldRequests });
      assert.ok(doubt, "it has had a queue");
      assert.deepEqual([exit, serving], [0, "new"], `seed ${seed}: ${message}`);
    }
  }
});

test("the command gives both response times if a release that stays is several times slower", async () => {
  for (const seed of seeds) {
    const { exit, text } = await release(seed, { newMs: 250 });
    assert.equal(exit, 0);
    assert.match(text, /^shop_web: its responses take [23]\d0 ms, against 5\d ms with the previous release$/);

    for (const given of [{ newMs: 100 }, { oldMs: 5, newMs: 50 }, { newMs: 250, coldRequests: 100 }]) {
      assert.partialDeepStrictEqual(await release(seed, given), { exit: 0, text: "" });
    }
  }
});

test("a slower release that keeps up stays, and so does one whose visitors are too many for both", async () => {
  for (const given of [{ newMs: 300 }, ...[11, 15].map((visitors) => ({ oldMs: 200, newMs: 200, visitors }))]) {
    for (const seed of seeds) {
      const { rollback, message } = await release(seed, given);
      assert.equal(rollback, undefined, `seed ${seed}: ${message}`);
    }
  }
});
