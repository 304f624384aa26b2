import assert from "node:assert/strict";
import { test } from "node:test";
import { operations } from "../api/contract/operations.ts";
import { openFixture } from "../api/fixture.ts";
import { allRoutes } from "../api/routes/all.ts";
import { allFeatures } from "./features.ts";

const routes = allRoutes(allFeatures);

test("weftd serves exactly the routes of the contract below /weft", () => {
  const served = routes.filter(({ path }) => path.startsWith("/weft/")).map(({ method, path }) => `${method} ${path}`);
  assert.deepEqual(new Set(served), new Set(Object.keys(operations)));
});

test("no two routes are the same", () => {
  const names = routes.map((route) => `${route.method} ${route.path}`);
  assert.equal(new Set(names).size, names.length);
});

test("every route is denied, with an upgrade or without", async () => {
  await using api = await openFixture({ settings: { authorizationPlugins: ["guard"] }, features: allFeatures });
  let questions = 0;
  api.modules.plugins.activate = async () => {};
  api.modules.plugins.call = async () => {
    questions += 1;
    return { Allow: false, Msg: "no" };
  };
  for (const { method, path } of routes) {
    for (const headers of [{}, { Connection: "Upgrade, close", Upgrade: "h2c" }]) {
      const { status } = await api.request(method, path.replace(/\{.*?\}/g, "x"), undefined, headers);
      assert.equal(status, 403, `${method} ${path}`);
    }
  }
  assert.equal(questions, 2 * routes.length);
});
