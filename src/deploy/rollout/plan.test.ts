import assert from "node:assert/strict";
import { test } from "node:test";
import { stackOf, swarmOf } from "../testing.ts";
import { planChanges, specFor } from "./plan.ts";

const image = "app";
const images = new Map();

test("a service that left the file is removed only on request, and one of an inactive profile never", () => {
  const swarm = swarmOf(stackOf({ services: { web: { image }, old: { image }, debug: { image } } }));
  const stack = { ...stackOf({ services: { web: { image } } }), inactive: ["shop_debug"] };
  const subject = { kind: "service", name: "shop_old" };
  assert.deepEqual(planChanges({ stack, images, shouldPrune: false }, swarm), [{ action: "keep", ...subject }]);
  assert.deepEqual(planChanges({ stack, images, shouldPrune: true }, swarm), [{ action: "remove", ...subject }]);
});

test("a renamed service stays with its host path, whichever manager deploys it", () => {
  const db = { image, volumes: [{ type: "bind", source: "/srv/db", target: "/data" }] };
  const swarm = { ...swarmOf(stackOf({ services: { db } })), manager: { id: "other", address: "" } };
  const specs = stackOf({ services: { postgres: db } }).services.map((one) => specFor(one, { swarm, images }));
  assert.deepEqual(specs[0]?.TaskTemplate.Placement?.Constraints, ["node.id==manager"]);
});
