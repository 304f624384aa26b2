import { parseJson } from "../../../lib/base/json.ts";
import { resourcesByKind } from "../state/indexes.ts";
import type { View } from "../state/objects.ts";
import { decodeResources, encodedResourceOf, type Resource, type ResourceKind, resourceId } from "./kind.ts";

/** The resources of one kind in a manager's records. */
export function resourcesOf<T>(view: View, kind: ResourceKind<T>): readonly Resource<T>[] {
  const ofKind = view.find(resourcesByKind, kind.name);
  return decodeResources(kind, ofKind.map(encodedResourceOf));
}

/** Undefined if it is missing, or this release cannot read it. */
export function readResource<T>(view: Pick<View, "get">, kind: ResourceKind<T>, name: string): T | undefined {
  const json = view.get("resource", resourceId(kind.name, name))?.spec?.json;
  return json === undefined ? undefined : kind.schema.safeParse(parseJson(json)).data;
}
