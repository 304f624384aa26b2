import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { findJsonSyntaxError } from "./json-syntax.ts";

// The texts and positions were recorded from Go's encoding/json.
for (const [text, reason, at] of [
  ["{bad", "invalid character 'b' looking for beginning of object key string", 1],
  ['{"a" 1}', "invalid character '1' after object key", 5],
  ['{"a":1 "b":2}', "invalid character '\"' after object key:value pair", 7],
  ["[1 2]", "invalid character '2' after array element", 3],
  ['{"a":1,}', "invalid character '}' looking for beginning of object key string", 7],
  ["[1,]", "invalid character ']' looking for beginning of value", 3],
  ["// x", "invalid character '/' looking for beginning of value", 0],
  ["[trux]", "invalid character 'x' in literal true (expecting 'e')", 4],
  ["[-x]", "invalid character 'x' in numeric literal", 2],
  ['["a\nb"]', "invalid character '\\n' in string literal", 3],
  ['["\\x"]', "invalid character 'x' in string escape code", 3],
  ['["\\u00g0"]', "invalid character 'g' in \\u hexadecimal character escape", 6],
  ["{'a':1}", "invalid character '\\'' looking for beginning of object key string", 1],
  ['{"a":', undefined, 5],
  ['["a', undefined, 3],
  ["", undefined, 0],
] as const) {
  test(`the fault in ${JSON.stringify(text)}`, () => assert.deepEqual(findJsonSyntaxError(text), { why: reason, at }));
}

test("a problem is found where JSON.parse() finds one, and nowhere else", async () => {
  const isJson = (text: string) => {
    try {
      JSON.parse(text);
      return true;
    } catch {
      return false;
    }
  };
  const character = fc.constantFrom(..."{}[]:,\"\\ \n-+.eE0123tfrualsn/x'".split(""));
  const changed = fc
    .tuple(fc.json({ maxDepth: 3 }), fc.nat(), character, fc.boolean())
    .map(([json, place, one, isCut]) => {
      const at = place % (json.length + 1);
      return json.slice(0, at) + one + json.slice(isCut ? at + 1 : at);
    });
  await fc.assert(
    fc.property(
      fc.oneof(
        fc.json(),
        changed,
        fc.array(character).map((all) => all.join("")),
      ),
      (text) => {
        assert.equal(findJsonSyntaxError(text) === undefined, isJson(text), text);
      },
    ),
    { numRuns: 2000 },
  );
});

test("text after a whole value is told from other faults", () => {
  const why = "invalid character 'x' after top-level value";
  assert.deepEqual(findJsonSyntaxError("{} x"), { why, at: 3, isAfterValue: true });
});
