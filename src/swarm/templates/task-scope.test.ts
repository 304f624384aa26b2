import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { hasCode } from "../../base/errors.ts";
import { expandTemplate, type TemplateScope } from "../../base/go-template.ts";

const scope: TemplateScope = {
  fields: {
    Service: { ID: "s1", Name: "web", Labels: new Map([["com.example/zone", "a"]]) },
    Task: { Slot: "3", Name: "web.3.t1" },
  },
  functions: { secret: ([name = ""]) => `<${name}>` },
};

for (const [text, expected] of [
  ["plain", "plain"],
  ["{{.Task.Slot}}", "3"],
  ["{{ .Service.Name }}-{{ .Task.Slot }}.x", "web-3.x"],
  ['{{index .Service.Labels "com.example/zone"}}', "a"],
  ['{{index .Service.Labels "none"}}', ""],
  ['{{join "-" .Service.Name .Task.Slot}}', "web-3"],
  ['{{join "," (index .Service.Labels "com.example/zone") "b"}}', "a,b"],
  ['{{secret "key"}}', "<key>"],
  ["{{`raw`}}", "raw"],
  ["a {{- .Task.Slot -}} b", "a3b"],
  ["{{/* nothing */}}x", "x"],
] as const) {
  test(`template ${text}`, () => assert.equal(expandTemplate(text, scope), expected));
}

for (const [text, reason] of [
  ["{{.Task.Slot", /unclosed action/],
  ["{{.Task.None}}", /can't evaluate field None/],
  ["{{.Service}}", /not a text/],
  ["{{.Task.constructor}}", /can't evaluate field constructor/],
  ['{{printf "%s" .Task.Slot}}', /function "printf" not defined/],
  ["{{if .Task.Slot}}x{{end}}", /function "if" not defined/],
  ["{{.Task.Slot | printf}}", /unexpected/],
  ["{{}}", /missing value/],
] as const) {
  test(`template ${text} is refused`, () =>
    assert.throws(
      () => expandTemplate(text, scope),
      (error) => hasCode(error, "invalid") && reason.test(error.message),
    ));
}

test("a text without actions stays as it is, and nothing but a refusal comes of the rest", () => {
  fc.assert(
    fc.property(fc.string(), (text) => {
      if (!text.includes("{{")) return expandTemplate(text, scope) === text;
      try {
        expandTemplate(text, scope);
        return true;
      } catch (error) {
        return hasCode(error, "invalid");
      }
    }),
  );
});
