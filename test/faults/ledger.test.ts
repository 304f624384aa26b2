import assert from "node:assert/strict";
import { test } from "node:test";
import { gone, Ledger } from "./ledger.ts";

const found = (...things: readonly [string, string][]) => new Map(things);

test("what was acknowledged must be there, and nothing else", () => {
  const ledger = new Ledger();
  ledger.note("volume/a", "there", { status: 201 });
  assert.deepEqual(ledger.differences(found(["volume/a", "there"])), []);
  assert.deepEqual(ledger.differences(found()), ["volume/a is gone, but clients were told: there"]);
  assert.equal(ledger.differences(found(["volume/a", "there"], ["volume/b", "there"])).length, 1);
  ledger.note("volume/a", gone, { status: 204 });
  assert.deepEqual(ledger.differences(found()), []);
  assert.equal(ledger.differences(found(["volume/a", "there"])).length, 1);
});

test("a request without a response may have done its work or not", () => {
  const ledger = new Ledger();
  ledger.note("container/a", "running", { status: 204 });
  ledger.note("container/a", "exited", { status: 0 });
  assert.equal(ledger.stateOf("container/a"), undefined);
  for (const state of ["running", "exited"]) assert.deepEqual(ledger.differences(found(["container/a", state])), []);
  assert.equal(ledger.differences(found()).length, 1);
  ledger.settle(found(["container/a", "exited"]));
  assert.equal(ledger.stateOf("container/a"), "exited");
});

test("a bad request changes nothing", () => {
  const ledger = new Ledger();
  ledger.note("service/a", "2 replicas", { status: 201 });
  ledger.note("service/a", "3 replicas", { status: 400 });
  assert.equal(ledger.stateOf("service/a"), "2 replicas");
});
