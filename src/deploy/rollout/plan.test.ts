import assert from "node:assert/strict";
import { test } from "node:test";
import { stackOf, swarmOf } from "../testing.ts";
import { withAudit } from "./audit.ts";
import { planChanges } from "./plan.ts";

const image = "app";
const images = new Map();

test("a service that left the file is removed only on request, and one of an inactive profile never", () => {
  const swarm = swarmOf(stackOf({ services: { web: { image }, old: { image }, debug: { image } } }));
  const stack = { ...stackOf({ services: { web: { image } } }), inactive: ["shop_debug"] };
  const subject = { kind: "service", name: "shop_old" };
  assert.deepEqual(planChanges({ stack, images, shouldPrune: false }, swarm), [{ action: "keep", ...subject }]);
  assert.deepEqual(planChanges({ stack, images, shouldPrune: true }, swarm), [{ action: "remove", ...subject }]);
});

test("depends_on.restart restarts a service when the tasks of its dependency are replaced", () => {
  const web = { image, depends_on: { db: { restart: true } } };
  const project = (db: object) =>
    stackOf({ services: { db: { image, ...db }, web, other: { image, depends_on: { db: {} } } } });
  const changed = (db: object) =>
    planChanges({ stack: project(db), images, shouldPrune: false }, swarmOf(project({}))).map(({ name }) => name);
  assert.deepEqual(changed({ user: "1" }), ["shop_db", "shop_web"]);
  assert.deepEqual(changed({ scale: 2 }), ["shop_db"]);
});

test("a health check gets a start period, but no task is replaced for it", () => {
  const project = (more = {}) =>
    stackOf({ services: { web: { image, healthcheck: { test: ["CMD", "true"], ...more } } } });
  const [usual, without] = [swarmOf(project()), swarmOf(project({ start_period: "0s" }))];
  assert.deepEqual(
    [usual, without].map(({ tasks }) => tasks[0]?.Spec.ContainerSpec.Healthcheck?.["StartPeriod"]),
    [300e9, 0],
  );
  for (const swarm of [usual, without])
    assert.deepEqual(planChanges({ stack: project(), images, shouldPrune: false }, swarm), []);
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
