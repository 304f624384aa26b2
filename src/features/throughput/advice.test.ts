import assert from "node:assert/strict";
import { test } from "node:test";
import { adviceFor, type ThroughputFacts } from "./advice.ts";

const card = { name: "eth0", segmentsTcp: true, segmentsTunnels: false };
const slow: ThroughputFacts = {
  sender: "host1",
  card,
  plainBitsPerSecond: 10e9,
  overlayBitsPerSecond: 2e9,
  direct: { state: "possible", reason: "the network lacks the option weft.direct" },
  encryption: undefined,
};

const cases: readonly (readonly [string, Partial<ThroughputFacts>, RegExp | undefined])[] = [
  ["a card that segments no tunnels", {}, /card eth0 of host1 segments TCP, but not.*-o weft\.direct=true/],
  ["such a card on a link that is the limit", { overlayBitsPerSecond: 5e9 }, undefined],
  ["such a card without a plain rate", { plainBitsPerSecond: undefined }, /VXLAN\. Only the plain [^.]*\.$/],
  ["such a card without an overlay's rate", { overlayBitsPerSecond: undefined }, undefined],
  ["hosts on two links", { direct: { state: "unused", reason: "not on the link" } }, /cannot help: not on the link/],
  ["a rate that no processor explains", { overlayBitsPerSecond: 20e6 }, /^[^.]*\. The cause is not known/],
  ["such a rate with encryption", { overlayBitsPerSecond: 20e6, encryption: "IPsec" }, /cause is not known/],
  ["the direct path", { direct: { state: "used", reason: "" } }, /cause is not known/],
  ["a card that segments tunnels", { card: { ...card, segmentsTunnels: true } }, /cause is not known/],
  ["a card that segments nothing", { card: { ...card, segmentsTcp: false } }, /cause is not known/],
  ["an unknown card without a plain rate", { card: undefined, plainBitsPerSecond: undefined }, undefined],
  ["encryption", { encryption: "WireGuard" }, /^The overlay has less .* encrypted with WireGuard/],
];

for (const [name, facts, expected] of cases) {
  test(`the advice for ${name}`, () => {
    const advice = adviceFor({ ...slow, ...facts });
    if (expected === undefined) assert.equal(advice, undefined);
    else assert.match(advice ?? "", expected);
  });
}
