import assert from "node:assert/strict";
import { test } from "node:test";
import { stackOf, swarmOf } from "../testing.ts";
import { describeOutages } from "./outages.ts";

const running = (command: string) => swarmOf(stackOf({ services: { web: { image: "a", command: [command] } } }));
const down = (command: string) => ({ ...running(command), tasks: [] });
const applied = [
  { name: "shop_web", before: running("old").services[0]?.Spec, after: running("new").services[0]?.Spec },
];
const describe = (more: Partial<Parameters<typeof describeOutages>[1]>) =>
  describeOutages(applied, {
    stack: "shop",
    before: running("old"),
    now: down("new"),
    release: 7,
    unserved: [],
    ...more,
  });

test("a service that is left down is named with a command that leads to a spec that has run", () => {
  assert.match(describe({}), /shop_web is down. Bring it back with: docker service rollback shop_web$/);
  assert.match(describe({ before: down("old") }), /with: weft rollback -p shop --no-jobs 7$/);
  assert.match(describe({ now: down("old") }), /earlier version does not run either/);
});

test("a service that runs is down only if it has kept the spec that broke its route", () => {
  assert.equal(describe({ now: running("new") }), "");
  assert.equal(describe({ now: running("old"), unserved: ["shop_web"] }), "");
  assert.match(describe({ now: running("new"), unserved: ["shop_web"] }), /docker service rollback/);
});

test("a service that is left in a crash loop is down, also between two crashes", () => {
  const afterCrashes = (command: string, ids: readonly string[]) => {
    const state = running(command);
    const failed = state.tasks.flatMap((task) => ids.map((ID) => ({ ...task, ID, Status: { State: "failed" } })));
    return { ...state, tasks: [...failed, ...state.tasks] };
  };
  const now = afterCrashes("new", ["a", "b"]);
  assert.match(describe({ now }), /shop_web is down. .* docker service rollback shop_web$/);
  assert.equal(describe({ now, before: afterCrashes("old", ["a"]) }), "");
  assert.equal(describe({ now: afterCrashes("old", ["a", "b"]) }), "");
});
