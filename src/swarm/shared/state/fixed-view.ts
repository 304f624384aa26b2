import type { View } from "./draft.ts";
import { tasksBy } from "./indexes.ts";
import type { SwarmObject } from "./object-records.ts";
import { Tables } from "./tables.ts";

/** A view of objects that are in no store. */
export function viewOf(objects: Iterable<SwarmObject>): View {
  const tables = new Tables();
  for (const { kind, object } of objects) tables.set(kind, object.id, object);

  const view: View = {
    get: (kind, id) => tables.of(kind).get(id),
    list: (kind) => tables.of(kind).values().toArray(),
    find: ({ kind, keysOf }, key, limit) => tables.of(kind).find(keysOf, key, limit),
    follow: (following) =>
      tables.follow(following, { get: (id) => view.get(following.kind, id), earlier: [], own: [] }),
    tasksOf: (owner, id) => view.find(tasksBy[owner], id),
  };
  return view;
}
