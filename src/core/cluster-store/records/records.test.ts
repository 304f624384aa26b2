import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as fc from "fast-check";
import { parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { decodeBits, encodeBits, firstFree, isSet, noBits, setBits, withBit } from "./bits.ts";
import { decodeEndpoint, encodeEndpoint } from "./endpoint.ts";
import { decodeNetwork, decodeOverlay, encodeNetwork, markRemoval, overlayRecordOf } from "./network.ts";
import { decodePools, usedPools, withoutPool, withPool } from "./pools.ts";

/** The records that dockerd 20.10.5 wrote into Consul, by stage. */
const recorded = JSON.parse(
  readFileSync(new URL("../testdata/dockerd-20.10.5.json", import.meta.url), "utf8"),
) as Readonly<Record<string, Readonly<Record<string, string>>>>;
const valuesOf = (stage: string, part: string) =>
  Object.entries(recorded[stage] ?? {}).flatMap(([key, value]) => (key.includes(part) ? [value] : []));

test("rows of bits are dockerd's, both ways", () => {
  const pool = withBit(withBit(noBits(256), 0, true), 255, true);
  const vectors = [
    [pool, "AAAAAAAAAQAAAAAAAAAA/oAAAAAAAAAAAAAAAQAAAAAAAAAAAAAABgAAAAEAAAAAAAAAAQ=="],
    [withBit(pool, 1, true), "AAAAAAAAAQAAAAAAAAAA/cAAAAAAAAAAAAAAAQAAAAAAAAAAAAAABgAAAAEAAAAAAAAAAQ=="],
    [noBits(16_776_960), "AAAAAAD//wAAAAAAAP//AAAAAAAAAAAAAAf/+A=="],
    [withBit(noBits(16_776_960), 0, true), "AAAAAAD//wAAAAAAAP/+/4AAAAAAAAAAAAAAAQAAAAAAAAAAAAf/9w=="],
  ] as const;
  for (const [bits, text] of vectors) {
    assert.equal(encodeBits(bits), text);
    assert.deepEqual(decodeBits(text), bits);
  }
  for (const stage of Object.keys(recorded)) {
    for (const value of [...valuesOf(stage, "/data/"), ...valuesOf(stage, "/idm/")]) {
      const { sequence } = JSON.parse(value) as { readonly sequence: string };
      // Subnets of IPv6 have more bits than anybody could use, so they are refused.
      if (sequence.startsWith("//////////")) assert.throws(() => decodeBits(sequence), /expected 16777216 at most/);
      else assert.equal(encodeBits(decodeBits(sequence)), sequence);
    }
  }
});

test("a row of bits does what a plain set of numbers does", async () => {
  const length = fc.integer({ min: 1, max: 300 });
  const steps = fc.array(fc.record({ at: fc.nat(299), value: fc.boolean() }), { maxLength: 60 });
  const check = fc.tuple(fc.nat(320), fc.nat(320));
  await fc.assert(
    fc.property(length, steps, check, (size, changes, [first, last]) => {
      let bits = noBits(size);
      const plain = new Set<number>();
      for (const { at, value } of changes.filter((step) => step.at < size)) {
        bits = withBit(bits, at, value);
        if (value) plain.add(at);
        else plain.delete(at);
      }
      assert.deepEqual(
        [...setBits(bits)],
        [...plain].sort((a, b) => a - b),
      );
      assert.deepEqual(decodeBits(encodeBits(bits)), bits);
      const free = Array.from({ length: size }, (_, i) => i).find((i) => i >= first && i <= last && !plain.has(i));
      assert.equal(firstFree(bits, first, last), free);
      for (let at = 0; at < size; at++) assert.equal(isSet(bits, at), plain.has(at));
    }),
  );
});

test("a damaged row of bits is refused", async () => {
  const good = Buffer.from(encodeBits(withBit(noBits(256), 3, true)), "base64");
  for (const bytes of [good.subarray(0, 10), good.subarray(0, 20), good.subarray(0, 28), Buffer.alloc(0)]) {
    assert.throws(() => decodeBits(bytes.toString("base64")), { name: "DecodeError" });
  }
  await fc.assert(
    fc.property(fc.nat(good.length - 1), fc.nat(255), (at, value) => {
      const bytes = Buffer.from(good);
      bytes[at] = value;
      try {
        assert.equal(decodeBits(bytes.toString("base64")).length <= 2 ** 24, true);
      } catch (error) {
        assert.equal((error as Error).name, "DecodeError");
      }
    }),
  );
});

test("networks are read as dockerd wrote them, and written the same", () => {
  const stage = "networks of every kind";
  const values = valuesOf(stage, "v1.0/network/").filter((value) => !value.includes('"enableIPv6":true'));
  assert.equal(values.length, 3);
  for (const value of values) {
    const { network, isBeingRemoved } = decodeNetwork(value);
    assert.equal(isBeingRemoved, false);
    assert.deepEqual(JSON.parse(encodeNetwork(network)), JSON.parse(value));
    const marked = markRemoval(value, true);
    assert.equal(decodeNetwork(marked).isBeingRemoved, true);
    assert.deepEqual(JSON.parse(markRemoval(marked, false)), JSON.parse(value));
  }
  const second = values.map((value) => decodeNetwork(value).network).find(({ spec }) => spec.name === "second");
  assert.equal(second?.spec.internal, true);
  assert.deepEqual(second?.spec.labels, { x: "y" });
  assert.deepEqual(second?.pools, [
    {
      subnet: parseCidr("10.9.0.0/24"),
      ipRange: parseCidr("10.9.0.128/25"),
      gateway: parseIp("10.9.0.1"),
      auxiliary: { a: parseIp("10.9.0.5") },
    },
  ]);
  assert.throws(() => decodeNetwork("{}"));
  assert.throws(() => decodeNetwork("null"));
  const overlay = valuesOf(stage, "overlay/network/")
    .map(decodeOverlay)
    .find(({ mtu }) => mtu === 1400);
  assert.deepEqual(overlayRecordOf(second as NonNullable<typeof second>, [257]), overlay);
});

test("endpoints are read as dockerd wrote them, and what we write has all its members", () => {
  const [value = ""] = valuesOf("a container", "v1.0/endpoint/");
  const endpoint = decodeEndpoint(value);
  const { id, sandboxId, ...rest } = endpoint;
  assert.match(id + sandboxId, /^[0-9a-f]{128}$/);
  assert.deepEqual(rest, {
    name: "web",
    isAnonymous: false,
    aliases: ["www", "a2188f4266cb"],
    address: parseCidr("10.0.0.2/24"),
    mac: "02:42:0a:00:00:02",
    host: parseIp("192.0.2.11"),
    poolId: "GlobalDefault/10.0.0.0/24",
  });
  assert.deepEqual(decodeEndpoint(encodeEndpoint(endpoint)), endpoint);
  const members = (text: string) => Object.keys(JSON.parse(text) as object).toSorted((a, b) => (a < b ? -1 : 1));
  assert.deepEqual(members(encodeEndpoint(endpoint)), members(value));
  assert.throws(() => decodeEndpoint('{"id":"a"}'));
});

test("subnets in use are counted as dockerd counts them", () => {
  const [value = ""] = valuesOf("a second network", "/config/");
  const [first, second] = [
    { subnet: parseCidr("10.0.0.0/24") },
    { subnet: parseCidr("10.9.0.0/24"), ipRange: parseCidr("10.9.0.128/25") },
  ];
  const made = withPool(withPool(decodePools(undefined), first), second);
  assert.deepEqual(made.Subnets, decodePools(value).Subnets);
  assert.deepEqual(usedPools(made), [first, second]);
  const third = { ...second, ipRange: parseCidr("10.9.0.64/26") };
  const shared = withPool(made, third);
  const left = withoutPool(shared, second);
  assert.equal(left.subnet, "shared");
  const none = withoutPool(left.pools, third);
  assert.equal(none.subnet, "unused");
  assert.deepEqual(usedPools(none.pools), [first]);
  assert.deepEqual(withoutPool(none.pools, third), { pools: none.pools, subnet: "unknown" });
});
