import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { seededRandom } from "../../../lib/base/random.ts";
import { seedsOf } from "../../../lib/base/testing-search.ts";
import { aesSeal, MemoryStore } from "../../../lib/store/mod.ts";
import { type Service, ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { Follower, Following } from "./followers.ts";
import { indexOf, servicesByNetwork } from "./indexes.ts";
import { type Draft, ObjectStore, type View } from "./objects.ts";

const networks = ["a", "b", "c"];

function load(store: MemoryStore): Promise<ObjectStore> {
  return ObjectStore.load({ store, seal: aesSeal(new Uint8Array(32)), clock: systemClock });
}

function serviceOn(id: string, targets: readonly string[]): Service {
  return create(ServiceSchema, { id, spec: { task: { networks: targets.map((target) => ({ target })) } } });
}

class Copy implements Follower<Service> {
  readonly services = new Map<string, Service>();
  sets = 0;

  set(id: string, service: Service | undefined): void {
    this.sets += 1;
    if (service === undefined) this.services.delete(id);
    else this.services.set(id, service);
  }
}

const copying: Following<"service", Copy> = { kind: "service", open: () => new Copy() };

function assertSame(found: Iterable<Service>, expected: readonly Service[]): void {
  const sorted = (all: Iterable<Service>) => [...all].sort((a, b) => a.id.localeCompare(b.id));
  assert.deepEqual(sorted(found), sorted(expected));
}

function compareWithScan(view: View): void {
  const all = view.list("service");
  for (const network of networks) {
    const expected = all.filter(({ spec }) => spec?.task?.networks.some(({ target }) => target === network));
    assertSame(view.find(servicesByNetwork, network), expected);
    assert.equal(view.find(servicesByNetwork, network, 2).length, Math.min(expected.length, 2));
  }
  assertSame(view.follow(copying).services.values(), all);
}

test("indexes and followers agree with a scan, through failed writes, previews, restarts and new leaders", async (t) => {
  const refusal = new Error("refused");
  for (const seed of seedsOf({ sample: 20, round: 500 })) {
    const random = seededRandom(seed);
    const isOneIn = (count: number) => random.below(count) === 0;
    const edit = (draft: Draft) => {
      for (let left = random.below(4); left > 0; left--) {
        const id = `s${random.below(6)}`;
        if (isOneIn(3)) draft.delete("service", id);
        else
          draft.put(
            "service",
            serviceOn(
              id,
              networks.filter(() => isOneIn(2)),
            ),
          );
        if (isOneIn(2)) compareWithScan(draft);
      }
    };
    const write = (draft: Draft) => {
      edit(draft);
      if (isOneIn(4)) throw refusal;
    };

    const store = new MemoryStore();
    let [leader, other] = [await load(store), await load(store)];
    let preview = leader.preview((draft) => draft);
    for (let step = 0; step < 30; step++) {
      const failing = isOneIn(5) ? t.mock.method(store, "commit", () => Promise.reject(refusal)) : undefined;
      const batch = Array.from({ length: 1 + random.below(3) }, () => leader.write(write));
      for (const outcome of await Promise.allSettled(batch)) {
        if (outcome.status === "rejected" && outcome.reason !== refusal) throw outcome.reason;
      }
      failing?.mock.restore();

      // The check of a deployment keeps its draft while others write.
      if (isOneIn(4)) preview = leader.preview((draft) => draft);
      if (isOneIn(2)) edit(preview);
      for (const objects of [leader, other]) if (isOneIn(2)) compareWithScan(objects);

      if (isOneIn(6)) [leader, other] = [other, leader];
      if (isOneIn(10)) {
        other[Symbol.dispose]();
        other = await load(store);
      }
    }
  }
});

test("each edit of a large draft reaches an index and a follower once", async () => {
  let reads = 0;
  const counting = indexOf("service", ({ id }) => {
    reads += 1;
    return [id];
  });
  const objects = await load(new MemoryStore());
  objects.preview((draft) => {
    for (let number = 0; number < 200; number++) {
      draft.put("service", serviceOn(`s${number}`, []));
      assert.equal(draft.find(counting, `s${number}`).length, 1);
      assert.equal(draft.follow(copying).sets, number + 1);
    }
  });
  assert.equal(reads, 200);
});

test("an index that cannot read an object fails its queries, and no write", async () => {
  const objects = await load(new MemoryStore());
  const strict = indexOf("service", ({ id }) => (id === "bad" ? assert.fail("unreadable") : [id]));
  assert.deepEqual(objects.find(strict, "good"), []);

  await objects.write((draft) => {
    for (const id of ["bad", "good"]) draft.put("service", serviceOn(id, []));
  });
  assert.throws(() => objects.find(strict, "good"), /unreadable/);

  await objects.write((draft) => draft.delete("service", "bad"));
  assert.equal(objects.find(strict, "good").length, 1);
});
