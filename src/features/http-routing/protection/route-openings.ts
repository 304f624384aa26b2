// Finds out what changes of services do to the protection of HTTP routes.

import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ObjectChange, StoredBatch } from "../../../swarm/shared/mod.ts";
import { isRouted } from "../service.ts";
import { affectsRoutes } from "../service-links.ts";
import { ownerOf } from "./access.ts";
import { type FormerRecords, noFormerRecords } from "./former-records.ts";
import { groupOf } from "./former-routes.ts";
import { findOpenings, type Opening } from "./openings.ts";
import { type Routing, refreshedRoutes, routingIn } from "./routing.ts";
import { withBoundAliases } from "./sign-in-aliases.ts";
import { type Surroundings, surroundingsOf } from "./surroundings.ts";

/** A creation has no `before`, and a removal no `after`. */
export interface ServiceEdit {
  readonly before: Service | undefined;
  readonly after: Service | undefined;
}

/** A swarm in which the edits may or may not have been made. */
export interface EditedSwarm extends Routing {
  readonly former?: FormerRecords;
}

/** The edited services as they are on one side of the edits, by their ids. */
export function versionsAt(
  side: keyof ServiceEdit,
  edits: readonly ServiceEdit[],
): ReadonlyMap<string, Service | undefined> {
  const versions = new Map<string, Service | undefined>();
  for (const edit of edits) {
    const service = edit.before ?? edit.after;
    if (service !== undefined) versions.set(service.id, edit[side]);
  }
  return versions;
}

export interface RouteImpact {
  readonly openings: readonly Opening[];
  /** Undefined if no route has changed. */
  readonly access?: Surroundings;
  /** The services that must be written with the edits, so that their sign-in stays in its stack. */
  readonly callers: readonly Service[];
}

const noImpact: RouteImpact = { openings: [], callers: [] };

/** A service that is created again looks for its sign-in in the same stack as before. Undefined for all others. */
function withFormerAliases(former: FormerRecords, { before, after }: ServiceEdit): Service | undefined {
  if (before !== undefined || after === undefined) return undefined;
  const owner = ownerOf(after);
  const weftAliasStacks = former.of(groupOf(owner)).removed.find(({ name }) => name === owner.name)?.aliasStacks ?? {};
  return Object.keys(weftAliasStacks).length === 0 ? undefined : { ...after, weftAliasStacks };
}

/** It leaves the index with the services that it had. Cheap for edits that leave labels, networks and ports alone. */
export function routeImpact(swarm: EditedSwarm, edits: readonly ServiceEdit[]): RouteImpact {
  if (!edits.some(({ before, after }) => affectsRoutes(before, after))) return noImpact;
  const { routes, former = noFormerRecords } = swarm;
  const recreated = edits.flatMap((edit) => withFormerAliases(former, edit) ?? []);
  const isRouteEdited = edits.flatMap(({ before, after }) => [before, after]).some((one) => one && isRouted(one));
  if (!isRouteEdited && !routes.services.hasRoutes) return { ...noImpact, callers: recreated };

  using _before = routes.assume(versionsAt("before", edits));
  const edited = edits.flatMap(({ before }) => (before === undefined ? [] : ownerOf(before)));
  const bound = withBoundAliases(refreshedRoutes(swarm).callersOf(edited.map(({ name }) => name)), edited);

  using _after = routes.assume(versionsAt("after", edits));
  const callers = [...bound, ...recreated].flatMap(({ id, weftAliasStacks }) => {
    const service = routes.services.get(id);
    return service === undefined ? [] : { ...service, weftAliasStacks };
  });
  using _callers = routes.assume(new Map(callers.map((caller) => [caller.id, caller])));

  const access = surroundingsOf(routes.refresh(swarm.networkOf), { routes, former });
  return { openings: findOpenings(access), access, callers };
}

/** The attribute of an event that names the routes which a change has opened. */
export function openedRoutes(change: ObjectChange, { view, batch }: StoredBatch): Readonly<Record<string, string>> {
  if (change.kind !== "service" || !affectsRoutes(change.before, change.after)) return {};
  const routing = routingIn(view);
  const later = batch.slice(batch.indexOf(change) + 1).filter((one) => one.kind === "service");
  using _earlier = routing.routes.assume(versionsAt("before", later));

  const { openings } = routeImpact(routing, [change]);
  return openings.length === 0 ? {} : { "http.opened": [...new Set(openings.map(({ route }) => route))].join() };
}
