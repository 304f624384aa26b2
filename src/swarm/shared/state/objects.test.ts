import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { aesSeal, MemoryStore } from "../../../lib/store/mod.ts";
import { ClusterSchema, ConfigSchema, type Node, NodeSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { NodeStatusSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { checkVersion, ObjectStore } from "./objects.ts";
import { fullWrite } from "./record-sizes.ts";

const open = (store: MemoryStore) =>
  ObjectStore.load({ store, seal: aesSeal(new Uint8Array(32).fill(7)), clock: systemClock });
const node = (id: string) => create(NodeSchema, { id });

describe("ObjectStore", () => {
  it("shows a write to readers once it is stored, with a growing version and its creation time kept", async () => {
    const objects = await open(new MemoryStore());
    await objects.write((draft) => draft.put("node", node("a")));
    const first = objects.get("node", "a");
    await objects.write((draft) => draft.put("node", node("a")));
    const second = objects.get("node", "a");
    assert.equal(first?.meta?.version?.index, 1n);
    assert.equal(second?.meta?.version?.index, 2n);
    assert.deepEqual(second?.meta?.createdAt, first?.meta?.createdAt);
  });

  it("stores writes of one burst together, and leaves out those that throw", async () => {
    const store = new MemoryStore();
    const objects = await open(store);
    const seen: number[] = [];
    objects.changes.listen((changes) => seen.push(changes.length));
    const results = await Promise.allSettled([
      objects.write((draft) => draft.put("node", node("a"))),
      objects.write((draft) => {
        draft.put("node", node("b"));
        throw new Error("no");
      }),
      objects.write((draft) => {
        assert.equal(draft.list("node").length, 1);
        draft.put("node", node("c"));
        draft.delete("node", "a");
      }),
    ]);
    assert.deepEqual(
      results.map((r) => r.status),
      ["fulfilled", "rejected", "fulfilled"],
    );
    assert.deepEqual(
      objects.list("node").map((n) => n.id),
      ["c"],
    );
    assert.deepEqual(seen, [2]);
  });

  it("does not refuse a write because of an earlier one that is not stored", async (t) => {
    const store = new MemoryStore();
    const objects = await open(store);
    await objects.write((draft) => draft.put("node", node("a")));
    t.mock.method(store, "commit", () => Promise.reject(new Error("the disk is full")));
    const remove = () =>
      objects.write((draft) => {
        if (draft.get("node", "a") === undefined) throw new Error("not found");
        draft.delete("node", "a");
      });
    await Promise.all([remove(), remove()].map((removal) => assert.rejects(removal, /the disk is full/)));
  });

  it("stores much data in several commits, though it came at once", async () => {
    const store = new MemoryStore();
    const objects = await open(store);
    const sizes: number[] = [];
    store.watch("swarm/", (events) => {
      sizes.push(events.reduce((sum, event) => sum + (event.kind === "put" ? event.entry.value.length : 0), 0));
    });
    const data = new Uint8Array(1_000_000);
    const config = (id: string) => create(ConfigSchema, { id, spec: { annotations: { name: id }, data } });
    const ids = Array.from({ length: 10 }, (_, i) => `c${i}`);
    await Promise.all(ids.map((id) => objects.write((draft) => draft.put("config", config(id)))));
    assert.equal(objects.list("config").length, 10);
    assert.equal(objects.index, 10n);
    assert.ok(Math.max(...sizes) < 3_000_000, `commits of ${sizes.join(", ")} bytes`);
  });

  it("notifies a write of many changes when the rest belongs into the next", async () => {
    const objects = await open(new MemoryStore());
    const count = 3.5 * fullWrite.records;
    const ids = Array.from({ length: count }, (_, i) => `n${i}`);
    let writes = 0;
    for (; ids.length > 0; writes++) {
      await objects.write((draft) => {
        while (!draft.isFull && ids.length > 0) draft.put("node", node(ids.pop() as string));
      });
    }
    assert.equal(objects.list("node").length, count);
    assert.equal(writes, 4);
  });

  it("is loaded in several turns, and has the changes that are made meanwhile", async () => {
    const store = new MemoryStore();
    const writer = await open(store);
    await writer.write((draft) => {
      for (let id = 0; id < 4 * fullWrite.records; id++) draft.put("node", node(`n${id}`));
    });

    let isLoaded = false;
    const loading = open(store).finally(() => {
      isLoaded = true;
    });
    await setImmediate();
    assert.equal(isLoaded, false);
    await writer.write((draft) => {
      draft.delete("node", "n0");
      draft.delete("node", "n999");
      draft.put("node", node("later"));
    });

    const loaded = await loading;
    const idsIn = (objects: ObjectStore) => new Set(objects.list("node").map(({ id }) => id));
    assert.deepEqual(idsIn(loaded), idsIn(writer));
    assert.equal(loaded.index, writer.index);
  });

  it("is the same after a restart, also its version; secrets are not readable in the store", async () => {
    const store = new MemoryStore();
    const objects = await open(store);
    await objects.write((draft) => {
      draft.put("node", node("a"));
      draft.put("cluster", create(ClusterSchema, { id: "c", rootCa: { joinTokens: { worker: "SWMTKN-planted" } } }));
    });
    for (const { value } of await store.list("")) assert.ok(!Buffer.from(value).includes("SWMTKN-planted"));
    const again = await open(store);
    assert.equal(again.cluster().rootCa?.joinTokens?.worker, "SWMTKN-planted");
    await again.write((draft) => draft.put("node", node("b")));
    assert.equal(again.get("node", "b")?.meta?.version?.index, 2n);
  });

  it("a version that was read is good until somebody writes the spec, whatever else is noted meanwhile", async () => {
    const store = new MemoryStore();
    let objects = await open(store);
    const read = () => objects.get("node", "a") as Node;
    const note = (addr: string) =>
      objects.write((draft) => draft.put("node", { ...read(), status: create(NodeStatusSchema, { addr }) }));
    const specify = () => objects.write((draft) => draft.put("node", { ...read(), spec: create(NodeSpecSchema) }));
    const late = /update out of sequence/;
    await objects.write((draft) => draft.put("node", create(NodeSchema, { id: "a", spec: {} })));
    await note("10.0.0.1");
    await note("10.0.0.2");
    for (const version of [1n, 2n, 3n]) checkVersion(read(), version);
    assert.throws(() => checkVersion(read(), 4n), late, "one that nobody has read");
    await specify();
    for (const version of [1n, 3n]) assert.throws(() => checkVersion(read(), version), late);
    await note("10.0.0.3");
    objects = await open(store);
    await note("10.0.0.4");
    assert.equal(read().meta?.version?.index, 6n);
    assert.throws(() => checkVersion(read(), 3n), late);
    for (const version of [4n, 5n, 6n]) checkVersion(read(), version);
  });
});
