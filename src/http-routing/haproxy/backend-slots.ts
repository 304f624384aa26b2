import type { RouteTable } from "../table.ts";
import { ownName } from "./backend-names.ts";
import { type Layout, type SlotKind, slotKindOf, slotKinds, slotNames } from "./layout.ts";

/** Which of HAProxy's backends each of our backends uses. */
export interface BackendSlots extends Pick<Layout, "slots" | "own" | "conditional"> {
  /** The name of HAProxy's backend, by our key. */
  readonly names: ReadonlyMap<string, string>;
}

const fewestSlots: Layout["slots"] = { slot: 64, sticky: 16 };
/** The largest share of slots that is in use right after a start. */
const spare = 0.5;

/**
 * Chooses one of HAProxy's backends for each of ours. A backend keeps the one that it has. `isThere` says whether the
 * running HAProxy has them all. Pure.
 *
 * @param isFree whether a slot has no servers left.
 */
export function assignSlots(
  table: RouteTable,
  before: BackendSlots | undefined,
  isFree: (slot: string) => boolean,
): { readonly slots: BackendSlots; readonly isThere: boolean } {
  const { backends, conditional: routes } = table;
  const byKind = Map.groupBy(backends.values(), slotKindOf);
  const own = new Map(byKind.get(undefined)?.map((backend) => [ownName(backend), backend]));
  const names = new Map([...own].map(([name, { key }]) => [key, name]));
  const conditional = routes.map((route) => ({ ...route, slot: ownName(route.backend) }));
  const neededSlots = (kind: SlotKind) => {
    let count = fewestSlots[kind];
    while ((byKind.get(kind)?.length ?? 0) > count * spare) count *= 2;
    return count;
  };
  const slots = before?.slots ?? { slot: neededSlots("slot"), sticky: neededSlots("sticky") };
  const taken = new Set(backends.keys().map((key) => before?.names.get(key)));
  for (const kind of slotKinds) {
    const free = slotNames(kind, slots)
      .values()
      .filter((name) => before === undefined || (!taken.has(name) && isFree(name)));
    for (const { key } of byKind.get(kind) ?? []) {
      const name = before?.names.get(key) ?? free.next().value;
      if (name === undefined) return assignSlots(table, undefined, isFree);
      names.set(key, name);
    }
  }
  // Backends that are no longer used do no harm until the next start.
  const isThere =
    before !== undefined &&
    [...own.keys()].every((name) => before.own.has(name)) &&
    JSON.stringify(conditional) === JSON.stringify(before.conditional);
  return { slots: { slots, names, own: isThere ? before.own : own, conditional }, isThere };
}
