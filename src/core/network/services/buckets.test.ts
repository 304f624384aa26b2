import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { type IpAddress, parseIp } from "../../../lib/base/ip.ts";
import { affinityBuckets, assignBuckets, assignByHash } from "./buckets.ts";

const address = (n: number): IpAddress => parseIp(`10.${n >> 16}.${(n >> 8) & 255}.${n & 255}`);
const backends = fc.uniqueArray(fc.integer({ min: 1, max: 5000 }), { maxLength: 120 });
const sharesOf = (buckets: readonly IpAddress[]) =>
  [...Map.groupBy(buckets, (one) => one).values()].map((of) => of.length);

test("every backend has one bucket", async () => {
  await fc.assert(
    fc.property(fc.array(backends, { minLength: 1, maxLength: 6 }), (rounds) => {
      let buckets: readonly IpAddress[] = [];
      for (const round of rounds) {
        const wanted = round.map(address);
        buckets = assignBuckets(buckets, wanted);
        assert.equal(buckets.length, wanted.length);
        assert.deepEqual(new Set(buckets), new Set(wanted));
      }
    }),
  );
});

test("a backend that comes or goes touches no more buckets than it needs", async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(fc.integer({ min: 1, max: 5000 }), { minLength: 20, maxLength: 60 }), (numbers) => {
      const all = numbers.map(address);
      const without = all.slice(1);
      const full = assignBuckets([], all);
      const fewer = assignBuckets(full, without);
      assert.equal(fewer.filter((one, bucket) => one !== full[bucket]).length, 1);
      assert.deepEqual(assignBuckets(fewer, all), [...fewer, all[0]]);
    }),
  );
  const three = assignBuckets([], [1, 2, 3].map(address));
  assert.deepEqual(assignBuckets(three, [3, 1].map(address)), [address(1), address(3)]);
  assert.deepEqual(assignBuckets(three, [1, 2, 3, 4].map(address)), [1, 2, 3, 4].map(address));
});

test("the buckets of clients that stay are the same whatever was before, and move only with their backend", () => {
  const all = [1, 2, 3, 4].map(address);
  const full = assignByHash(all);
  assert.equal(full.length, affinityBuckets);
  assert.deepEqual(assignByHash(all.toReversed()), full);
  const fewer = assignByHash(all.slice(1));
  for (const [bucket, one] of full.entries()) if (one !== address(1)) assert.equal(fewer[bucket], one);
  for (const share of sharesOf(full)) assert.ok(share > affinityBuckets / 4 / 2);
  assert.deepEqual(assignByHash([]), []);
});
