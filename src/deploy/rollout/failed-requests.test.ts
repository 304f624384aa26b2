import assert from "node:assert/strict";
import { test } from "node:test";
import type { HttpTraffic } from "../../api/contract/mod.ts";
import { EngineError } from "../../base/errors.ts";
import { countFailedRequests } from "./failed-requests.ts";

function reading(good: number, failed: number): HttpTraffic {
  const responses = { "1xx": 0, "2xx": good, "3xx": 0, "4xx": 0, "5xx": failed, other: 0 };
  const routes = ["shop_web", "blog_web"].map((service) => ({ service, route: "a/", otherRoutes: [], responses }));
  return { routes, missingNodes: [] };
}

/** The manager refuses further readings. */
async function warningsAfter(...readings: HttpTraffic[]): Promise<string> {
  const readTraffic = async () => readings.shift() ?? Promise.reject(new EngineError("not-found", "page not found"));
  const options = { stack: "shop", services: ["shop_web"], readTraffic, clock: { sleep: async () => {} } };
  const finish = await countFailedRequests(options, new AbortController().signal);
  return (await finish()).join("\n");
}

test("the stack's failed requests are reported, with a rollback only if they go on", async () => {
  const during = [reading(100, 50), reading(180, 70)];
  assert.match(await warningsAfter(...during, reading(190, 70)), /^Warning: 20 of 100 .*deployment: see docs.*$/);
  assert.match(await warningsAfter(...during, reading(181, 80)), /^Warning: 20 of 100 .*'weft rollback -p shop'$/);
});

test("rare errors, and counts that cannot be compared, give no warning", async () => {
  assert.equal(await warningsAfter(reading(0, 50), reading(1000, 55)), "");
  assert.equal(await warningsAfter({ ...reading(0, 0), missingNodes: ["host2"] }, reading(100, 50)), "");
  assert.equal(await warningsAfter(reading(1000, 0), reading(10, 0)), "");
  assert.equal(await warningsAfter(), "");
});
