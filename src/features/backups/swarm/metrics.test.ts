import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupVolume } from "../../../swarm/shared/mod.ts";
import { backupAges } from "./metrics.ts";

function item(savedAtMs: number | null, more: Partial<BackupVolume> = {}): BackupVolume {
  const savedAt = savedAtMs === null ? null : new Date(savedAtMs).toISOString();
  return { name: "data", services: ["db"], intervalMs: 1, status: { savedAt }, ...more } as BackupVolume;
}

test("the records and each saved volume have an age, which is never negative", () => {
  const volumes = [
    item(40_000),
    item(101_000, { services: ["web", "cron"] }),
    item(null, { name: "new" }),
    item(0, { name: "left-out", intervalMs: undefined }),
  ];
  assert.deepEqual(backupAges({ records: item(10_000), volumes }, 100_000), [
    [{ kind: "records", volume: "", service: "" }, 90],
    [{ kind: "volume", volume: "data", service: "db" }, 60],
    [{ kind: "volume", volume: "data", service: "cron,web" }, 0],
  ]);
});
