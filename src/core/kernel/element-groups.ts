// Puts the nftables elements among some objects into groups, which cost much less than an object for each. Pure.
import { type KernelObject, type Netns, type NftElement, nsKey } from "./model.ts";

export type Group = Extract<KernelObject, { readonly kind: "nft-elements" }>;

interface TableElements extends Pick<NftElement, "family" | "table"> {
  readonly ns: Netns;
  readonly elements: NftElement[];
}

/** Objects that change together. A plan skips the elements of a part that it has seen before. */
export interface Part {
  readonly tables: readonly TableElements[];
  readonly others: readonly KernelObject[];
}

export function partOf(objects: readonly KernelObject[]): Part {
  const tables: TableElements[] = [];
  const others: KernelObject[] = [];
  for (const object of objects) {
    if (object.kind !== "nft-element") {
      others.push(object);
      continue;
    }
    const { ns, element } = object;
    const { family, table } = element;
    const known = tables.find((one) => one.table === table && one.family === family && nsKey(one.ns) === nsKey(ns));
    if (known === undefined) tables.push({ ns, family, table, elements: [element] });
    else known.elements.push(element);
  }
  return { tables, others };
}

/** The objects of the parts, with a group of this name in each table. No element may be in two parts, or in another unit. */
export function inGroups(name: string, parts: ReadonlyMap<string, Part>): readonly KernelObject[] {
  const objects = [...parts.values()].flatMap(({ others }) => others);
  const groups = new Map<string, Map<string, readonly NftElement[]>>();
  for (const [partName, { tables }] of parts) {
    for (const { ns, family, table, elements } of tables) {
      const inTable = groups.getOrInsertComputed(`${nsKey(ns)} ${family} ${table}`, () => {
        const group = { family, table, name, parts: new Map<string, readonly NftElement[]>() };
        objects.push({ kind: "nft-elements", ns, group });
        return group.parts;
      });
      inTable.set(partName, elements);
    }
  }
  return objects;
}

/** All that the kernel may have after a failed change from `former` to `next`. Of two values, the former one is kept. */
export function withFormerElements(next: Group, former: Group): Group {
  const all = [next, former].flatMap(({ group }) => [...group.parts.values()].flat());
  const byKey = new Map(all.map((element) => [`${element.set} ${element.key}`, element]));
  return { ...next, group: { ...next.group, parts: new Map([["uncertain", [...byKey.values()]]]) } };
}
