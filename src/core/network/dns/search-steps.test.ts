import assert from "node:assert/strict";
import { test } from "node:test";
import packet from "dns-packet";
import { decodeQuery, type Query, rcode } from "../../../lib/wire/dns/mod.ts";
import { SearchSteps } from "./search-steps.ts";

const domains = ["one.test", "Two.Test."];

function queryFor(name: string, type: "A" | "AAAA" = "A", flags = packet.RECURSION_DESIRED): Query {
  return decodeQuery(packet.encode({ flags, questions: [{ name, type }] }));
}

/** The steps after so many empty answers for `db` at the time 0. */
function afterLookups(count: number): SearchSteps {
  const steps = new SearchSteps();
  for (let i = 0; i < count; i++) steps.begin(queryFor("db"), { name: "db", code: rcode.nameError }, 0);
  return steps;
}

/** Asks, and waits for the answer. */
function isDenied(steps: SearchSteps, query: Query, { now = 1, list = domains } = {}): boolean {
  const denial = steps.deny(query, list, now);
  denial?.hold?.[Symbol.dispose]();
  return denial !== undefined;
}

test("each lookup is denied once in each search domain", () => {
  const steps = afterLookups(2);
  for (const name of ["db.one.test", "db.two.test"]) {
    const denied = [1, 2, 3].map(() => isDenied(steps, queryFor(name)));
    assert.deepEqual(denied, [true, true, false], name);
  }
});

test("a domain that is listed twice is denied twice", () => {
  const steps = afterLookups(1);
  const denied = [1, 2, 3].map(() => isDenied(steps, queryFor("db.one.test"), { list: ["one.test", "one.test."] }));
  assert.deepEqual(denied, [true, true, false]);
});

test("other names, other kinds of queries and those after 2 s are no steps", () => {
  const others = [
    ...["api.one.test", "db.three.test", "a.db.one.test"].map((name) => queryFor(name)),
    queryFor("db.one.test", "AAAA"),
    queryFor("db.one.test", "A", packet.RECURSION_DESIRED | packet.AUTHENTIC_DATA),
  ];
  for (const query of others) assert.equal(isDenied(afterLookups(1), query), false, query.name);
  assert.equal(isDenied(afterLookups(1), queryFor("db.one.test"), { now: 2000 }), true);
  assert.equal(isDenied(afterLookups(1), queryFor("db.one.test"), { now: 2001 }), false);
});

test("the real step is denied too if another program's query has come just before it", () => {
  const steps = afterLookups(1);
  const query = queryFor("db.one.test");
  const other = steps.deny(query, domains, 1);
  assert.deepEqual(steps.deny(query, domains, 1), { code: rcode.nameError });
  other?.hold?.[Symbol.dispose]();
  assert.equal(isDenied(steps, query), false);
});

test("a flood of searches pushes out the oldest", () => {
  const steps = afterLookups(1);
  for (let i = 0; i < 1024; i++) steps.begin(queryFor(`n${i}`), { name: `n${i}`, code: rcode.noError }, 0);
  assert.deepEqual([isDenied(steps, queryFor("db.one.test")), isDenied(steps, queryFor("n0.one.test"))], [false, true]);
});

test("a client that keeps asking and never searches costs only the queries of its last 2 s", () => {
  const steps = new SearchSteps();
  for (let now = 0; now <= 60_000; now += 1000) steps.begin(queryFor("db"), { name: "db", code: rcode.nameError }, now);
  const denied = [1, 2, 3].map(() => isDenied(steps, queryFor("db.one.test"), { now: 60_500 }));
  assert.deepEqual(denied, [true, true, false]);
});

test("a client that keeps searching is denied each time, and only once", () => {
  const steps = new SearchSteps();
  for (let now = 0; now <= 10_000; now += 700) {
    steps.begin(queryFor("db"), { name: "db", code: rcode.nameError }, now);
    const denied = [1, 2].map(() => isDenied(steps, queryFor("db.one.test"), { now: now + 1 }));
    assert.deepEqual(denied, [true, false], `at ${now} ms`);
  }
});
