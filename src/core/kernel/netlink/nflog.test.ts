import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { MessageBuilder } from "./codec.ts";
import { decodeLoggedPackets } from "./nflog.ts";

function logged(packet: Uint8Array): Uint8Array {
  return new MessageBuilder(0x400, 0).raw(new Uint8Array(4)).string(10, "rule").bytes(9, packet).finish(0);
}

const hex = (text: string) => Buffer.from(text.replaceAll(" ", ""), "hex");

test("the ports are found behind IPv4 options and IPv6 extension headers", () => {
  const ipv4 = hex("46000020 00000000 40060000 0a000001 0a000002 01010101 9c401538");
  const address = (last: string) => `fd00${"0".repeat(26)}${last}`;
  const ipv6 = hex(`60000000 00103c40 ${address("01")} ${address("02")} 11000000 00000000 9c400035`);
  assert.deepEqual(decodeLoggedPackets(Buffer.concat([logged(ipv4), logged(ipv6)])), [
    {
      prefix: "rule",
      protocol: 6,
      source: "10.0.0.1",
      destination: "10.0.0.2",
      sourcePort: 40_000,
      destinationPort: 5432,
      hopLimit: 64,
    },
    {
      prefix: "rule",
      protocol: 17,
      source: "fd00::1",
      destination: "fd00::2",
      sourcePort: 40_000,
      destinationPort: 53,
      hopLimit: 64,
    },
  ]);
});

test("a damaged packet is left out, and does not hide the next one", async () => {
  const ping = logged(hex("4500001c 00000000 40010000 0a000001 0a000002 0800"));
  await fc.assert(
    fc.property(fc.constantFrom(0x45, 0x4f, 0x60, 0), fc.uint8Array({ maxLength: 128, size: "max" }), (first, rest) => {
      const packets = decodeLoggedPackets(Buffer.concat([logged(Uint8Array.of(first, ...rest)), ping]));
      assert.equal(packets.at(-1)?.protocol, 1);
    }),
  );
});
