// A service's routes depend on other services. When one provides a name, those that consume it are read again.
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { hasTraefik } from "./labels/traefik.ts";
import { traefikLinks } from "./labels/traefik-names.ts";
import { changedPeer, networksOf } from "./peers.ts";
import { proxySetOf } from "./proxy-sets.ts";
import { isRouted } from "./service.ts";

/** The names by which other services' labels may affect this service. Cheap. */
export function namesConsumed(service: Service): readonly string[] {
  if (!isRouted(service)) return [];
  const labels = service.spec?.annotations?.labels ?? {};
  const networks = networksOf(service);
  return [...traefikLinks(labels).consumed, ...(hasTraefik(labels) || networks.length > 1 ? [setsLink] : [])];
}

const setsLink = "sets of proxies";

/** For a service whose network is chosen by the number of routed services on it. */
export function networkLink(id: string): string {
  return `network ${id}`;
}

/** The names of a service that decide the routes of all others: as a set of proxies, or by its networks. */
function swarmLinks(before: Service | undefined, after: Service | undefined): readonly string[] {
  const [old = "", next = ""] = [before, after].map((one) => {
    const { settings, rules } = (one && proxySetOf(one)) ?? {};
    return settings && JSON.stringify([settings, rules]);
  });
  const routedOn = (one: Service | undefined) => new Set(one && isRouted(one) ? networksOf(one) : []);
  const changed = [...routedOn(before).symmetricDifference(routedOn(after))];
  return [...(old === next ? [] : [setsLink]), ...changed.map(networkLink)];
}

/** The names by which a change of one service's labels may affect other services. Cheap. */
export function namesProvided(before: Service | undefined, after: Service | undefined): readonly string[] {
  const labelsOf = (service: Service | undefined) => service?.spec?.annotations?.labels ?? {};
  const [old, next] = [labelsOf(before), labelsOf(after)];
  // Any label may decide whether Traefik's constraints let the others count.
  const isSame = old === next || JSON.stringify(old) === JSON.stringify(next);
  return [
    ...(isSame ? [] : [...traefikLinks(old).provided, ...traefikLinks(next).provided]),
    ...swarmLinks(before, after),
    ...changedPeer(before, after),
  ];
}

/** Whether a change of a service may change its own routes or those of others. Cheap. */
export function affectsRoutes(before: Service | undefined, after: Service | undefined): boolean {
  return namesProvided(before, after).length > 0;
}
