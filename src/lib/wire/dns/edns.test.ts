import assert from "node:assert/strict";
import { test } from "node:test";
import packet from "dns-packet";
import { seededRandom } from "../../base/random.ts";
import { decodeQuery, isPlainAddressQuery, relayedQuery, withRelayedOptions } from "./mod.ts";

const hex = (text: string) => Buffer.from(text.replaceAll(" ", ""), "hex");
const be16 = (value: number) => value.toString(16).padStart(4, "0");
const question = "02 6462 00 0001 0001";
const option = (code: number) => `${be16(code)} 0008 0102030405060708`;
const cookie = option(10);

/** It offers 1232 bytes, and has the DO bit. */
function opt(...options: readonly string[]): string {
  return `00 0029 04d0 00008000 ${be16(hex(options.join("")).length)} ${options.join("")}`;
}

function queryWith(...additional: readonly string[]): Buffer {
  return hex(`1234 0100 0001 0000 0000 ${be16(additional.length)} ${question} ${additional.join("")}`);
}

function answerWith(...additional: readonly string[]): Buffer {
  const address = "c00c 0001 0001 00000258 0004 0a000105";
  return hex(`1234 8180 0001 0001 0000 ${be16(additional.length)} ${question} ${address} ${additional.join("")}`);
}

const query = decodeQuery(queryWith(opt()));

test("of all options, only DNSSEC algorithms, the client's subnet and extended errors pass, in both directions", () => {
  for (const code of [...Array(30).keys(), 20292, 65001, 65535]) {
    const kept = [5, 6, 7, 8, 15].includes(code) ? [option(code)] : [];
    const [sent, expected] = [opt(cookie, option(code), option(3), option(15)), opt(...kept, option(15))];
    assert.deepEqual(relayedQuery(decodeQuery(queryWith(sent))).bytes, queryWith(expected), `query with ${code}`);
    assert.deepEqual(withRelayedOptions(query, answerWith(sent)), answerWith(expected), `answer with ${code}`);
  }
});

test("a query with a cookie can be cached, and one with a subnet cannot", () => {
  const isCached = (sent: string) => isPlainAddressQuery(relayedQuery(decodeQuery(queryWith(opt(sent)))));
  assert.deepEqual([isCached(cookie), isCached(option(8))], [true, false]);
});

test("addresses after OPT keep their names", () => {
  const address = "0001 0001 00000258 0004 0a000106";
  const afterOpt = answerWith(opt(cookie)).length;
  const later = [`026e73 c00c ${address}`, `0161 ${be16(0xc000 + afterOpt)} ${address}`, `016200 ${address}`];
  const relayed = withRelayedOptions(query, answerWith(opt(cookie), ...later));
  const { additionals = [] } = packet.decode(Buffer.from(relayed));
  assert.deepEqual(
    additionals.map(({ name }) => name),
    [".", "ns.db", "a.ns.db", "b"],
  );
});

test("no cookie passes in a second OPT, or in an option that is longer than its record", () => {
  for (const additional of [[opt(), opt(cookie)], [opt("000f 00ff", cookie)]]) {
    assert.deepEqual(withRelayedOptions(query, answerWith(...additional)), answerWith(opt()));
  }
});

test("a signed message stays whole", () => {
  const signed = queryWith(opt(cookie), "016b00 00fa 00ff 00000000 0002 abcd");
  assert.deepEqual(relayedQuery(decodeQuery(signed)).bytes, signed);
});

test("a damaged answer neither throws nor grows", () => {
  const random = seededRandom(7);
  for (let round = 0; round < 5000; round++) {
    const whole = answerWith(opt(cookie, option(15)), "026e73 c00c 0001 0001 00000258 0004 0a000106");
    for (let left = 3; left > 0; left--) whole[random.below(whole.length)] = random.below(256);
    const damaged = whole.subarray(0, whole.length - random.below(2) * random.below(40));
    assert.ok(withRelayedOptions(query, damaged).length <= damaged.length);
  }
});
