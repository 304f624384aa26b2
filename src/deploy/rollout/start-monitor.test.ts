import assert from "node:assert/strict";
import { test } from "node:test";
import type { Task } from "../observe/docker-api.ts";
import type { Progress } from "../observe/progress.ts";
import type { ContainerSpec } from "../stack/model.ts";
import { StartMonitor } from "./start-monitor.ts";

const Healthcheck = { Test: ["CMD", "check"] };

/** Updates a service whose task has the image `old`, and listens on port 80 and on a random one. */
async function update(
  ContainerSpec: ContainerSpec,
  {
    statusInOldTask = 1,
    hasImageCheck = false,
    timeoutSeconds = 600,
    Labels = {},
    oldState = "running",
    oldPorts = [80, 41234],
  } = {},
) {
  const taskOf = (ID: string, State: string): Task => ({
    ID,
    ServiceID: "web",
    CreatedAt: "",
    Spec: { ContainerSpec: { Image: ID } },
    DesiredState: "running",
    Status: { State },
  });
  let now: { readonly seconds: number; readonly ports: readonly number[] | undefined } = {
    seconds: 0,
    ports: oldPorts,
  };
  const lines: string[] = [];
  const monitor = new StartMonitor(
    { Name: "web", Labels, Mode: { Replicated: { Replicas: 1 } }, TaskTemplate: { ContainerSpec } },
    {
      clock: { now: () => now.seconds * 1000 },
      report: (line) => lines.push(line),
      probes: {
        ports: async () => now.ports,
        hasCheck: async () => now.ports && hasImageCheck,
        failedCheck: async () => ({ exitCode: 22, lines: [`not found at ${now.seconds}`] }),
        tryCheck: async () => statusInOldTask,
      },
    },
  );
  await monitor.observePredecessor([taskOf("old", oldState)]);
  const isChecked = ContainerSpec.Healthcheck !== undefined;
  const task = taskOf("new", isChecked ? "starting" : "running");
  const given: Progress = isChecked
    ? { kind: "starting", text: "", task, isUnderWay: true }
    : { kind: "ready", text: "1/1 running" };
  const at = async (seconds: number, ports: readonly number[] | undefined) => {
    now = { seconds, ports };
    const { progress, isPending } = await monitor.examine(given, [task], { isLate: seconds >= timeoutSeconds });
    if (isPending) assert.doesNotMatch(progress.text, /running/);
    return isPending ? "pending" : progress.kind;
  };
  return { at, lines };
}

test("a task without a health check is awaited until it listens where its predecessor did", async () => {
  const { at, lines } = await update({ Image: "new" });
  assert.equal(await at(0, []), "pending");
  assert.equal(await at(8, [9100]), "pending");
  assert.match(lines.join("\n"), /^waiting .* weft.ready-port=80 .*$/);
  for (const seconds of [9, 23]) assert.equal(await at(seconds, [80]), "pending");
  assert.equal(await at(24, [80]), "ready");
});

test("a server that listens at once is watched for a crash, unless its image has a health check", async () => {
  const { at, lines } = await update({ Image: "new" });
  for (const seconds of [0, 14]) assert.equal(await at(seconds, [80]), "pending");
  assert.equal(await at(15, [80]), "ready");
  assert.match(lines.join("\n"), /^it has no healthcheck.*$/);
  assert.equal(await (await update({ Image: "new" }, { hasImageCheck: true })).at(0, [80]), "ready");
});

test("a server with weft.ready-port is watched too, because it may listen before it loads", async () => {
  const { at, lines } = await update({ Image: "new" }, { Labels: { "weft.ready-port": "80" } });
  for (const seconds of [0, 14]) assert.equal(await at(seconds, [80]), "pending");
  assert.equal(await at(15, [80]), "ready");
  assert.deepEqual(lines, []);
});

test("the successor of a failed task is watched, although no former port is known", async () => {
  const { at, lines } = await update({ Image: "new" }, { oldState: "failed" });
  for (const seconds of [0, 14]) assert.equal(await at(seconds, [80]), "pending");
  assert.equal(await at(15, [80]), "ready");
  assert.deepEqual(lines, []);
});

test("so is a worker without a port", async () => {
  const { at } = await update({ Image: "new" }, { oldPorts: [] });
  for (const seconds of [0, 14]) assert.equal(await at(seconds, []), "pending");
  assert.equal(await at(15, []), "ready");
});

test("a timeout ends the wait for a port with a warning", async () => {
  const { at, lines } = await update({ Image: "new" }, { timeoutSeconds: 10 });
  assert.equal(await at(0, []), "pending");
  assert.equal(await at(10, []), "ready");
  assert.equal(lines.at(-1), "warning: it does not listen on port 80");
});

test("a release that gives up a port succeeds after 30 seconds, with a warning", async () => {
  const { at, lines } = await update({ Image: "new" });
  for (const seconds of [0, 29]) assert.equal(await at(seconds, [81]), "pending");
  assert.equal(await at(30, [81]), "ready");
  assert.equal(lines.at(-1), "warning: it does not listen on port 80");
});

test("a task whose ports cannot be read is not awaited", async () => {
  assert.equal(await (await update({ Image: "new" })).at(0, undefined), "ready");
});

test("a check that has failed in the old task gets 10 seconds from when the new one listens", async () => {
  const { at } = await update({ Image: "old", Healthcheck });
  assert.equal(await at(0, []), "pending");
  for (const seconds of [60, 69]) assert.equal(await at(seconds, [80]), "pending");
  assert.equal(await at(70, [80]), "failed");
});

test("any other check keeps its start period, and its output is shown once", async () => {
  const slow = await update({ Image: "old", Healthcheck }, { statusInOldTask: 0 });
  for (const { at, lines } of [slow, await update({ Image: "new", Healthcheck })]) {
    for (const seconds of [0, 299]) assert.equal(await at(seconds, [80]), "pending");
    assert.deepEqual(lines, ["its health check fails so far, with status 22: not found at 0"]);
  }
});
