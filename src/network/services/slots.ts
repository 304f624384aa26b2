import { createHash } from "node:crypto";
import type { IpAddress } from "../../base/ip.ts";

/** Up to this number every backend has one slot, so all get the same share. */
const maxExact = 16;
/** With more backends each has several slots; shares differ by one slot. */
const sizes = [maxExact * 32, maxExact * 256] as const;
/** Slots of a service with client affinity. */
export const affinitySlots = 256;

/** All possible results of `slotCount`. */
export const slotCounts: readonly number[] = [...Array.from({ length: maxExact }, (_, index) => index + 1), ...sizes];

/** The number of slots for a service with this many backends. */
export function slotCount(backends: number): number {
  return slotCounts.find((count) => count === backends || (count > maxExact && count >= backends)) ?? sizes[1];
}

/**
 * The slots in an order that spreads every section of it over all of them, so that a client that takes turns always
 * meets another backend.
 */
const orders = new Map(
  slotCounts.map((count) => {
    const bits = Math.log2(count);
    const reversed = (slot: number) => Number.parseInt([...slot.toString(2).padStart(bits, "0")].reverse().join(""), 2);
    return [count, Array.from({ length: count }, (_, slot) => (count > maxExact ? reversed(slot) : slot))];
  }),
);

/**
 * The backend of every slot. Slots keep their backend if the distribution stays fair, so a change affects only the
 * backends that come or go. Pure.
 */
export function assignSlots(before: readonly IpAddress[], backends: readonly IpAddress[]): readonly IpAddress[] {
  if (backends.length === 0) return [];
  const count = slotCount(backends.length);
  const usable = backends.slice(0, count);
  const floor = Math.floor(count / usable.length);
  let withOneMore = count % usable.length;
  const shares = new Map(usable.map((address) => [address, 0]));
  const slots: (IpAddress | undefined)[] = Array.from({ length: count }, () => undefined);
  const order = orders.get(count) ?? [];
  for (const slot of shuffledBy(usable.at(-1) as IpAddress, count)) {
    const address = before[slot];
    const share = address === undefined ? undefined : shares.get(address);
    if (address === undefined || share === undefined || share > floor) continue;
    if (share === floor) {
      if (withOneMore === 0) continue;
      withOneMore -= 1;
    }
    shares.set(address, share + 1);
    slots[slot] = address;
  }
  const missing = usable.flatMap((address) => {
    const wanted = floor - (shares.get(address) ?? 0);
    return wanted > 0 ? Array.from({ length: wanted }, () => address) : [];
  });
  const coming = [...missing, ...usable.filter((address) => (shares.get(address) ?? 0) <= floor)].values();
  for (const slot of order) slots[slot] ??= coming.next().value;
  return slots.map((address) => address ?? (usable[0] as IpAddress));
}

/**
 * All slots, in an order that depends on the latest backend. New tasks get the slots that are checked last. With the
 * same order each time, they would take slots from each other and end up as neighbours.
 */
function* shuffledBy(latest: IpAddress, count: number): Generator<number> {
  let hash = 0;
  for (const letter of latest) hash = (Math.imul(hash ^ letter.charCodeAt(0), 0x9e3779b1) ^ (hash >>> 15)) >>> 0;
  // The larger counts are powers of two, so that an odd step reaches every slot.
  const [start, step] = count > maxExact ? [hash >>> 16, hash | 1] : [0, 1];
  for (let turn = 0; turn < count; turn++) yield (start + Math.imul(turn, step & 0xffff)) % count;
}

/**
 * Assigns slots with the same result on every host: each slot goes to the backend with the highest hash for it. If a
 * backend goes, only its own clients move. Pure.
 */
export function assignByHash(backends: readonly IpAddress[]): readonly IpAddress[] {
  if (backends.length === 0) return [];
  return Array.from({ length: affinitySlots }, (_, slot) => {
    let best = backends[0] as IpAddress;
    let highest = -1;
    for (const address of backends) {
      const drawn = createHash("md5").update(`${slot} ${address}`).digest().readUInt32BE(0);
      if (drawn > highest) [best, highest] = [address, drawn];
    }
    return best;
  });
}
