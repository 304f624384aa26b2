import type { View } from "../state/objects.ts";
import { decodeResources, encodedResourceOf, type Resource, type ResourceKind } from "./kind.ts";

/** The resources of one kind in a manager's records. */
export function resourcesOf<T>(view: View, kind: ResourceKind<T>): readonly Resource<T>[] {
  return decodeResources(kind, view.list("resource").map(encodedResourceOf));
}
