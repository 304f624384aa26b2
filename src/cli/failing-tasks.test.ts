import assert from "node:assert/strict";
import { test } from "node:test";
import { describeFailingTasks } from "./failing-tasks.ts";

test("a service is named once if a slot has failed twice, and not for single failures", () => {
  const tasks = [
    { service: "web", recentFailures: 2 },
    { service: "web", recentFailures: 3 },
    { service: "worker", recentFailures: 1 },
    { service: "worker", recentFailures: 1 },
  ];
  assert.deepEqual(describeFailingTasks(tasks), [
    "tasks of web have failed repeatedly: see 'docker service logs --tail 50 web'",
  ]);
});
