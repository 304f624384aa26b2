import assert from "node:assert/strict";
import { test } from "node:test";
import { findMissedRules } from "./missed-rules.ts";

function reasonsFor(texts: readonly string[], hidesInterface = true): readonly string[] {
  const rules = texts.map((text) => ({ kind: "foreign", text, handle: undefined }) as const);
  return findMissedRules(rules, { hidesInterface, bridges: ["docker0", "br-0123"] }).map(({ reason }) => reason);
}

test("findMissedRules() finds a rule for an outside interface, if first packets come from another one", () => {
  for (const rule of ["! -s 192.0.2.2/32 -i eth0 -j DROP", "-i eth+ -j FILTERS", 'iifname "eth0" drop']) {
    assert.deepEqual(reasonsFor([rule]), ["interface"], rule);
    assert.deepEqual(reasonsFor([rule], false), [], rule);
  }

  const unaffected = [
    "-i docker0 -j DROP",
    "-i br-+ -j DROP",
    "-i wg0 -j ACCEPT",
    'iifname "wg0" accept',
    "-s 192.0.2.7/32 -j DROP",
  ];
  assert.deepEqual(reasonsFor(unaffected), []);
});

test("findMissedRules() finds a mark without a mask", () => {
  assert.deepEqual(reasonsFor(["-m mark --mark 0x1 -j DROP"], false), ["whole-mark"]);
});
