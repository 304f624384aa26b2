// The record of the routes that a stack has stopped serving.

import * as z from "zod";
import type { WeftResource } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import {
  type Draft,
  decodeResources,
  encodedResourceOf,
  indexOf,
  type ResourceKind,
  resourceId,
  resourcesByKind,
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
  return stored === undefined ? noRoutes : decode(stored);
}

function decode(stored: WeftResource): FormerRoutes {
  const read = () => decodeResources(formerRoutesKind, [encodedResourceOf(stored)])[0]?.value ?? noRoutes;
  return decoded.getOrInsertComputed(stored, read);
}

/** Finds records. Several are returned by the names of their stacks. */
export interface FormerRecords {
  of(group: string): FormerRoutes;
  all(): ReadonlyMap<string, FormerRoutes>;
  /** Those of these stacks, and those that have a service of one of these names or a route for one of these hosts. */
  around(wanted: Readonly<Record<"groups" | "names" | "hosts", readonly string[]>>): ReadonlyMap<string, FormerRoutes>;
}

export const noFormerRecords: FormerRecords = { of: () => noRoutes, all: () => new Map(), around: () => new Map() };

const byContent = indexOf("resource", (stored) => {
  const { kind, name: group } = encodedResourceOf(stored);
  if (kind !== formerRoutesKind.name) return [];
  const { removed, history } = decode(stored);
  return [
    `group ${group}`,
    ...removed.map(({ name }) => `service ${name}`),
    ...history.flatMap(({ entry }) => entry.hosts.map((host) => `host ${host}`)),
  ];
});

export function formerRoutesIn(view: Pick<View, "get" | "find">): FormerRecords {
  const byGroup = (all: readonly WeftResource[]) =>
    new Map(all.map((one) => [encodedResourceOf(one).name, decode(one)]));
  return {
    of: (group) => formerRoutesOf(view, group),
    all: () => byGroup(view.find(resourcesByKind, formerRoutesKind.name)),
    around({ groups, names, hosts }) {
      const keys = new Set([
        ...groups.map((group) => `group ${group}`),
        ...names.map((name) => `service ${name}`),
        ...hosts.map((host) => `host ${host}`),
      ]);
      return byGroup([...keys].flatMap((key) => view.find(byContent, key)));
    },
  };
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
