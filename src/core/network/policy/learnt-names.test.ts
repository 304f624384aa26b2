import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../lib/base/clock.ts";
import { nthAddress, parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { aesSeal, MemoryStore } from "../../../lib/store/mod.ts";
import { parseRules } from "../labels/policy-rules.ts";
import { freedPairs, LearntNames, maxLearntPairs } from "./learnt-names.ts";

const database = parseIp("192.0.2.1");
const dependencies = () => ({
  store: new MemoryStore(),
  seal: aesSeal(new Uint8Array(32)),
  clock: systemClock,
  log: silentLog,
});

test("a name with ever new addresses pushes out only its own oldest", async () => {
  await using names = new LearntNames(dependencies());
  const storage = Array.from({ length: maxLearntPairs }, (_, index) =>
    nthAddress(parseCidr("198.18.0.0/16"), BigInt(index)),
  );
  names.add("api", "db.example", [database]);
  names.add("api", "storage.example", storage);
  assert.deepEqual([...names.of("api").keys()], [database, ...storage.slice(1 + freedPairs)]);
});

test("a name that is looked up again outlasts those that came after it", async () => {
  await using names = new LearntNames(dependencies());
  const sites = Array.from({ length: maxLearntPairs - 1 }, (_, index) => `site${index}.example`);
  for (const name of ["db.example", ...sites, "db.example", "last.example"]) names.add("api", name, [database]);
  assert.deepEqual(names.lookedUp("api"), [...sites.slice(1 + freedPairs), "db.example", "last.example"]);
});

for (const others of ["internet:443", "*.example:443"]) {
  test(`look-ups that ${others} allows evict no address of a name with its own rule, nor the latest answer`, async () => {
    await using names = new LearntNames(dependencies());
    const lists = [{ owner: "api", stack: undefined, rules: parseRules("to", `${others}, db.example:80`) }];
    const replicas = [database, parseIp("192.0.2.2")];
    names.add("api", "db.example", replicas, lists);
    for (let index = 0; index < 2 * maxLearntPairs; index++) {
      const offsets = index < 5000 ? [0] : [0, 1, 2];
      const answer = offsets.map((offset) => nthAddress(parseCidr("198.18.0.0/16"), BigInt(3 * index + offset)));
      names.add("api", `site${index}.example`, answer, lists);
      const known = names.of("api");
      assert.ok([...replicas, ...answer].every((address) => known.has(address)) && known.size <= maxLearntPairs);
    }
  });
}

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

test("a name without addresses is remembered, unless it is a reverse lookup", async () => {
  await using names = new LearntNames(dependencies());
  for (const name of ["_mongodb._tcp.db.example", "1.2.0.192.in-addr.arpa"]) names.add("api", name, []);
  assert.deepEqual(names.lookedUp("api"), ["_mongodb._tcp.db.example"]);
});

test("a stored name that is forgotten and learnt again before the next write stays stored", async () => {
  const deps = dependencies();
  for (let start = 0; start < 2; start++) {
    await using names = new LearntNames(deps);
    await names.load(() => false);
    names.add("api", "db.example", [database]);
  }
  assert.equal((await deps.store.list("policy-name/")).length, 1);
});
