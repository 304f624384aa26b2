import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { decodeAsked, decodeTold, encodeAsked, encodeTold, isQuestion } from "./leader-questions.ts";
import { decodeValue, encodeValue } from "./value-codec.ts";

const samples = readFileSync(`${import.meta.dirname}/testdata/questions.txt`, "utf8").matchAll(
  /^(\S+\.\S+) (asks|gets) (.*)$/gm,
);

test("managers of different releases understand each other", () => {
  for (const [, name = "", kind, text = ""] of samples) {
    assert.ok(isQuestion(name), name);
    const again =
      kind === "asks" ? encodeAsked(name, decodeAsked(name, text)) : encodeTold(name, decodeTold(name, text));
    assert.deepEqual(decodeValue(again), decodeValue(text), `${name} ${kind}`);
  }
});

test("a question of a later release may have more fields, and one of an earlier release fewer", () => {
  const spec = { name: "cloth", driver: "overlay", colour: "red" };
  const [read] = decodeAsked("networks.create", encodeValue([spec, "and one more"]));
  assert.deepEqual([read.name, read.enableIpv4, read.ipam.pools, read.configFrom], ["cloth", true, [], undefined]);
  assert.ok(!("colour" in read));
});

test("what is out of bounds is refused, and the message names it", () => {
  const pools = [{ subnet: { address: "10.0.0.0", prefix: 300 }, auxiliary: {} }];
  const requested = encodeValue([
    { name: "cloth", driver: "overlay", ipam: { driver: "default", options: {}, pools } },
  ]);
  const refusal = { code: "unsupported", message: /^cannot understand the question networks\.create: .*prefix/s };
  assert.throws(() => decodeAsked("networks.create", requested), refusal);
  assert.throws(() => decodeTold("services.createService", '"no service"'), { code: "unsupported" });
});
