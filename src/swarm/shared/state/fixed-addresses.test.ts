import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { ipFromBigInt, parseIp } from "../../../lib/base/ip.ts";
import { AnnotationsSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import {
  fixedAddressesIndex,
  fixedAddressesOf,
  fixedSlotIp,
  fixedVirtualIp,
  keepsFixedAddresses,
  parseAddressList,
} from "./fixed-addresses.ts";

const annotations = (fixed: Parameters<typeof fixedAddressesIndex>[0]) =>
  create(AnnotationsSchema, { name: "web", indices: fixedAddressesIndex(fixed) });
const list = (text: string) => parseAddressList(text);

describe("fixed addresses", () => {
  it("are listed one by one and by ranges, in the order that is written", () => {
    assert.deepEqual(list("10.0.5.20-10.0.5.22, 10.0.5.9"), ["10.0.5.20", "10.0.5.21", "10.0.5.22", "10.0.5.9"]);
    assert.deepEqual(list("fd00::fffe-fd00::1:0"), ["fd00::fffe", "fd00::ffff", "fd00::1:0"]);
  });

  it("are refused with the part that is wrong", () => {
    const cases: readonly (readonly [string, RegExp])[] = [
      ["", /"" is neither an address/],
      ["10.0.5.20,", /"" is neither an address/],
      ["10.0.5", /"10\.0\.5" is neither an address/],
      ["10.0.5.20/24", /is neither an address/],
      ["10.0.5.2-10.0.5.4-10.0.5.6", /is neither an address nor a range/],
      ["10.0.5.2-fd00::1", /is neither an address nor a range/],
      ["10.0.5.9-10.0.5.2", /ends before it begins/],
      ["10.0.0.0-10.255.255.255", /more than 1000 addresses/],
      ["10.0.5.2-10.0.5.4,10.0.5.3", /10\.0\.5\.3 is given twice/],
    ];
    for (const [text, message] of cases) assert.throws(() => list(text), message);
  });

  it("are kept as they are in what no client sees", async () => {
    const addresses = fc.uniqueArray(
      fc.nat(0xffff_ffff).map((value) => ipFromBigInt(BigInt(value), 4)),
      {
        minLength: 1,
        maxLength: 5,
      },
    );
    const fixed = fc.record(
      {
        kind: fc.constantFrom("ip" as const, "slot-ip" as const),
        networkId: fc.stringMatching(/^[a-z0-9]{25}$/),
        addresses,
      },
      { noNullPrototype: true },
    );
    await fc.assert(
      fc.property(fc.array(fixed), (all) => {
        assert.deepEqual(fixedAddressesOf(annotations(all)), all);
      }),
    );
  });

  it("of a slot is the one in that place; what is wanted no more makes no task outdated", () => {
    const vip = { kind: "ip" as const, networkId: "net", addresses: list("10.0.5.9") };
    const slots = (text: string) => ({ kind: "slot-ip" as const, networkId: "net", addresses: list(text) });
    const both = annotations([vip, slots("10.0.5.20-10.0.5.21")]);
    assert.equal(fixedVirtualIp(both, "net"), parseIp("10.0.5.9"));
    assert.equal(fixedVirtualIp(both, "other"), undefined);
    assert.equal(fixedSlotIp(both, "net", 2n), parseIp("10.0.5.21"));
    assert.equal(fixedSlotIp(both, "net", 3n), "missing");
    assert.equal(fixedSlotIp(both, "other", 1n), undefined);
    const longer = annotations([vip, slots("10.0.5.20-10.0.5.29")]);
    assert.ok(keepsFixedAddresses(longer, both, 2n), "a longer range changes nothing for those there are");
    assert.ok(!keepsFixedAddresses(longer, both, 3n));
    assert.ok(!keepsFixedAddresses(both, annotations([]), 1n));
    assert.ok(keepsFixedAddresses(annotations([]), both, 1n));
  });
});
