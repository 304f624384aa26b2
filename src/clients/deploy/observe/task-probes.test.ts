import assert from "node:assert/strict";
import { test } from "node:test";
import type { DockerApi, Task } from "./docker-api.ts";
import { taskProbes } from "./task-probes.ts";

const passed = { ExitCode: 0, Output: "ok\n" };
const failed = { ExitCode: 1, Output: "no database\n" };
const silent = { ExitCode: 1, Output: "" };
const timedOut = { ExitCode: -1, Output: "Health check exceeded timeout (30s)" };
const killed = { ExitCode: 137, Output: "" };
const notStarted = { ExitCode: -1, Output: "container c1 is not running" };
const refused = { ...notStarted, ExitCode: 126 };

function failedCheckOf(...Log: readonly (typeof passed)[]) {
  const api = { call: async () => ({ Id: "c1", State: { Health: { Log } } }) } as unknown as DockerApi;
  return taskProbes(api, "web").failedCheck({ ID: "t1", Slot: 1 } as Task);
}

test("checks that the container's end has cut short do not hide the one that failed", async () => {
  for (const late of [[], [killed], [notStarted], [refused], [killed, notStarted], [refused, notStarted]]) {
    assert.deepEqual(await failedCheckOf(passed, failed, ...late), { exitCode: 1, lines: ["no database"] });
    assert.deepEqual(await failedCheckOf(failed, timedOut, ...late), { exitCode: -1, lines: [timedOut.Output] });
    assert.equal(await failedCheckOf(failed, passed, ...late), undefined);
  }
  assert.deepEqual(await failedCheckOf(silent, silent, notStarted), { exitCode: 1, lines: [] });
  assert.equal(await failedCheckOf(notStarted), undefined);
});
