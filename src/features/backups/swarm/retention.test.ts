import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { Catalogue, RecordsEntry, VolumeEntry } from "./catalogue.ts";
import { planExpiry } from "./retention.ts";
import type { Snapshot } from "./snapshot-list.ts";

const [hourMs, dayMs] = [3_600_000, 86_400_000];
const hex = (number: number) => number.toString(16).padStart(8, "0");

interface Save {
  readonly afterMs: number;
  readonly names: readonly string[];
  readonly id?: string;
  readonly isNewGeneration?: boolean;
  /** Somebody has deleted the snapshot of the first volume. */
  readonly isLost?: boolean;
}

interface Storage extends Catalogue {
  readonly stored: ReadonlyMap<string, readonly Snapshot[]>;
}

function storageOf(saves: readonly Save[]): Storage {
  const volumes: VolumeEntry[] = [];
  const stored = new Map<string, Snapshot[]>(saves.flatMap(({ names }) => names.map((name) => [name, []])));
  let [timeMs, generation] = [Date.UTC(2026, 0, 1), 1];
  for (const [index, { afterMs, names, id = "a", isNewGeneration, isLost }] of saves.entries()) {
    timeMs += afterMs;
    if (isNewGeneration) generation++;
    for (const name of names) {
      const [snapshotId, identity] = [hex(volumes.length), { id, generation }];
      volumes.push({ entryId: `e${index}`, name, identity, snapshotId, timeMs, bytes: 0, services: [], labels: {} });
      if (!isLost || name !== names[0]) stored.get(name)?.push({ id: snapshotId.padEnd(64, "f"), timeMs, tags: [] });
    }
  }
  return { volumes, records: [], stored };
}

const every = (afterMs: number, length: number): Save[] => Array.from({ length }, () => ({ afterMs, names: ["data"] }));

/** The removals of jobs.ts in its order: each volume's snapshots, and then the entries. It stops after `limit`. */
function prune(storage: Storage, keepDays: number, limit = Number.POSITIVE_INFINITY): Storage {
  const { snapshotIds, entryIds } = planExpiry(storage, { ...storage, keepDays });
  const gone = new Set([...[...snapshotIds.values()].flat(), ...entryIds].slice(0, limit));
  return {
    volumes: storage.volumes.filter(({ entryId }) => !gone.has(entryId)),
    records: storage.records.filter(({ entryId }) => !gone.has(entryId)),
    stored: new Map([...storage.stored].map(([name, all]) => [name, all.filter(({ id }) => !gone.has(id))])),
  };
}

function restorable({ volumes, stored }: Storage): readonly VolumeEntry[] {
  const ids = new Set([...stored.values()].flat().map(({ id }) => id.slice(0, 8)));
  return volumes.filter(({ snapshotId }) => ids.has(snapshotId));
}

/** The manual's rule, for one snapshot at a time. @param days counts the newest day. */
function isToStay(entry: VolumeEntry, all: readonly VolumeEntry[], days: number): boolean {
  const later = all.filter(
    ({ name, identity, timeMs }) => name === entry.name && identity.id === entry.identity.id && timeMs > entry.timeMs,
  );
  const dayOf = ({ timeMs }: VolumeEntry) => Math.floor(timeMs / dayMs);
  const laterDays = new Set(later.map(dayOf));
  return later.length < 24 || (!laterDays.has(dayOf(entry)) && laterDays.size < days);
}

const rarely = fc.nat(15).map((number) => number === 15);
const saves = fc.array(
  fc.record({
    afterMs: fc.constantFrom(60_000, hourMs, hourMs, 7 * hourMs, 3 * dayMs),
    names: fc.constantFrom(["data"], ["data"], ["wal"], ["data", "wal"]),
    id: rarely.map((is) => (is ? "b" : "a")),
    isNewGeneration: rarely,
    isLost: rarely,
  }),
  { minLength: 40, maxLength: 120, size: "max" },
);
const days = fc.integer({ min: 1, max: 20 });
const runs = { numRuns: 100, seed: 1 };

test("the newest 24 snapshots and the last of each day stay, with those that were saved at the same moment", async () => {
  const property = fc.property(saves.map(storageOf), days, (before, keepDays) => {
    const after = prune(before, keepDays);
    const [all, left] = [restorable(before), restorable(after)];
    const entryIds = (holds: (entry: VolumeEntry) => boolean) => new Set(all.filter(holds).map((one) => one.entryId));
    // The newest day is not over, so it does not count.
    const needed = entryIds((entry) => isToStay(entry, all, keepDays + 1));
    const ends = entryIds(({ name, identity: { id, generation }, timeMs }) =>
      all.every(
        (one) =>
          one.name !== name || one.identity.id !== id || one.identity.generation !== generation || one.timeMs <= timeMs,
      ),
    );
    const kept = new Set(after.volumes.map(({ entryId }) => entryId));
    assert.ok(needed.isSubsetOf(kept));
    assert.ok(kept.isSubsetOf(needed.union(ends)));
    assert.deepEqual(
      left,
      all.filter(({ entryId }) => kept.has(entryId)),
    );
    assert.equal([...after.stored.values()].flat().length, left.length);
  });
  await fc.assert(property, runs);
});

test("a prune that is interrupted at any point and repeated leaves the same snapshots", async () => {
  const property = fc.property(saves.map(storageOf), days, (before, keepDays) => {
    const idsIn = (storage: Storage) => restorable(storage).map(({ snapshotId }) => snapshotId);
    const expected = idsIn(prune(before, keepDays));
    for (let limit = 0; limit <= 2 * (before.volumes.length - expected.length); limit++)
      assert.deepEqual(idsIn(prune(prune(before, keepDays, limit), keepDays)), expected);
  });
  await fc.assert(property, { ...runs, numRuns: 15 });
});

test("nothing of a repository that could not be listed expires, nor what was saved with it", async () => {
  const property = fc.property(saves.map(storageOf), days, (before, keepDays) => {
    const listed = new Map([...before.stored].filter(([name]) => name !== "wal"));
    const after = prune({ ...before, stored: listed }, keepDays);
    const left = restorable({ ...after, stored: new Map([...before.stored, ...after.stored]) });
    const withWal = new Set(before.volumes.flatMap(({ name, entryId }) => (name === "wal" ? entryId : [])));
    for (const entry of restorable(before)) if (withWal.has(entry.entryId)) assert.ok(left.includes(entry));
  });
  await fc.assert(property, runs);
});

test("the last snapshot before a restore stays as long as its day does", () => {
  const history = (laterHours: number) => [
    ...every(hourMs, 5),
    { afterMs: hourMs, names: ["data"], isNewGeneration: true },
    ...every(hourMs, laterHours),
  ];
  const first = (laterHours: number) => restorable(prune(storageOf(history(laterHours)), 2))[0]?.entryId;
  assert.equal(first(48), "e4");
  assert.equal(first(72), "e46");
});

test("with no limit of days nothing expires", () => {
  const before = storageOf(every(dayMs, 40));
  assert.deepEqual(prune(before, 0), before);
});

test("a snapshot without an entry stays until all that are kept are newer, also if its node's clock is late", () => {
  const before = storageOf(every(hourMs, 2));
  const late = (before.stored.get("data") ?? []).map((one) => ({ ...one, timeMs: one.timeMs - dayMs }));
  const timeMs = late[0]?.timeMs ?? assert.fail();
  const unlisted = [
    { id: "a".repeat(64), timeMs: timeMs - hourMs, tags: [] },
    { id: "b".repeat(64), timeMs: timeMs + 2 * hourMs, tags: [] },
  ];
  const expired = (all: readonly Snapshot[]) =>
    planExpiry(before, { stored: new Map([["data", all]]), keepDays: 7 }).snapshotIds.get("data");
  assert.deepEqual(expired([...late, ...unlisted]), ["a".repeat(64)]);
  assert.deepEqual(expired(unlisted), []);
});

test("records expire for each swarm apart, and the remaining ones keep their images", () => {
  const records = Array.from({ length: 27 }, (_, index): RecordsEntry => {
    const swarm = { swarmId: index === 0 ? "former" : "current", nodeId: "n1", isLocked: false, nodes: [] };
    return { ...swarm, entryId: `r${index}`, timeMs: index * 60_000, images: [{ id: `i${index >> 1}`, names: [] }] };
  });
  const plan = (all: readonly RecordsEntry[]) =>
    planExpiry({ volumes: [], records: all }, { stored: new Map(), keepDays: 1 });
  assert.deepEqual(plan(records).entryIds, ["r1", "r2"]);
  assert.equal(plan(records).keptImageIds.size, 14);
  assert.equal(plan(records.slice(1)).keptImageIds.has("i0"), false);
});

test("ten years of daily snapshots cost about ten times as much as one year", () => {
  const readsFor = (length: number) => {
    const storage = storageOf(every(dayMs, length));
    let reads = 0;
    const counted = (storage.stored.get("data") ?? []).map(({ id, ...rest }) => ({
      ...rest,
      get id() {
        reads++;
        return id;
      },
    }));
    assert.deepEqual(planExpiry(storage, { stored: new Map([["data", counted]]), keepDays: 3650 }).entryIds, []);
    return reads;
  };
  assert.ok(readsFor(3650) < 12 * readsFor(365));
});
