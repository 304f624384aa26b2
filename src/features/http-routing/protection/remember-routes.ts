// Stores the protected routes that a change takes away, and forgets those that a label gives up.
import { type Draft, dropOldest, isOneOff } from "../../../swarm/shared/mod.ts";
import type { AccessChange } from "./access.ts";
import { closedRoutesAmong, withoutLiftedRoutes } from "./closed-routes.ts";
import { formerRoutesKind, formerRoutesOf, writeFormerRoutes } from "./former-records.ts";
import {
  type FormerRoutes,
  formerServiceOf,
  groupOf,
  isRestricted,
  isSuspended,
  withGivenUpRoutes,
} from "./former-routes.ts";
import type { RouteIndex } from "./route-index.ts";
import type { Surroundings } from "./surroundings.ts";

/** Limits a swarm that gives each preview a new stack. */
const maxRemovedStacks = 100;

/** @param routes as they are after the change. */
export function rememberRoutes(draft: Draft, { before, after, former }: Surroundings, routes: RouteIndex): void {
  const changes = Array.from(before, ([name, old]) => ({ old, next: after.get(name) })).filter(
    ({ old, next }) => old !== next && !isOneOff(old.service.spec?.annotations),
  );
  const changesByGroup = Map.groupBy(changes, ({ old }) => groupOf(old.owner));
  const comparedIds = new Set(after.values().map(({ service }) => service.id));
  const restricted = before.values().filter((one) => one.routes.some(isRestricted));
  const restrictedGroups = new Set(restricted.map(({ owner }) => groupOf(owner)));
  for (const [group, ofGroup] of changesByGroup) {
    const { removed, history } = formerRoutesOf(draft, group);
    // Open routes matter only beside protected ones, whichever of them goes first.
    const hasProtection =
      history.some(isRestricted) || restrictedGroups.has(group) || routes.hasRestricted(group, comparedIds);
    writeFormerRoutes(draft, group, {
      removed: ofGroup.reduce(withSuspendedService, removed),
      history: hasProtection ? ofGroup.reduce(withGivenUpRoutes, history) : history,
    });
  }

  const routesOn = (host: string) => routes.routesOn(host);
  let hasRecord = false;
  for (const group of new Set([...former.keys(), ...changesByGroup.keys()])) {
    const stored = formerRoutesOf(draft, group);
    hasRecord ||= stored.removed.length + stored.history.length > 0;
    const removed = stored.removed.filter(({ name, routers }) => {
      const present = after.get(name);
      return present === undefined ? routers !== undefined : isSuspended(present);
    });
    const history = withoutLiftedRoutes(stored.history, { group, routesOn });
    if (removed.length < stored.removed.length || history !== stored.history)
      writeFormerRoutes(draft, group, { removed, history });
  }

  const isNeeded = (group: string) =>
    routes.hasGroup(group) || closedRoutesAmong(new Map([[group, formerRoutesOf(draft, group)]]), routesOn).length > 0;
  if (hasRecord) dropOldest(draft, formerRoutesKind, { limit: maxRemovedStacks, isNeeded });
}

/** Adds what protected a service that stops serving. An entry without routers says that nothing did. */
function withSuspendedService(removed: FormerRoutes["removed"], { old, next }: AccessChange): FormerRoutes["removed"] {
  const { name } = old.owner;
  const stops = next === undefined || (isSuspended(next) && !isSuspended(old));
  if (!stops || (isSuspended(old) && removed.some((one) => one.name === name))) return removed;
  const former = formerServiceOf(old);
  const others = removed.filter((one) => one.name !== name);
  // Another service has taken a middleware away, which this one may drop next.
  const isBystander = next !== undefined && next.service.spec === old.service.spec;
  return former.routers !== undefined || isBystander ? [...others, former] : others;
}
