// Finds out what changes of services do to the protection of HTTP routes.

import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import {
  driverOf,
  isForManagersOnly,
  type ObjectChange,
  type StoredBatch,
  type View,
} from "../../../swarm/shared/mod.ts";
import type { SwarmObjects } from "../route-publisher.ts";
import { isRouted } from "../service.ts";
import { affectsRoutes } from "../service-links.ts";
import { swarmFacts } from "../swarm-facts.ts";
import { ownerOf, type RoutingState, type ServiceAccess } from "./access.ts";
import { readAllAccess } from "./access-cache.ts";
import { type FormerRoutes, groupOf } from "./former-routes.ts";
import { findOpenings, type Opening } from "./openings.ts";
import { withBoundAliases } from "./sign-in-aliases.ts";

/** A creation has no `before`, and a removal no `after`. */
export interface ServiceEdit {
  readonly before: Service | undefined;
  readonly after: Service | undefined;
}

/** A swarm in which the edits may or may not have been made. */
export type EditedSwarm = Pick<SwarmObjects, "services" | "secrets" | "networkOf"> & {
  readonly former?: ReadonlyMap<string, FormerRoutes>;
};

export function routingObjectsIn(view: Pick<View, "get" | "list">): SwarmObjects & EditedSwarm {
  return {
    service: (id) => view.get("service", id),
    services: () => view.list("service"),
    // A route's label can name any secret, whose data then goes to the proxies.
    secret: (id) => {
      const secret = view.get("secret", id);
      return isForManagersOnly(secret) ? undefined : secret;
    },
    secrets: () => view.list("secret"),
    networkOf: (id) => {
      const network = view.get("network", id);
      return network && { name: network.spec?.annotations?.name ?? "", driver: driverOf(network) };
    },
  };
}

export function routingState({ networkOf, secrets, services: list }: EditedSwarm, services = list()): RoutingState {
  return { services, facts: swarmFacts(networkOf, secrets, () => services) };
}

/** The services as they are on one side of the edits. */
export function servicesAt(
  side: keyof ServiceEdit,
  { services, edits }: { readonly services: readonly Service[]; readonly edits: readonly ServiceEdit[] },
): readonly Service[] {
  if (edits.length === 0) return services;
  const all = new Map<string | undefined, Service | undefined>(services.map((one) => [one.id, one]));
  for (const edit of edits) all.set((edit.before ?? edit.after)?.id, edit[side]);
  return [...all.values()].filter((one) => one !== undefined);
}

export interface RouteImpact {
  readonly openings: readonly Opening[];
  /** All services by their names. Undefined if no route has changed. */
  readonly access?: Record<"before" | "after", ReadonlyMap<string, ServiceAccess>>;
  /** The services that must be written with the edits, so that their sign-in stays in its stack. */
  readonly callers: readonly Service[];
}

const noImpact: RouteImpact = { openings: [], callers: [] };

/** A service that is created again looks for its sign-in in the same stack as before. Undefined for all others. */
function withFormerAliases({ former }: EditedSwarm, { before, after }: ServiceEdit): Service | undefined {
  if (before !== undefined || after === undefined) return undefined;
  const owner = ownerOf(after);
  const weftAliasStacks =
    former?.get(groupOf(owner))?.removed.find(({ name }) => name === owner.name)?.aliasStacks ?? {};
  return Object.keys(weftAliasStacks).length === 0 ? undefined : { ...after, weftAliasStacks };
}

/** Pure. Cheap for edits that leave labels, networks and ports alone. */
export function routeImpact(swarm: EditedSwarm, edits: readonly ServiceEdit[]): RouteImpact {
  if (!edits.some(({ before, after }) => affectsRoutes(before, after))) return noImpact;
  const services = swarm.services();
  const hasRoutes = [...edits.flatMap(({ before, after }) => [before, after]), ...services].some(
    (one) => one !== undefined && isRouted(one),
  );
  const recreated = edits.flatMap((edit) => withFormerAliases(swarm, edit) ?? []);
  if (!hasRoutes) return { ...noImpact, callers: recreated };
  const before = routingState(swarm, servicesAt("before", { services, edits }));
  const bound = withBoundAliases(
    before,
    edits.flatMap((edit) => (edit.before === undefined ? [] : ownerOf(edit.before))),
  );
  const aliases = new Map([...bound, ...recreated].map(({ id, weftAliasStacks }) => [id, weftAliasStacks]));
  const next = servicesAt("after", { services, edits }).map((one) => {
    const weftAliasStacks = aliases.get(one.id);
    return weftAliasStacks === undefined ? one : { ...one, weftAliasStacks };
  });
  const access = { before: readAllAccess(before), after: readAllAccess(routingState(swarm, next)) };
  return {
    openings: findOpenings({ ...access, former: swarm.former }),
    access,
    callers: next.filter(({ id }) => aliases.has(id)),
  };
}

/** The attribute of an event that names the routes which a change has opened. */
export function openedRoutes(change: ObjectChange, { view, batch }: StoredBatch): Readonly<Record<string, string>> {
  if (change.kind !== "service") return {};
  const services = () => {
    const later = batch.slice(batch.indexOf(change) + 1).filter((one) => one.kind === "service");
    return servicesAt("before", { services: view.list("service"), edits: later });
  };
  const { openings } = routeImpact({ ...routingObjectsIn(view), services }, [change]);
  return openings.length === 0 ? {} : { "http.opened": [...new Set(openings.map(({ route }) => route))].join() };
}
