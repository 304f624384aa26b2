import assert from "node:assert/strict";
import { test } from "node:test";
import * as z from "zod";
import type { Operation } from "../../src/lib/api/schema.ts";
import { contract } from "./json-schema.ts";
import { guaranteesOf, readReleased } from "./released.ts";

function lostBy(operations: ReadonlyMap<string, Operation>): readonly string[] {
  return [...new Set(readReleased()).difference(new Set(guaranteesOf(operations)))];
}

test("every released route, field and value is still in the contract", () => {
  assert.deepEqual(lostBy(contract), []);
});

test("changes that break clients are found, and additions pass", () => {
  const name = "POST /weft/registries/remove";
  const server = z.object({ server: z.string() });
  const lostWith = (change: Partial<Operation>) =>
    lostBy(new Map(contract).set(name, { summary: "", body: server, response: server, ...change }));
  for (const shape of [
    {},
    { server: z.number() },
    { server: z.string().optional() },
    { server: z.string().nullable() },
  ]) {
    assert.deepEqual(lostWith({ response: z.object(shape) }), [`${name} response.server: string`]);
  }
  assert.deepEqual(lostWith({ body: server.extend({ user: z.string() }) }), [`${name} body requires server`]);
  assert.deepEqual(lostWith({ query: server }), [`${name} query requires nothing`]);
  assert.ok(lostBy(new Map([...contract].filter(([other]) => other !== name))).includes(`${name} returns json`));
  const wider = server.extend({ user: z.string().optional() });
  assert.deepEqual(lostWith({ body: wider, response: wider }), []);
});
