import assert from "node:assert/strict";
import { test } from "node:test";
import dnsPacket, { type Answer, type OptAnswer, type Packet } from "dns-packet";
import * as fc from "fast-check";
import { decodeQuery } from "../../../lib/wire/dns/mod.ts";
import { AnswerCache } from "./cache.ts";

const name = "www.example.test";
const recursive = dnsPacket.RECURSION_DESIRED;
const opt: OptAnswer = {
  type: "OPT",
  name: ".",
  udpPayloadSize: 1232,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
};
const soa: Answer = { type: "SOA", name: "test", ttl: 60, data: { mname: "ns", rname: "ops", minimum: 2 } };
const plain: Packet = { flags: recursive, questions: [{ type: "A", name }] };
const forIpv6: Packet = { ...plain, questions: [{ type: "AAAA", name }] };

function addresses(...hosts: readonly number[]): Packet {
  return { answers: hosts.map((host) => ({ type: "A", name, ttl: 60, data: `192.0.2.${host}` })) };
}

function openCache() {
  const time = { ms: 0 };
  const cache = new AnswerCache({ now: () => time.ms });
  const usualScope = {};
  return {
    time,
    store(query: Packet, response: Packet, scope = usualScope) {
      const bytes = dnsPacket.encode({ ...query, type: "response", ...response });
      cache.store(scope, decodeQuery(dnsPacket.encode(query)), bytes);
    },
    find(query: Packet, scope = usualScope) {
      const found = cache.find(scope, decodeQuery(dnsPacket.encode(query)));
      return found && dnsPacket.decode(Buffer.from(found.bytes));
    },
  };
}

test("the same query in the same scope gets the last answer, counted down, within its TTL and 5 s", async () => {
  const queries: readonly Packet[] = [
    plain,
    { ...plain, flags: recursive | dnsPacket.CHECKING_DISABLED },
    { ...plain, questions: [{ type: "A", name: name.toUpperCase() }] },
    ...[{}, { udpPayloadSize: 512 }, { flags: dnsPacket.DNSSEC_OK }].map((change) => ({
      ...plain,
      additionals: [{ ...opt, ...change }],
    })),
  ];
  const step = fc.record({
    scope: fc.constantFrom({ container: 1 }, { container: 2 }),
    query: fc.constantFrom(...queries),
    id: fc.nat(0xffff),
    waitMs: fc.constantFrom(0, 1, 500, 1000),
    ttls: fc.tuple(fc.nat(9), fc.nat(9), fc.nat(9)),
  });
  const property = fc.property(fc.array(step, { minLength: 40 }), (steps) => {
    const { time, store, find } = openCache();
    const model = new Map<string, { atMs: number; untilMs: number; response: (age: number) => Packet }>();
    for (const { scope, query, id, waitMs, ttls } of steps) {
      time.ms += waitMs;
      const key = JSON.stringify([scope, query]);
      const [known, found] = [model.get(key), find({ ...query, id }, scope)];
      if (known !== undefined && time.ms < known.untilMs) {
        const expected = known.response(Math.ceil((time.ms - known.atMs) / 1000));
        assert.deepEqual(found, dnsPacket.decode(dnsPacket.encode({ ...query, ...expected, id, type: "response" })));
        continue;
      }
      assert.equal(found, undefined);
      const response = (age: number): Packet => ({
        answers: [
          { type: "CNAME", name, ttl: ttls[0] - age, data: "cdn.test" },
          { type: "A", name: "cdn.test", ttl: ttls[1] - age, data: `192.0.2.${id % 256}` },
        ],
        authorities: [{ type: "NS", name: "test", ttl: ttls[2] - age, data: "ns.test" }],
      });
      store({ ...query, id }, response(0), scope);
      model.set(key, { atMs: time.ms, untilMs: time.ms + 1000 * Math.min(5, ...ttls), response });
    }
  });
  await fc.assert(property);
});

test("errors, missing records and answers for one query only are not cached", () => {
  const withOptions = (options: OptAnswer["options"]) => ({ ...plain, additionals: [{ ...opt, options }] });
  const cases: Record<string, readonly [query: Packet, response: Packet]> = {
    "no such name": [plain, { flags: 3, authorities: [soa] }],
    "no address": [plain, { authorities: [soa] }],
    "only an alias": [plain, { answers: [{ type: "CNAME", name, ttl: 60, data: "new.test" }], authorities: [soa] }],
    "another name": [plain, { answers: [{ type: "A", name: "other.test", ttl: 60, data: "192.0.2.1" }] }],
    "negative TTL": [plain, { answers: [{ type: "A", name, ttl: 2 ** 31, data: "192.0.2.1" }] }],
    truncated: [plain, { ...addresses(1), flags: dnsPacket.TRUNCATED_RESPONSE }],
    "extended error": [withOptions([]), { ...addresses(1), additionals: [{ ...opt, extendedRcode: 1 }] }],
    padding: [withOptions([{ code: 12, length: 8 }]), addresses(1)],
    "client subnet": [withOptions([{ code: 8, ip: "192.0.2.0", sourcePrefixLength: 24 }]), addresses(1)],
    "not recursive": [{ ...plain, flags: 0 }, addresses(1)],
    TXT: [{ ...plain, questions: [{ type: "TXT", name }] }, { answers: [{ type: "TXT", name, ttl: 60, data: "a" }] }],
  };
  for (const [title, [query, response]] of Object.entries(cases)) {
    const { store, find } = openCache();
    store(query, addresses(1));
    store(query, response);
    assert.equal(find(query), undefined, title);
  }
});

test("an empty AAAA answer is cached only beside an IPv4 address, and for the time in its SOA record", () => {
  const { time, store, find } = openCache();
  store(forIpv6, { authorities: [soa] });
  assert.equal(find(forIpv6), undefined);
  store(plain, addresses(1));
  store(forIpv6, {});
  assert.equal(find(forIpv6), undefined);
  store(forIpv6, { authorities: [soa] });
  assert.deepEqual(find(forIpv6)?.answers, []);
  time.ms = 2000;
  assert.equal(find(forIpv6), undefined);
});

test("addresses rotate only if the upstream rotates them", () => {
  const ordersAfter = (...responses: readonly Packet[]) => {
    const { store, find } = openCache();
    for (const response of responses) store(plain, response);
    const order = () => find(plain)?.answers?.map((record) => record.type === "A" && record.data.at(-1));
    return [order(), order(), order()].map((hosts) => hosts?.join("") ?? "miss").join(" ");
  };
  assert.equal(ordersAfter(addresses(1, 2, 3)), "miss miss miss");
  assert.equal(ordersAfter(addresses(1, 2), addresses(3, 4)), "miss miss miss");
  assert.equal(ordersAfter(addresses(1, 2, 3), addresses(1, 2, 3)), "123 123 123");
  assert.equal(ordersAfter(addresses(1, 2, 3), addresses(2, 3, 1)), "312 123 231");
  assert.equal(ordersAfter(addresses(1, 2), addresses(2, 1), addresses(2, 1)), "12 21 12");
});

test("the oldest answers go when 2 MiB are full", () => {
  const { store, find } = openCache();
  const scopes = Array.from({ length: 1000 }, () => ({}));
  const large: Packet = { ...addresses(1), additionals: [{ type: "NULL", name, ttl: 60, data: Buffer.alloc(3900) }] };
  for (const scope of scopes) store(plain, large, scope);
  const isCached = scopes.map((scope) => find(plain, scope) !== undefined);
  assert.ok(!isCached.slice(0, 500).includes(true));
  assert.ok(!isCached.slice(-300).includes(false));
});

test("answers that nobody has asked for again hold no buffers", () => {
  const cache = new AnswerCache({ now: () => 0 });
  const query = decodeQuery(dnsPacket.encode(plain));
  const response = dnsPacket.encode({ ...plain, type: "response", ...addresses(1, 2, 3, 4, 5, 6, 7, 8) });
  const scopes = Array.from({ length: 1000 }, () => ({}));
  const before = process.memoryUsage().arrayBuffers;
  for (const scope of scopes) cache.store(scope, query, response);
  const bytesPerEntry = (process.memoryUsage().arrayBuffers - before) / scopes.length;
  assert.ok(bytesPerEntry < response.length / 2, `${bytesPerEntry} bytes for each of ${response.length}`);
});
