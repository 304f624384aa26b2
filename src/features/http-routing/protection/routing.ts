// The routes of a swarm at one moment.
import { setImmediate } from "node:timers/promises";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { byName, driverOf, type Following, type View } from "../../../swarm/shared/mod.ts";
import { linksOf } from "../peers.ts";
import { proxySetOf } from "../proxy-sets.ts";
import { isRouted, type SwarmFacts } from "../service.ts";
import { namedSecretOf, type OtherFacts } from "../swarm-facts.ts";
import { RouteIndex } from "./route-index.ts";

export interface Routing extends OtherFacts {
  readonly routes: RouteIndex;
}

const following: Following<"service", RouteIndex> = { kind: "service", open: () => new RouteIndex() };

/** The store and its drafts share one index, so the result is valid until the next write or `await`. */
export function routingIn(view: Pick<View, "get" | "find" | "follow">): Routing {
  return {
    routes: view.follow(following),
    secretOf: (name) => namedSecretOf(view.find(byName.secret, name)[0]),
    networkOf: (id) => {
      const network = view.get("network", id);
      return network && { name: network.spec?.annotations?.name ?? "", driver: driverOf(network) };
    },
  };
}

export function factsOf(routing: Routing): SwarmFacts {
  return routing.routes.services.facts(routing);
}

/** The index, ready for queries. */
export function refreshedRoutes({ routes, networkOf }: Routing): RouteIndex {
  routes.refresh(networkOf);
  return routes;
}

const servicesPerTurn = 10;

/** Reads all services, a few at a time, so that the first change need not. Returns early if the signal aborts. */
export async function preloadRouting(view: View, signal: AbortSignal): Promise<void> {
  const sets = view.list("service").flatMap((service) => proxySetOf(service) ?? []);
  const preload = (service: Service) => {
    linksOf(service);
    isRouted(service);
    const annotations = service.spec?.annotations;
    if (annotations !== undefined) for (const set of sets) set.view?.preload(annotations);
  };
  for (const [index, service] of view.list("service").entries()) {
    if (index % servicesPerTurn === servicesPerTurn - 1) await setImmediate();
    if (signal.aborted) return;
    preload(service);
  }

  while (!signal.aborted) {
    const { routes, networkOf } = routingIn(view);
    if (routes.refresh(networkOf, servicesPerTurn).length < servicesPerTurn) return;
    await setImmediate();
  }
}
