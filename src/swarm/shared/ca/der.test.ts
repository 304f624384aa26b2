import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decodeSequence, encodeElement, tags } from "./der.ts";

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

describe("DER", () => {
  it("writes each length in its shortest form, and reads it back", () => {
    const headers = new Map([
      [0, "0300"],
      [127, "037f"],
      [128, "038180"],
      [255, "0381ff"],
      [256, "03820100"],
    ]);
    const elements = [...headers].map(([length, header]) => {
      const element = encodeElement(tags.bitString, new Uint8Array(length));
      assert.equal(hex(element), header + "00".repeat(length));
      return element;
    });
    assert.deepEqual(decodeSequence(encodeElement(tags.sequence, ...elements)).map(hex), elements.map(hex));
  });

  it("refuses lengths that are missing, indefinite or too large", () => {
    for (const bad of ["", "30", "30800000", "3003020200", "30020284", "300102"]) {
      assert.throws(() => decodeSequence(Buffer.from(bad, "hex")), /expected DER/, bad);
    }
  });
});
