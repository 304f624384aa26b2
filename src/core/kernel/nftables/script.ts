import { createHash } from "node:crypto";
import type { NftElement, NftTable } from "../model.ts";
import type { NftStep } from "../ops.ts";
import { ownChain, roundRobinRule } from "./round-robin.ts";

/**
 * Table comment that names the owner and the source of the table, so that an unchanged one is recognised after a
 * restart.
 */
export function tableComment(table: NftTable): string {
  return `weft:${createHash("sha256").update(table.body).digest("hex").slice(0, 32)}`;
}

/** The commands that delete a table which may not exist. nft has `destroy` only since 1.0.7. */
function destroyTable({ family, name }: Pick<NftTable, "family" | "name">): string {
  return `add table ${family} ${name}\ndelete table ${family} ${name}`;
}

/**
 * One transaction for a step: removed elements, then tables, then new elements with `carried`, the elements of a
 * replaced table that must be kept. `seed` decides where round-robin counters begin. Pure.
 */
export function transaction(
  step: Pick<NftStep, "removeElements" | "removeTables" | "ensureTables" | "ensureElements">,
  carried: readonly NftElement[],
  isThere: (table: NftTable) => boolean = () => true,
  seed = 0,
): string {
  const anew = new Set(step.ensureTables.map(tableId));
  const leaving = step.removeElements.filter((element) => !anew.has(tableIdOf(element)));
  const coming = withCarried(step.ensureElements, carried);
  const counting = coming.filter(({ roundRobin }) => roundRobin !== undefined);
  const unused = new Set(leaving.flatMap((one) => ownChain(one) ?? [])).difference(new Set(counting.map(ownChain)));
  return [
    ...elementCommands("delete", leaving),
    ...[...unused].map((chain) => `delete chain ${chain}`),
    ...step.removeTables.map(destroyTable),
    ...step.ensureTables.flatMap((table) => [
      // A table that does not exist is not deleted first, because closing the socket takes long after a deletion.
      ...(isThere(table) ? [destroyTable(table)] : []),
      `table ${table.family} ${table.name} {\ncomment "${tableComment(table)}"\n${table.body}\n}`,
    ]),
    ...counting.flatMap((element) => chainCommands(element, { seed, mayExist: !anew.has(tableIdOf(element)) })),
    ...elementCommands("add", coming),
  ].join("\n");
}

/** The step's elements replace those that are carried over. */
function withCarried(ensured: readonly NftElement[], carried: readonly NftElement[]): readonly NftElement[] {
  if (carried.length === 0) return ensured;
  const byId = new Map<string, NftElement>();
  for (const element of [...carried, ...ensured]) byId.set(elementId(element), element);
  return [...byId.values()];
}

function chainCommands(
  element: NftElement,
  { seed, mayExist }: { readonly seed: number; readonly mayExist: boolean },
): readonly string[] {
  const chain = ownChain(element);
  if (chain === undefined || element.roundRobin === undefined) return [];
  const flush = mayExist ? [`flush chain ${chain}`] : [];
  return [`add chain ${chain}`, ...flush, `add rule ${chain} ${roundRobinRule(element.roundRobin, seed)}`];
}

/** The commands that add or delete elements, one for each set. */
function elementCommands(verb: "add" | "delete", elements: readonly NftElement[]): readonly string[] {
  const sets = Map.groupBy(elements, setIdOf);
  return [...sets].map(([set, members]) => {
    const list = members.map(({ key, value }) =>
      value === undefined || verb === "delete" ? key : `${key} : ${value}`,
    );
    return `${verb} element ${set} { ${list.join(", ")} }`;
  });
}

export function tableId(table: Pick<NftTable, "family" | "name">): string {
  return `${table.family} ${table.name}`;
}

export function tableIdOf(element: NftElement): string {
  return `${element.family} ${element.table}`;
}

export function setIdOf(element: NftElement): string {
  return `${tableIdOf(element)} ${element.set}`;
}

/** Caches ids. Elements live long and are shared: a service's elements are the same in each container's table. */
const ids = new WeakMap<NftElement, string>();

/** An id that is equal for two spellings of an element's key, as far as nft's output differs from its input. */
export function elementId(element: NftElement): string {
  const known = ids.get(element);
  if (known !== undefined) return known;
  const id = `${tableIdOf(element)} ${element.set} ${canonicalKey(element.key)}`;
  ids.set(element, id);
  return id;
}

/** Most keys have this form. */
const plainKey = /^[\da-z.:/-]+(?: \. [\da-z.:/-]+)*$/;

/**
 * The key in one spelling: nft prints marks and the like in hex with leading zeros, and accepts names with and without
 * quotes.
 */
export function canonicalKey(key: string): string {
  if (plainKey.test(key) && !key.includes("0x")) return key;
  return key
    .trim()
    .split(/\s+\.\s+/)
    .map((part) => {
      const bare = part.replace(/^"(.*)"$/, "$1");
      return /^0x[0-9a-f]+$/i.test(bare) ? String(BigInt(bare)) : bare.toLowerCase();
    })
    .join(" . ");
}
