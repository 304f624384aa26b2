import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../base/random.ts";
import type { Draft } from "../../swarm/state/objects.ts";
import { volumeRecordOf } from "../../swarm/volumes/locations.ts";
import { bound, copy, describeBindings, putNode, putRecord, withRecords } from "../../swarm/volumes/testing.ts";
import { VolumeClaim_Accepts as Accepts } from "../../wire/gen/volumes_pb.ts";
import { awaitReports, settleIdentities, stopAwaiting } from "./identities.ts";

function settled(draft: Draft, record: Parameters<typeof putRecord>[1]): string {
  putRecord(draft, record);
  settleIdentities(draft, "data", seededRandom(1));
  return describeBindings(draft);
}

test(
  "a volume gets an identity once it is kept and bound, on a node that can store one",
  withRecords((draft) => {
    const bindings = [bound("db", "n1")];
    assert.match(settled(draft, { bindings, copies: [copy("n1")] }), /^db n1 \w{25}:new EXISTING$/);
    assert.equal(settled(draft, { bindings, unreportedNodeIds: ["n2"] }), "db n1");
    assert.equal(settled(draft, { bindings: [bound("web", "n1"), { service: "db" }] }), "web n1, db unbound");
    assert.equal(settled(draft, { bindings: [bound("db", "removed")] }), "db removed");
    putNode(draft, "n1", { lacks: "volume-identity" });
    assert.equal(settled(draft, { bindings }), "db n1");
  }),
);

test(
  "a claim becomes strict when its node reports the identity",
  withRecords((draft) => {
    const bindings = [bound("db", "n1", "a:2", Accepts.EXISTING)];
    for (const data of [undefined, "a:1", "b:3"])
      assert.equal(settled(draft, { bindings, copies: [copy("n1", data)] }), "db n1 a:2 EXISTING");
    const copies = [copy("n1", "a:2")];
    assert.equal(settled(draft, { bindings, copies }), "db n1 a:2 IDENTICAL");
    assert.equal(settled(draft, { bindings: [bound("db", "n1")], copies }), "db n1 a:2 IDENTICAL");
  }),
);

test(
  "a service follows the newest generation of its own data",
  withRecords((draft) => {
    const db = bound("db", "n1", "a:2");
    const copies = [copy("n1", "a:3"), copy("n3", "a:5"), copy("n2", "a:4"), copy("n4", "b:9")];
    assert.equal(settled(draft, { bindings: [db], copies }), "db n3 a:5 IDENTICAL");
    assert.equal(
      settled(draft, { bindings: [db, bound("web", "n3")], copies }),
      "db n3 a:5 IDENTICAL, web n3 a:5 IDENTICAL",
    );
    const resident = bound("web", "n3", "a:6", Accepts.EXISTING);
    assert.equal(settled(draft, { bindings: [db, resident], copies }), "db n3 a:6 EXISTING, web n3 a:6 EXISTING");
  }),
);

test(
  "after a restore, the last report binds services without an identity to the copy that has one",
  withRecords((draft) => {
    putNode(draft, "n3", { lacks: "volume-moves" });
    const bindings = [bound("db", "n1"), { service: "job" }, bound("web", "n3"), bound("other", "n4", "c:1")];
    putRecord(draft, { bindings, copies: [copy("n1"), copy("n2", "a:1"), copy("n3", "b:2")] });
    const before = describeBindings(draft);
    stopAwaiting(draft, "data", "n1");
    awaitReports(draft, "data");
    assert.deepEqual(volumeRecordOf(draft, "data").unreportedNodeIds, ["n1", "n2"]);
    stopAwaiting(draft, "data", "n2");
    assert.equal(describeBindings(draft), before);
    stopAwaiting(draft, "data", "n1");
    assert.equal(describeBindings(draft), "db n2 a:1 IDENTICAL, job n2 a:1 IDENTICAL, web n3, other n4 c:1 IDENTICAL");
  }),
);

test(
  "after a restore, a copy without an identity attracts no service",
  withRecords((draft) => {
    putRecord(draft, { bindings: [bound("db", "n1")], copies: [copy("n2")], unreportedNodeIds: ["n2"] });
    stopAwaiting(draft, "data", "n2");
    assert.equal(describeBindings(draft), "db n1");
  }),
);
