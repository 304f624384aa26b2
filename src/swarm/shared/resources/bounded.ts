import { resourcesByKind } from "../state/indexes.ts";
import type { Draft } from "../state/objects.ts";
import { encodedResourceOf, type ResourceKind } from "./kind.ts";

/** Removes the oldest resources of a kind that are not needed, until `limit` of those are left. */
export function dropOldest(
  draft: Draft,
  kind: Pick<ResourceKind<unknown>, "name">,
  { limit, isNeeded }: { readonly limit: number; readonly isNeeded: (name: string) => boolean },
): void {
  const all = draft.find(resourcesByKind, kind.name);
  if (all.length <= limit) return;
  const spare = all.filter((one) => !isNeeded(encodedResourceOf(one).name));
  // A resource that this draft has just written may have no version yet.
  const ageOf = ({ meta }: (typeof all)[number]) => Number(meta?.version?.index ?? Number.MAX_SAFE_INTEGER);
  for (const { id } of spare.sort((a, b) => ageOf(b) - ageOf(a)).slice(limit)) draft.delete("resource", id);
}
