// A number that is different after a change of a table. Rules that remember a result make it a part of their key.
import { chain, nftLines } from "../data-plane/rules.ts";
import type { NftTable } from "../model.ts";
import { tableId } from "./script.ts";

const chainName = "revision";
const ruleFor = (revision: number) => `meta priority set ${revision}`;

/** The declaration for the body of a table with a `revision`. */
export const revisionChain = chain(chainName, [ruleFor(1)]);

/** The statement that puts the number into `meta priority`. A packet sees the one with which it entered the table. */
export const loadRevision = `jump ${chainName}`;

/** One counter serves all tables, and each process replaces a table before it changes it. */
let revision = 1;

/** The script that gives the table a new number. It must follow the change in a later transaction. */
export function nextRevision(table: NftTable): string {
  revision = (revision % 0x7fffffff) + 1;
  const target = `${tableId(table)} ${chainName}`;
  return nftLines([`flush chain ${target}`, `add rule ${target} ${ruleFor(revision)}`]);
}
