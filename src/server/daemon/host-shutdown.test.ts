import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { ContainerRecord } from "../../core/engine/mod.ts";
import { aborted } from "../../lib/base/async.ts";
import { silentLog } from "../../lib/base/log.ts";
import { virtualTime } from "../../lib/base/testing-clock.ts";
import { HostShutdown } from "./host-shutdown.ts";

function record(name: string, mount: object, spec: object = {}): ContainerRecord {
  return { name, mounts: [mount], spec: { host: { capAdd: [] }, ...spec } } as unknown as ContainerRecord;
}

test("during a slow move, containers with data stop after 15 s, and the move ends after 60 s", async () => {
  const records = [
    record("db", { type: "volume" }),
    record("task", { type: "bind" }, { task: { id: "task" } }),
    record("web", { type: "bind", readonly: true }),
    record("cache", { type: "tmpfs" }),
    record("vpn", { type: "volume" }, { host: { capAdd: ["NET_ADMIN"] } }),
    record("proxy", { type: "bind" }, { task: { id: "proxy", isHttpProxy: true } }),
  ];
  const events: string[] = [];
  const { clock, advance } = virtualTime();
  using shutdown = new HostShutdown(
    {
      features: [],
      containers: {
        list: () => records,
        stopAll: async (isKept) => void events.push(...records.filter((one) => !isKept(one)).map(({ name }) => name)),
      },
      swarm: {
        announceShutdown: (signal) => aborted(signal).then(() => void events.push("moved")),
        stopStayingTasks: async (ids) => void events.push(...ids),
        stopTasks: () => assert.fail(),
      },
    },
    { clock, log: silentLog, isLastStop: async () => true },
  );
  const moves = [shutdown.moveTasks(), shutdown.moveTasks()];
  await setImmediate();
  for (const [ms, expected] of [
    [14_999, []],
    [1, ["task", "db"]],
    [44_999, []],
    [1, ["moved"]],
  ] as const) {
    advance(ms);
    await setImmediate();
    assert.deepEqual(events.splice(0), expected);
  }
  await Promise.all(moves);
});
