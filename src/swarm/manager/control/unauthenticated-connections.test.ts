import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTestClock } from "../orchestrator/testing.ts";
import { UnauthenticatedConnections } from "./unauthenticated-connections.ts";

function visits() {
  const clock = new ManualTestClock();
  const unknownClients = new UnauthenticatedConnections(clock);
  const gone: string[] = [];
  const come = (id: string, address: string) => {
    unknownClients.add(id, address, { destroy: () => gone.push(id) as never });
  };
  return { clock, unknownClients, gone, come };
}

test("an unauthenticated client's time is limited, a node's is not", () => {
  const { clock, unknownClients, gone, come } = visits();
  come("a", "10.0.0.1");
  come("b", "10.0.0.1");
  unknownClients.remove("b");
  clock.moveTo(59_000);
  assert.deepEqual(gone, []);
  clock.moveTo(61_000);
  assert.deepEqual(gone, ["a"]);
  assert.equal(unknownClients.size, 0);
});

test("too many from one address: its oldest goes, others stay", () => {
  const { unknownClients, gone, come } = visits();
  come("other", "10.0.0.2");
  for (let i = 0; i < 130; i++) come(`a${i}`, "10.0.0.1");
  assert.deepEqual(gone, ["a0", "a1"]);
  assert.equal(unknownClients.size, 129);
});

test("too many of all: the oldest goes", () => {
  const { unknownClients, gone, come } = visits();
  for (let i = 0; i < 600; i++) come(`s${i}`, `10.0.${i >> 4}.1`);
  assert.equal(unknownClients.size, 512);
  assert.deepEqual(gone.slice(0, 2), ["s0", "s1"]);
  unknownClients[Symbol.dispose]();
  assert.equal(gone.length, 600);
});
