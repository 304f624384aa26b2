import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { type ContentEntry, isAtOrBelow, parentOf } from "../../../lib/base/content-manifest.ts";
import { adoptedAfter, baseForReturn, carryOver, planContent, withKeptEntries } from "./content-plan.ts";

/** Paths with their contents. `/` is a directory, and `>` begins a link. */
type Tree = Readonly<Record<string, string | Partial<ContentEntry>>>;

function entriesOf(tree: Tree): readonly ContentEntry[] {
  return Object.entries({ "": "/", ...tree }).map(([path, given]) => {
    const { value = "", ...rest } = typeof given === "string" ? { value: given } : given;
    const kind = value === "/" ? "directory" : value.startsWith(">") ? "link" : "file";
    return { path, kind, value: kind === "directory" ? "" : value, mode: 0o644, uid: 1000, gid: 1000, ...rest };
  });
}

/** Applies the plan to a model of a disk, which refuses what a real one would. */
function merge(base: Tree, next: Tree, now: Tree, overwrite: readonly string[] = []) {
  return apply({ base: entriesOf(base), next: entriesOf(next), overwrite }, now);
}

function apply(versions: Parameters<typeof planContent>[0], now: Tree) {
  const files = new Map(entriesOf(now).map((entry) => [entry.path, entry]));
  const childrenOf = (path: string) => [...files.keys()].filter((other) => other !== "" && parentOf(other) === path);
  const disk = { entryAt: (path: string) => files.get(path), valueAt: (path: string) => files.get(path)?.value ?? "" };
  const { steps, conflicts, adopted } = planContent(versions, { ...disk, childrenOf });
  for (const step of conflicts.length > 0 ? [] : steps) {
    if ("entry" in step) {
      const { path, kind } = step.entry;
      assert.ok(path === "" || files.get(parentOf(path))?.kind === "directory", path);
      assert.equal((files.get(path)?.kind ?? kind) === "directory", kind === "directory", path);
      files.set(path, step.kind === "put" ? step.entry : { ...step.entry, value: disk.valueAt(path) });
    } else if (step.kind === "remove" || childrenOf(step.path).length === 0) {
      for (const path of [...files.keys()]) if (isAtOrBelow(path, step.path)) files.delete(path);
    }
  }
  return { files, conflicts, steps, adopted };
}

function assertTree(files: ReadonlyMap<string, ContentEntry>, tree: Tree): void {
  assert.deepEqual(files, new Map(entriesOf(tree).map((entry) => [entry.path, entry])));
}

const leaf = fc.constantFrom("one", "two", ">a", undefined);
const tree = fc.tuple(leaf, fc.oneof(leaf, fc.tuple(leaf, leaf))).map(([a, b]): Tree => {
  const all = Array.isArray(b) ? { a, b: "/", "b/x": b[0], "b/y": b[1] } : { a, b };
  return Object.fromEntries(Object.entries(all).flatMap(([path, value]) => (value ? [[path, value]] : [])));
});

test("without a conflict every edit arrives, and all that a container has changed stays", async () => {
  await fc.assert(
    fc.property(tree, tree, tree, (base, next, now) => {
      const { files, conflicts } = merge(base, next, now);
      if (conflicts.length > 0) return;
      const [before, wanted, written] = [base, next, now].map((one) => new Map(Object.entries(one)));
      for (const path of ["a", "b", "b/x", "b/y"]) {
        const found = files.get(path)?.kind === "directory" ? "/" : files.get(path)?.value;
        if (written?.get(path) !== before?.get(path)) assert.equal(found, written?.get(path), path);
        if (wanted?.has(path) && wanted.get(path) !== before?.get(path)) assert.equal(found, wanted.get(path), path);
      }
    }),
    { numRuns: 2000, seed: 1 },
  );
});

test("overwriting the folder gives exactly the client's files", async () => {
  await fc.assert(
    fc.property(tree, tree, tree, (base, next, now) => assertTree(merge(base, next, now, [""]).files, next)),
    { numRuns: 300, seed: 1 },
  );
});

test("only a path that both sides have changed is a conflict", () => {
  const base = { a: "1", b: "1", d: "/" };
  assertTree(merge(base, { ...base, a: "2" }, { a: "1", d: "/", n: "3" }).files, { a: "2", d: "/", n: "3" });
  assert.deepEqual(merge(base, { ...base, a: "2" }, { ...base, a: "2" }).conflicts, []);
  assert.deepEqual(merge(base, { ...base, a: "2", n: "2" }, { ...base, a: "3", n: "3" }).conflicts, ["a", "n"]);
  assert.deepEqual(merge(base, { ...base, "d/n": "2" }, { ...base, d: ">/etc" }).conflicts, ["d"]);
  assert.deepEqual(merge(base, { ...base, d: ">a" }, { ...base, "d/n": "3" }).conflicts, ["d"]);
  assertTree(merge(base, { ...base, a: "2" }, { ...base, a: "3", b: "3" }, ["a"]).files, { ...base, a: "2", b: "3" });
});

test("a rollback removes all files that were added, or none if a container has written among them", () => {
  const added = { db: "/", "db/a": "1", "db/b": "1", "db/log": "/", empty: "/" };
  assertTree(merge(added, {}, { ...added, "empty/c": "1", n: "1" }).files, { empty: "/", "empty/c": "1", n: "1" });
  assert.deepEqual(merge(added, {}, { ...added, "db/b": "2" }).conflicts, ["db/b"]);
  assert.deepEqual(merge(added, {}, { ...added, "db/log/1": "1" }).conflicts, ["db/log"]);
});

test("a rollback leaves what a container wrote, although the client has sent a copy of it", () => {
  const first = { conf: "1", db: "1" };
  const written = { ...first, db: "rows", up: "/", "up/photo": "1" };
  const second = { ...written, conf: "2", "up/logo": "1" };
  const adopted = adoptedAfter([], merge(first, second, written));
  assert.deepEqual(adopted, ["db", "up", "up/photo"]);
  const next = entriesOf(first);
  const base = baseForReturn({ base: entriesOf(second), next }, adopted);
  assertTree(apply({ base, next, overwrite: [] }, second).files, written);
  assert.deepEqual(adoptedAfter(adopted, merge(second, { ...second, db: "edited" }, second)), ["up", "up/photo"]);
  assert.deepEqual(adoptedAfter(adopted, merge(second, second, second, ["up"])), ["db"]);
});

test("an update and its rollback leave each file as it was", async () => {
  await fc.assert(
    fc.property(tree, tree, tree, (first, second, now) => {
      const update = merge(first, second, now);
      if (update.conflicts.length > 0) return;
      const next = entriesOf(first);
      const base = baseForReturn({ base: entriesOf(second), next }, adoptedAfter([], update));
      const updated = [...update.files].map(([path, { kind, value }]) => [path, kind === "directory" ? "/" : value]);
      const { files, conflicts } = apply({ base, next, overwrite: [] }, Object.fromEntries(updated));
      if (conflicts.length > 0) return;
      for (const entry of entriesOf(now)) assert.deepEqual(files.get(entry.path), entry);
    }),
    { numRuns: 2000, seed: 1 },
  );
});

test("a database and its journal are replaced only together", () => {
  const [base, next] = [{ db: "1" }, { db: "2" }];
  const logged = { ...base, "db-wal": "rows" };
  assert.deepEqual(merge(base, next, logged).conflicts, ["db", "db-wal"]);
  assert.deepEqual(merge(base, {}, logged).conflicts, ["db", "db-wal"]);
  assert.deepEqual(merge(base, logged, next).conflicts, ["db-wal", "db"]);
  assert.deepEqual(merge(base, next, logged, ["db"]).conflicts, ["db-wal"]);
  assertTree(merge(base, next, logged, ["db", "db-wal"]).files, next);
});

test("an image deletes only the files that came after it", () => {
  const uploads = { a: "1", up: "/", "up/photo": "1" };
  const versions = { base: entriesOf(uploads), next: entriesOf({ a: "1" }), overwrite: [] };
  const first = withKeptEntries(versions, undefined);
  assert.deepEqual(first, { entries: versions.base, kept: ["up"] });
  assert.deepEqual(withKeptEntries({ ...versions, base: entriesOf({ ...uploads, n: "1" }) }, first.kept), first);
  assert.deepEqual(withKeptEntries({ ...versions, overwrite: ["up"] }, undefined).entries, versions.next);
});

test("a new mode arrives, and an owner that a container has set stays", () => {
  const { files } = merge({ a: "1" }, { a: { value: "2", mode: 0o755, uid: 5 } }, { a: { value: "1", uid: 999 } });
  assertTree(files, { a: { value: "2", mode: 0o755, uid: 999 } });
  assertTree(merge({ a: "1" }, { a: { value: "1", uid: 5 } }, { a: "2" }).files, { a: { value: "2", uid: 5 } });
});

test("files that a checkout lacks stay, and its user changes no owner", () => {
  const base = entriesOf({ a: "1", d: "/", "d/b": "1" });
  const entries = entriesOf({ a: "1", n: "1" }).map((entry) => ({ ...entry, uid: 1001 }));
  const { changed, missing, entries: next } = carryOver(base, { entries, overwrite: [], mounted: [], ownUid: 1001 });
  assert.deepEqual({ changed, missing }, { changed: ["n"], missing: ["d"] });
  assert.deepEqual(next, entriesOf({ a: "1", n: "1", d: "/", "d/b": "1" }));
  assert.equal(carryOver(base, { entries, overwrite: ["d"], mounted: [], ownUid: 1001 }).entries.length, 3);
  assert.deepEqual(carryOver(base, { entries, overwrite: [], mounted: [], ownUid: 0 }).changed, ["", "a", "n"]);
  assert.deepEqual(carryOver(base, { entries: [], overwrite: [], mounted: [], ownUid: 0 }).entries, base);
});
