import type { Backend, RouteTable } from "../table.ts";
import { ownName } from "./backend-names.ts";
import { isPlain, type Layout, slotName } from "./config.ts";

/** Which of HAProxy's backends each of our backends uses. */
export interface BackendSlots {
  readonly slots: number;
  /** The name of HAProxy's backend, by our key. */
  readonly names: ReadonlyMap<string, string>;
  /** Backends that need lines of their own, by the name of HAProxy's backend. */
  readonly own: ReadonlyMap<string, Backend>;
  readonly conditional: Layout["conditional"];
}

const fewestSlots = 64;
/** The largest share of slots that is in use right after a start. */
const spare = 0.5;

/**
 * Chooses one of HAProxy's backends for each of ours. A backend keeps the one that it has. `isThere` says whether the
 * running HAProxy has them all. Pure.
 *
 * @param isFree whether a slot has no servers left.
 */
export function assignSlots(
  { backends, conditional: routes }: RouteTable,
  before: BackendSlots | undefined,
  isFree: (slot: string) => boolean,
): { readonly slots: BackendSlots; readonly isThere: boolean } {
  const names = new Map<string, string>();
  const own = new Map<string, Backend>();
  const plain = [...backends.values()].filter(isPlain);
  for (const backend of backends.values()) {
    if (isPlain(backend)) continue;
    names.set(backend.key, ownName(backend));
    own.set(ownName(backend), backend);
  }
  const conditional = routes.map((route) => ({ ...route, slot: ownName(route.backend) }));
  const kept = plain.flatMap(({ key }) => before?.names.get(key) ?? []);
  const taken = new Set(kept);
  const free = (function* () {
    for (let index = 0; index < (before?.slots ?? 0); index++) {
      const name = slotName(index);
      if (!taken.has(name) && isFree(name)) yield name;
    }
  })();
  for (const { key } of plain) {
    const name = before?.names.get(key) ?? free.next().value;
    if (name === undefined) return { slots: { ...freshSlots(plain, own), conditional }, isThere: false };
    names.set(key, name);
  }
  // Backends that are no longer used do no harm until the next start.
  const isThere =
    before !== undefined &&
    [...own.keys()].every((name) => before.own.has(name)) &&
    JSON.stringify(conditional) === JSON.stringify(before.conditional);
  return { slots: { slots: before?.slots ?? 0, names, own: isThere ? before.own : own, conditional }, isThere };
}

function freshSlots(plain: readonly Backend[], own: ReadonlyMap<string, Backend>): Omit<BackendSlots, "conditional"> {
  let slots = fewestSlots;
  while (plain.length > slots * spare) slots *= 2;
  const names = new Map([...own].map(([name, { key }]) => [key, name]));
  for (const [index, { key }] of plain.entries()) names.set(key, slotName(index));
  return { slots, names, own };
}
