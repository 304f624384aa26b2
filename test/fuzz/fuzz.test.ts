import assert from "node:assert/strict";
import { test } from "node:test";
import { fuzz, type Target } from "./fuzz.ts";
import { targets } from "./targets.ts";

for (const target of targets) {
  test(`${target.name}: samples are accepted${target.hasOwnTest ? "" : ", and damaged ones are read or refused"}`, async () => {
    for (const sample of target.samples) target.parse(Buffer.from(sample));
    if (!target.hasOwnTest) assert.equal(await fuzz(target, { seed: 1, runs: 100 }), undefined);
  });
}

test("fuzz() reports an error that is no refusal, with its seed and input", async () => {
  const parse = (input: Buffer) => void input.readUInt32BE();
  const careless: Target = { name: "careless", samples: ["abcd"], parse, refusals: [SyntaxError] };
  const options = { seed: 3, runs: 100 };
  assert.match((await fuzz(careless, options)) ?? "", /--seed 3 careless\ninput: "\w{0,3}"\nRangeError/);
  assert.equal(await fuzz({ ...careless, refusals: [RangeError] }, options), undefined);
});

test("inputs that once broke a parser are read or refused", () => {
  const found: readonly (readonly [target: string, input: string, refusal?: RegExp])[] = [
    ["daemon-json", '{"log-opts":{"a":{"toString":1}}}', /"log-opts" must be an object of strings/],
    ["daemon-json", '{"default-ulimits":{"a":{"Name":{"toString":1},"Soft":1,"Hard":1}}}', /Name is a string/],
    ["daemon-json", `{"debug":${"[".repeat(10_000)}${"]".repeat(10_000)}}`, /exceeded max depth/],
    ["go-template", `{{${"(".repeat(20_000)}}}`, /levels of parentheses/],
    ["log-entry", '{"log":"a","stream":"stdout","attrs":[null],"time":""}'],
    ["store-count", ""],
    ["store-count", '{"Count":1e999}'],
  ];
  for (const [name, input, refusal] of found) {
    const target = targets.find((one) => one.name === name) ?? assert.fail(name);
    const parse = () => target.parse(Buffer.from(input));
    if (refusal === undefined) parse();
    else assert.throws(parse, refusal);
  }
});
