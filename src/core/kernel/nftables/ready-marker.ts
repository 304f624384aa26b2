/*
 * A transaction is not atomic for packets. Sets with intervals and several parts change at another moment of the commit
 * than rules and plain sets (nft_set_commit_update). And a packet that is being evaluated can see old elements in one
 * lookup and new ones in the next. So a rule that does lasting harm after a failed lookup checks a marker, which is
 * absent while its table changes.
 */
import { chain, nftLines } from "../data-plane/rules.ts";
import { errno } from "../ffi/errno.ts";
import { KernelError } from "../kernel.ts";
import type { NftElement, NftTable } from "../model.ts";
import type { NftStep } from "../ops.ts";
import type { NftContext } from "./context.ts";
import { nextRevision } from "./revision.ts";
import { tableId, tableIdOf } from "./script.ts";

/** It is a map, because the elements of maps also vanish for a packet that is inside a table when it is deleted. */
export const readyMap = "ready";

/** The statement that leaves a chain unless its table is changing. */
export const returnIfReady = `meta protocol vmap @${readyMap}`;

/** The declarations for the body of a table with `readyAfter`. */
export const readyMarker = nftLines([
  `map ${readyMap} { type ether_type : verdict; }`,
  chain("dropUnlessReady", [returnIfReady, "drop"]),
]);

/** The statement that drops a packet while its table changes. The sender's next attempt sees the whole change. */
export const dropUnlessReady = "jump dropUnlessReady";

export type Changes = Pick<NftStep, "removeElements" | "ensureTables" | "ensureElements">;

/** Runs `apply`, which makes the changes, while the tables that they concern have no marker. Then revises them. */
export async function whileUnready(
  nft: NftContext,
  { changes, tables }: { readonly changes: Changes; readonly tables: readonly NftTable[] },
  apply: () => Promise<void>,
): Promise<void> {
  const created = changes.ensureTables.filter(({ readyAfter }) => readyAfter !== undefined);
  const isCreated = (table: NftTable) => created.some((one) => tableId(one) === tableId(table));
  const changed = tables.filter((one) => one.readyAfter === "change" && !isCreated(one) && !isAtomic(changes, one));
  const revised = tables.filter((one) => needsRevision(changes, one));
  try {
    for (const table of changed)
      await changeIfThere(nft, `begin the change of ${tableId(table)}`, markerScript(table, false));
    await apply();
  } finally {
    // A table's marker and revision share a transaction, because the library reads all sets before each.
    const marks = [...created, ...changed].map((table) => ({ table, script: markerScript(table, true) }));
    const revisions = revised.map((table) => ({ table, script: nextRevision(table) }));
    for (const [id, parts] of Map.groupBy([...marks, ...revisions], ({ table }) => tableId(table))) {
      await changeIfThere(nft, `finish the change of ${id}`, nftLines(parts.map(({ script }) => script)));
    }
  }
}

function needsRevision({ removeElements, ensureElements }: Changes, table: NftTable): boolean {
  const { revision } = table;
  if (revision === undefined) return false;

  const isInTable = (element: NftElement) => tableIdOf(element) === tableId(table);
  const matters = (element: NftElement) => isInTable(element) && !revision.ignoresAdditionsTo.includes(element.set);
  return removeElements.some(isInTable) || ensureElements.some(matters);
}

/** Whether the changes at most add elements to the table's plain sets. */
function isAtomic({ removeElements, ensureElements }: Changes, table: NftTable): boolean {
  const id = tableId(table);
  const isInTable = (element: NftElement) => tableIdOf(element) === id;
  const sets = new Set(ensureElements.filter(isInTable).map(({ set }) => set));
  const hasIntervals = (set: string) => new RegExp(`^(set|map) ${set} \\{.*flags interval`, "m").test(table.body);
  return !removeElements.some(isInTable) && !sets.values().some(hasIntervals);
}

function markerScript(table: NftTable, isReady: boolean): string {
  const map = `${tableId(table)} ${readyMap}`;
  // Deleting an element that does not exist is an error.
  return nftLines([
    `add element ${map} { ip : return, ip6 : return }`,
    !isReady && `delete element ${map} { ip, ip6 }`,
  ]);
}

async function changeIfThere(nft: NftContext, step: string, script: string): Promise<void> {
  const run = () => nft.run(step, script);
  try {
    // A signal may interrupt libnftables while it waits for the response.
    await run().catch(run);
  } catch (error) {
    // A table that is missing gets its marker when it is repaired.
    if (!(error instanceof KernelError && error.errno === errno.ENOENT)) throw error;
  }
}
