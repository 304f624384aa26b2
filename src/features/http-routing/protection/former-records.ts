// The record of the routes that a stack has stopped serving.

import * as z from "zod";
import {
  type Draft,
  encodedResourceOf,
  type ResourceKind,
  readResource,
  resourceId,
  type View,
  writeResource,
} from "../../../swarm/shared/mod.ts";
import { type FormerRoutes, formerRouteSchema, formerServiceSchema, isRestricted } from "./former-routes.ts";

/** Named after a stack, or a service that is in none. */
export const formerRoutesKind: ResourceKind<FormerRoutes> = {
  name: "former-routes",
  noun: "former routes",
  schema: z.object({ removed: z.array(formerServiceSchema), history: z.array(formerRouteSchema) }),
};

const noRoutes: FormerRoutes = { removed: [], history: [] };
const decoded = new WeakMap<object, FormerRoutes>();

export function formerRoutesOf(view: Pick<View, "get">, group: string): FormerRoutes {
  const stored = view.get("resource", resourceId(formerRoutesKind.name, group));
  return (
    (stored && decoded.getOrInsertComputed(stored, () => readResource(view, formerRoutesKind, group) ?? noRoutes)) ??
    noRoutes
  );
}

/** By the names of their stacks. */
export function formerRoutesIn(view: Pick<View, "get" | "list">): ReadonlyMap<string, FormerRoutes> {
  const stored = view.list("resource").map(encodedResourceOf);
  return new Map(
    stored.filter(({ kind }) => kind === formerRoutesKind.name).map(({ name }) => [name, formerRoutesOf(view, name)]),
  );
}

/** Limits the JSON of each of a record's two lists. Every node gets the record whenever it changes. */
const maxListLength = 256 * 1024;

/** Beyond the limit the oldest go first, and open routes before protected ones. */
export function writeFormerRoutes(draft: Draft, group: string, { removed, history }: FormerRoutes): void {
  const services = lastThatFit(removed);
  const routes = lastThatFit(history.toSorted((a, b) => Number(isRestricted(a)) - Number(isRestricted(b))));
  const next: FormerRoutes = {
    removed: removed.filter((one) => services.has(one)),
    history: history.filter((one) => routes.has(one)),
  };
  const id = resourceId(formerRoutesKind.name, group);
  const stored = draft.get("resource", id);
  const json = JSON.stringify(next);
  if (next.removed.length + next.history.length === 0) {
    if (stored !== undefined) draft.delete("resource", id);
  } else if (stored?.spec?.json !== json) writeResource(draft, { kind: formerRoutesKind.name, name: group, json });
}

function lastThatFit<T>(all: readonly T[]): ReadonlySet<T> {
  const fitting = new Set<T>();
  let free = maxListLength;
  for (const one of all.toReversed()) {
    const { length } = JSON.stringify(one);
    if (length > free) continue;
    fitting.add(one);
    free -= length;
  }
  return fitting;
}
