import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { EngineError } from "../../../lib/base/errors.ts";
import type { DockerApi } from "../observe/docker-api.ts";
import { lockStack } from "./lock.ts";

function apiOf(respond: (request: string, body: object | undefined) => unknown): DockerApi {
  return {
    call: async <Response>(method: string, path: string, body?: object) =>
      respond(`${method} ${path}`, body) as Response,
    upload: () => assert.fail(),
    bytes: async () => assert.fail(),
    events: async () => Object.assign(new PassThrough(), { [Symbol.dispose]() {} }),
  };
}

test("an expired lock is taken over, and its former holder neither changes nor unlocks anything", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  let renewals = 0;
  let now = "2026-01-01T10:00:00Z";
  let configs: readonly { readonly ID: string }[] = [];
  const removed: string[] = [];
  const respond = (request: string, Spec: object | undefined): unknown => {
    if (request === "GET /info") return { SystemTime: now };
    if (request.startsWith("GET /configs"))
      return configs.filter(({ ID }) => request.includes("name") || request.includes(ID));
    if (request.startsWith("DELETE /services/")) removed.push(request);
    if (request.startsWith("DELETE /configs/")) configs = configs.filter(({ ID }) => !request.includes(ID));
    if (request.includes("/update")) renewals += 1;
    if (request !== "POST /configs/create") return {};
    if (configs.length > 0) throw new EngineError("conflict", "it exists");
    const created = { ID: crypto.randomUUID(), Spec, Version: { Index: 1 }, UpdatedAt: now };
    configs = [created];
    return created;
  };
  const api = apiOf(respond);
  const lock = (holder: string) =>
    lockStack(api, { stack: "shop", holder, report: assert.fail, cleanUpApi: () => api }, new AbortController().signal);
  await using suspended = await lock("ann");
  now = "2026-01-01T10:01:00Z";
  await using next = await lock("bob");
  await assert.rejects(suspended.call("DELETE", "/services/a"), /lost its lock/);
  await suspended[Symbol.asyncDispose]();
  await next.call("DELETE", "/services/b");
  assert.deepEqual(removed, ["DELETE /services/b"]);
  assert.equal(renewals, 0);
  t.mock.timers.tick(59_000);
  await next.call("DELETE", "/services/c");
  assert.equal(renewals, 1, "a lock that is about to expire is renewed before a change");
});

test("a deployment that waits for a lock notices that the manager's clock was corrected", async () => {
  const times = ["2025-12-30T10:00:00Z", "2026-01-01T10:01:00Z"];
  const left = { ID: "left", Spec: { Labels: {} }, Version: { Index: 1 }, UpdatedAt: "2026-01-01T10:00:00Z" };
  let isLocked = true;
  const respond = (request: string): unknown => {
    if (request === "GET /info") return { SystemTime: times.shift() };
    if (request.startsWith("GET /configs")) return [left];
    if (request === "DELETE /configs/left") isLocked = false;
    if (request === "POST /configs/create" && isLocked) throw new EngineError("conflict", "it exists");
    return { ID: "own" };
  };
  const api = apiOf(respond);
  const options = { stack: "shop", holder: "bob", report: () => {}, cleanUpApi: () => api };
  await using _ = await lockStack(api, options, AbortSignal.timeout(50_000));
  assert.deepEqual({ isLocked, times }, { isLocked: false, times: [] });
});
