import assert from "node:assert/strict";
import { test } from "node:test";
import { stackOf, swarmOf } from "../testing.ts";
import { withAudit } from "./audit.ts";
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

test("an audit goes on and includes new services, but never suspends the rules of the file", () => {
  const audited = { image, labels: { "weft.policy": "audit" } };
  const db = { image, labels: { "weft.allow.from": "web" } };
  const swarm = swarmOf(stackOf({ services: { web: audited, db: audited } }));
  const { services, notes } = withAudit(stackOf({ services: { web: { image }, db, added: { image } } }), swarm);
  assert.deepEqual(
    services.map(({ spec }) => spec.Labels["weft.policy"]),
    ["audit", undefined, "audit"],
  );
  assert.match(notes[0]?.text ?? "", /its audit ends/);
});
