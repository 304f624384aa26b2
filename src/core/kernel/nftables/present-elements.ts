// Finds out which elements of a refused change the kernel has. Each set is listed once, because `get element` makes the
// library read the elements of all sets.
import { errno } from "../ffi/errno.ts";
import { KernelError } from "../kernel.ts";
import type { NftElement, NftTable } from "../model.ts";
import type { NftStep } from "../ops.ts";
import type { NftContext } from "./context.ts";
import { elementsInListing } from "./listing.ts";
import { elementId, setIdOf, tableId, tableIdOf } from "./script.ts";

type ClaimedIn = (table: Pick<NftTable, "family" | "name">) => readonly NftElement[];

/** The elements to delete for a step: those that it removes or gives a value, as far as they exist. */
export async function presentElements(
  nft: NftContext,
  step: NftStep,
  claimedIn: ClaimedIn,
): Promise<readonly NftElement[]> {
  const anew = new Set(step.ensureTables.map(tableId));
  const leaving = new Set(step.removeElements.map(elementId));
  const candidates = [...step.removeElements, ...step.ensureElements.filter(({ value }) => value !== undefined)];
  const unique = new Map(candidates.map((element) => [elementId(element), element]));
  const inOldTables = unique.values().filter((element) => !anew.has(tableIdOf(element)));

  const present: NftElement[] = [];
  for (const [setId, elements] of Map.groupBy(inOldTables, setIdOf)) {
    const [first] = elements;
    if (first === undefined) continue;
    const table = { family: first.family, name: first.table };
    const listing = await query(nft, `list ${first.value === undefined ? "set" : "map"} ${setId}`);
    const listed = new Map(elementsInListing(table, listing ?? "").map((element) => [elementId(element), element]));

    // nft may print a key differently from how we wrote it. An element that no unit claims may be such a one.
    const claimed = new Set(claimedIn(table).map(elementId));
    const hasUnclaimed = listed.keys().some((id) => !claimed.has(id));

    for (const element of elements) {
      const found = listed.get(elementId(element));
      if (found !== undefined) {
        present.push(found);
      } else if (hasUnclaimed && leaving.has(elementId(element))) {
        const isThere = (await query(nft, `get element ${setId} { ${element.key} }`)) !== undefined;
        if (isThere) present.push(element);
      }
    }
  }
  return present;
}

async function query(nft: NftContext, command: string): Promise<string | undefined> {
  try {
    return await nft.queryAside(command, command);
  } catch (error) {
    // The set or its table may be missing, or now have another type.
    if (error instanceof KernelError && error.errno === errno.EINVAL) return undefined;
    throw error;
  }
}
