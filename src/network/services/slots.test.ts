import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { type IpAddress, parseIp } from "../../base/ip.ts";
import { affinitySlots, assignByHash, assignSlots } from "./slots.ts";

const address = (n: number): IpAddress => parseIp(`10.${n >> 16}.${(n >> 8) & 255}.${n & 255}`);
const backends = fc.uniqueArray(fc.integer({ min: 1, max: 5000 }), { maxLength: 120 });
const sharesOf = (slots: readonly IpAddress[]) => [...Map.groupBy(slots, (one) => one).values()].map((of) => of.length);

test("every backend has one slot", () => {
  fc.assert(
    fc.property(fc.array(backends, { minLength: 1, maxLength: 6 }), (rounds) => {
      let slots: readonly IpAddress[] = [];
      for (const round of rounds) {
        const wanted = round.map(address);
        slots = assignSlots(slots, wanted);
        assert.equal(slots.length, wanted.length);
        assert.deepEqual(new Set(slots), new Set(wanted));
      }
    }),
  );
});

test("a backend that comes or goes touches no more slots than it needs", () => {
  fc.assert(
    fc.property(fc.uniqueArray(fc.integer({ min: 1, max: 5000 }), { minLength: 20, maxLength: 60 }), (numbers) => {
      const all = numbers.map(address);
      const without = all.slice(1);
      const full = assignSlots([], all);
      const fewer = assignSlots(full, without);
      assert.equal(fewer.filter((one, slot) => one !== full[slot]).length, 1);
      assert.deepEqual(assignSlots(fewer, all), [...fewer, all[0]]);
    }),
  );
  const three = assignSlots([], [1, 2, 3].map(address));
  assert.deepEqual(assignSlots(three, [3, 1].map(address)), [address(1), address(3)]);
  assert.deepEqual(assignSlots(three, [1, 2, 3, 4].map(address)), [1, 2, 3, 4].map(address));
});

test("the slots of clients that stay are the same whatever was before, and move only with their backend", () => {
  const all = [1, 2, 3, 4].map(address);
  const full = assignByHash(all);
  assert.equal(full.length, affinitySlots);
  assert.deepEqual(assignByHash(all.toReversed()), full);
  const fewer = assignByHash(all.slice(1));
  for (const [slot, one] of full.entries()) if (one !== address(1)) assert.equal(fewer[slot], one);
  for (const share of sharesOf(full)) assert.ok(share > affinitySlots / 4 / 2);
  assert.deepEqual(assignByHash([]), []);
});
