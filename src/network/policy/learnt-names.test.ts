import assert from "node:assert/strict";
import { test } from "node:test";
import { nthAddress, parseCidr, parseIp } from "../../base/ip.ts";
import { silentLog } from "../../base/log.ts";
import { aesSeal, MemoryStore } from "../../store/mod.ts";
import { LearntNames, maxLearntPairs } from "./learnt-names.ts";

const database = parseIp("192.0.2.1");
const dependencies = () => ({ store: new MemoryStore(), seal: aesSeal(new Uint8Array(32)), log: silentLog });

test("a name with ever new addresses pushes out only its own oldest", async () => {
  await using names = new LearntNames(dependencies());
  const storage = Array.from({ length: maxLearntPairs }, (_, index) =>
    nthAddress(parseCidr("198.18.0.0/16"), BigInt(index)),
  );
  names.add("api", "db.example", [database]);
  names.add("api", "storage.example", storage);
  assert.deepEqual([...names.of("api").keys()], [database, ...storage.slice(1)]);
});

test("names outlast a restart only for workloads that are still there", async () => {
  const deps = dependencies();
  {
    await using names = new LearntNames(deps);
    for (const workload of ["api", "gone"]) assert.equal(names.add(workload, "db.example", [database]), true);
    assert.equal(names.add("api", "db.example", [database]), false);
  }
  {
    await using names = new LearntNames(deps);
    await names.load((id) => id === "api");
    assert.deepEqual([...names.of("api"), ...names.of("gone")], [[database, ["db.example"]]]);
  }
  assert.equal((await deps.store.list("policy-name/")).length, 1);
});
