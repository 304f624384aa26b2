import { leaveGroup } from "../../../lib/base/groups.ts";
import { type Claim, claimsOf } from "./claims.ts";
import type { Holder, Kind, Objects } from "./object-records.ts";

/** Finds the holders of claims. */
export class ClaimIndex {
  /** Nearly all claims have one holder, and a service may have thousands. So those get no map of their own. */
  readonly #single = new Map<Claim, ReadonlyMap<string, Holder>>();
  readonly #several = new Map<Claim, Map<string, Holder>>();

  holders(claim: Claim): ReadonlyMap<string, Holder> {
    return this.#single.get(claim) ?? this.#several.get(claim) ?? nobody;
  }

  put(kind: Kind, before: Objects[Kind] | undefined, after: Objects[Kind] | undefined): void {
    if (before !== undefined) this.#remove(kind, before);
    if (after !== undefined) this.#add(kind, after);
  }

  #remove(kind: Kind, before: Objects[Kind]): void {
    const key = `${kind}/${before.id}`;
    for (const claim of claimsOf(kind, before)) {
      if (this.#single.get(claim)?.has(key)) this.#single.delete(claim);
      else leaveGroup(this.#several, claim, key);
    }
  }

  #add(kind: Kind, after: Objects[Kind]): void {
    const key = `${kind}/${after.id}`;
    const holder = { kind, id: after.id };
    const alone: ReadonlyMap<string, Holder> = new Map([[key, holder]]);
    for (const claim of claimsOf(kind, after)) {
      const holders = this.holders(claim);
      if (holders.size === 0) {
        this.#single.set(claim, alone);
      } else if (!holders.has(key)) {
        this.#several.getOrInsertComputed(claim, () => new Map(holders)).set(key, holder);
        this.#single.delete(claim);
      }
    }
  }
}

const nobody: ReadonlyMap<string, Holder> = new Map();
