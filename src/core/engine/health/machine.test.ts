import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { beginHealth, probeDelayMs, stepHealth } from "./machine.ts";
import { type HealthSpec, imageHealth, mergeHealth, probeCommand, shellOf } from "./model.ts";

const spec: HealthSpec = {
  test: ["CMD", "true"],
  intervalMs: 1000,
  timeoutMs: 0,
  startPeriodMs: 5000,
  startIntervalMs: 100,
  retries: 3,
};
const result = (exitCode: number) => ({ startedAt: "", endedAt: "", exitCode, output: "" });

test("stepHealth(): healthy after every success, unhealthy exactly after `retries` failures that count", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.record({ exitCode: fc.constantFrom(0, 1, 2, -1), gapMs: fc.nat({ max: 3000 }) }), { maxLength: 40 }),
      fc.integer({ min: 1, max: 5 }),
      (probes, retries) => {
        let health = beginHealth(undefined);
        let [sinceStartMs, streak, hasSucceeded, wasUnhealthy] = [0, 0, false, false];
        for (const { exitCode, gapMs } of probes) {
          sinceStartMs += gapMs;
          const counts = hasSucceeded || wasUnhealthy || sinceStartMs >= spec.startPeriodMs;
          health = stepHealth(health, { ...spec, retries }, { result: result(exitCode), sinceStartMs });
          streak = exitCode === 0 ? 0 : streak + (counts ? 1 : 0);
          hasSucceeded ||= exitCode === 0;
          wasUnhealthy ||= streak >= retries;
          assert.equal(health.failingStreak, streak);
          if (exitCode === 0) assert.equal(health.status, "healthy");
          else if (streak >= retries) assert.equal(health.status, "unhealthy");
          else assert.equal(health.status, hasSucceeded ? "healthy" : "starting");
          assert.ok(health.log.length <= 5);
          assert.equal(health.log.at(-1)?.exitCode, exitCode);
        }
      },
    ),
  );
});

test("probeDelayMs(): more often in the start period, until the first success", () => {
  const starting = beginHealth(undefined);
  assert.equal(probeDelayMs(starting, spec, 10), 100);
  assert.equal(probeDelayMs(starting, { ...spec, startIntervalMs: 0 }, 10), 5000);
  assert.equal(probeDelayMs(starting, spec, 5000), 1000);
  assert.equal(probeDelayMs({ ...starting, status: "healthy" }, spec, 10), 1000);
  assert.equal(probeDelayMs(starting, { ...spec, startPeriodMs: 0, intervalMs: 0 }, 0), 30_000);
});

test("mergeHealth(), probeCommand(): the container's settings go before the image's", () => {
  const image = imageHealth({ config: { Healthcheck: { Test: ["CMD-SHELL", "x y"], Interval: 2e9, Retries: 7 } } });
  const merged = mergeHealth({ ...spec, test: [], intervalMs: 0, retries: 2 }, image);
  assert.deepEqual([merged?.intervalMs, merged?.retries], [2000, 2]);
  assert.deepEqual(probeCommand(merged), ["/bin/sh", "-c", "x y"]);
  assert.equal(probeCommand(mergeHealth({ ...spec, test: ["NONE"] }, image)), undefined);
  assert.equal(imageHealth({ config: {} }), undefined);
});

test("the image's SHELL runs the text of a probe", () => {
  const shell = shellOf({ Shell: ["/bin/bash", "-lc"] });
  const asText = { ...spec, test: ["CMD-SHELL", "test -e /ok"] };
  assert.deepEqual(probeCommand({ ...asText, ...(shell && { shell }) }), ["/bin/bash", "-lc", "test -e /ok"]);
  assert.deepEqual(probeCommand(asText), ["/bin/sh", "-c", "test -e /ok"]);
  for (const none of [undefined, {}, { Shell: null }, { Shell: [] }]) assert.equal(shellOf(none), undefined);
});
