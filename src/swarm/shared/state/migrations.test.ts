import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { aesSeal, type Change, MemoryStore } from "../../../lib/store/mod.ts";
import { type Node, NodeSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { SwarmMigration } from "./migrations.ts";
import { decodeRecord, encodeRecord, indexRecord } from "./object-records.ts";
import { ObjectStore } from "./objects.ts";
import { fullWrite } from "./record-sizes.ts";

const seal = aesSeal(new Uint8Array(32).fill(7));
const open = (store: MemoryStore) => ObjectStore.load({ store, seal, clock: systemClock });
const node = (id: string, name: string) => create(NodeSchema, { id, spec: { annotations: { name } } });
const nameOf = (found: Node | undefined) => found?.spec?.annotations?.name;

const renaming: SwarmMigration = {
  name: "renaming",
  plan: (view) =>
    view
      .list("node")
      .filter((one) => nameOf(one) === "old")
      .map((one) => ({ kind: "node", object: { ...one, spec: node(one.id, "new").spec } })),
};

/** Writes a node as a leader of 0.8.0 does, which notes no migrations. */
async function writeWithoutNote(store: MemoryStore, objects: ObjectStore, object: Node): Promise<void> {
  const key = `swarm/node/${object.id}`;
  const value = encodeRecord("node", key, object, seal);
  await store.commit([{ kind: "put", key, value }, indexRecord(objects.index + 1n)]);
}

test("a migrated object keeps its version and times, and its record is kept as it was", async () => {
  const store = new MemoryStore();
  using objects = await open(store);
  await objects.write((draft) => draft.put("node", node("a", "old")));
  const before = objects.get("node", "a");

  await objects.migrate([renaming]);

  using reopened = await open(store);
  assert.equal(nameOf(reopened.get("node", "a")), "new");
  assert.deepEqual(reopened.get("node", "a")?.meta, before?.meta);
  const copy = await store.get("swarm/migration/renaming/swarm/node/a");
  assert.ok(copy !== undefined);
  assert.deepEqual(decodeRecord("node", "swarm/node/a", copy.value, seal), before);
});

test("what is written after a migration is not migrated, by a follower or after a restart", async () => {
  const store = new MemoryStore();
  using leader = await open(store);
  using follower = await open(store);
  await leader.migrate([renaming]);
  await leader.write((draft) => draft.put("node", node("a", "old")));

  await follower.migrate([renaming]);
  using restarted = await open(store);
  await restarted.write((draft) => draft.put("node", node("b", "old")));
  await restarted.migrate([renaming]);

  assert.deepEqual(restarted.list("node").map(nameOf), ["old", "old"]);
});

test("a migration runs again after a leader that does not know it has written", async () => {
  const store = new MemoryStore();
  using objects = await open(store);
  await objects.migrate([renaming]);
  await objects.write((draft) => draft.put("node", node("a", "other")));

  await writeWithoutNote(store, objects, node("b", "old"));
  await objects.migrate([renaming]);
  assert.equal(nameOf(objects.get("node", "b")), "new");

  await objects.write((draft) => draft.put("node", node("a", "other")));
  using previous = await open(store);
  await previous.migrate([{ name: "earlier", plan: () => [] }]);
  await previous.write((draft) => draft.put("node", node("c", "old")));
  await objects.migrate([renaming]);
  assert.equal(nameOf(objects.get("node", "c")), "new");
});

test("a large migration that ends after any of its commits is finished by the next leader", async (t) => {
  const count = 2.5 * fullWrite.records;
  for (const allowed of [0, 1, 2]) {
    const store = new MemoryStore();
    using first = await open(store);
    await first.write((draft) => {
      for (let id = 0; id < count; id++) draft.put("node", node(String(id), "old"));
    });
    const commit = store.commit.bind(store);
    let commits = 0;
    const dying = t.mock.method(store, "commit", (changes: readonly Change[]) =>
      commits++ < allowed ? commit(changes) : Promise.reject(new Error("killed")),
    );
    await assert.rejects(first.migrate([renaming]), /killed/);
    await first.write(() => {});
    dying.mock.restore();

    using next = await open(store);
    await next.migrate([renaming]);

    assert.deepEqual(new Set(next.list("node").map(nameOf)), new Set(["new"]));
    const copies = await store.list("swarm/migration/renaming/");
    const kept = copies.map(({ key, value }) => decodeRecord("node", key.replace(/^.*renaming\//, ""), value, seal));
    assert.deepEqual(
      kept.map((one) => nameOf(one as Node)),
      Array(count).fill("old"),
    );
  }
});
