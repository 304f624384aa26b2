import assert from "node:assert/strict";
import { test } from "node:test";
import type { ContainerRecord, ContainerStatistics } from "../../../../core/engine/mod.ts";
import { measureTasks } from "./measure.ts";

interface Load {
  readonly cpuShare?: number;
  readonly sentBytesPerMs?: number;
  readonly isThrottled?: boolean;
  /** From the minute before the measurement. */
  readonly earlierBytes?: number;
}

/** Measures tasks with steady loads on one CPU, in virtual time. */
async function measure(...loads: readonly Load[]) {
  let nowMs = 0;
  const ids = loads.map((_, index) => String(index));

  const statistics = async (id: string) => {
    const { cpuShare = 0, isThrottled = false } = loads[Number(id)] ?? {};
    const systemNs = nowMs * 1e6;
    const cpu = { totalNs: cpuShare * systemNs, systemNs, onlineCpus: 1, throttledPeriods: isThrottled ? nowMs : 0 };
    return { version: 2, cpu, memory: { usageBytes: 1, limitBytes: 2, details: {} } } as ContainerStatistics;
  };
  const meters = async () => {
    const entries = loads.map(({ sentBytesPerMs = 0, earlierBytes = 0 }, index) => {
      return [
        String(index),
        { sandboxId: "", bytes: { out: sentBytesPerMs * nowMs, in: earlierBytes }, limits: {} },
      ] as const;
    });
    return { atMs: nowMs, containers: new Map(entries) };
  };
  const state = { kind: "running", startedAt: new Date(-60_000).toISOString() };
  const list = () => ids.map((id) => ({ id, state, spec: { task: { id } } }) as ContainerRecord);
  const sleep = async (ms: number) => {
    nowMs += ms;
  };

  const modules = {
    containers: { list, usage: { statistics, meters } },
    clock: { sleep, wall: () => new Date(nowMs) },
  };
  const tasks = await measureTasks(modules, ids, new AbortController().signal);
  const figures = tasks.map(({ cpuPercent, rates }) => [cpuPercent, rates?.sent.bitsPerSecond]);
  return { sleptMs: nowMs, figures };
}

test("idle tasks are reported after a short time, with what was measured in it", async () => {
  const figures = [
    [0, 0],
    [0.5, 0],
  ];
  assert.deepEqual(await measure({}, { cpuShare: 0.005 }), { sleptMs: 100, figures });
});

test("one task that computes, sends or is throttled gets the whole time", async () => {
  assert.deepEqual(await measure({ cpuShare: 0.5 }), { sleptMs: 500, figures: [[50, 0]] });
  assert.deepEqual(await measure({ sentBytesPerMs: 1 }), { sleptMs: 500, figures: [[0, 8000]] });
  assert.equal((await measure({}, { isThrottled: true })).sleptMs, 500);
});

test("a task that is only between two bursts gets the whole time", async () => {
  assert.equal((await measure({ earlierBytes: 1000 })).sleptMs, 100);
  assert.equal((await measure({ earlierBytes: 100_000 })).sleptMs, 500);
});
