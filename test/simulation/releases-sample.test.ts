// The short form of releases.test.ts, for the first tier.
import assert from "node:assert/strict";
import { test } from "node:test";
import { stackOf } from "../../src/deploy/testing.ts";
import { checkRelease } from "./release-cases.ts";
import { ReleaseWorld } from "./release-world.ts";

test("each kind of release ends as its visitors would expect, without an interruption and with one", async () => {
  // Each fifth seed has no interruption.
  for (let kind = 0; kind < 13; kind++) for (const seed of [5 * kind, 5 * (kind + 13) + 1]) await checkRelease(seed);
});

test("the leader rolls back a crashing release after Ctrl-C, and after its client was killed", async () => {
  for (const seed of [42, 3]) await checkRelease(seed);
});

test("an API that serves all its clients is not rolled back for its front page", async () => {
  const api = (frontPage: number) => ({
    listensAt: 2,
    crashesAt: Number.POSITIVE_INFINITY,
    frontPage,
    otherPages: 200,
  });
  const world = await ReleaseWorld.open(1, new Map(Object.entries({ old: api(404), new: api(501) })));
  const labels = { "com.docker.lb.hosts": "shop.example", "com.docker.lb.port": "80" };
  const deploy = (image: string) => world.deploy(stackOf({ services: { web: { image, deploy: { labels } } } }));
  await deploy("old");
  const { exit, isRunning, text } = await deploy("new");
  assert.deepEqual([exit, isRunning], [0, false], text);
});
