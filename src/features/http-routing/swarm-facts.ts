import type { Secret, Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { SharedNames } from "./labels/traefik-names.ts";
import type { TraefikView } from "./labels/traefik-view.ts";
import { indexServices, networksOf } from "./peers.ts";
import { type ProxySet, proxySetOf } from "./proxy-sets.ts";
import { isRouted, type SwarmFacts } from "./service.ts";

/** The objects of the swarm that labels can name. Searches secrets and services only when a label names one. */
export function swarmFacts(
  networkOf: SwarmFacts["networkOf"],
  secrets: () => readonly Secret[],
  services: () => readonly Service[],
): SwarmFacts {
  const names = new Map<TraefikView | undefined, SharedNames>();
  let index: ReturnType<typeof indexServices> | undefined;
  let secretsByName: ReadonlyMap<string | undefined, Secret> | undefined;
  let sets: readonly ProxySet[] | undefined;
  let routed: ReadonlyMap<string, readonly string[]> | undefined;
  return {
    networkOf,
    secretOf: (name) => {
      secretsByName ??= new Map(secrets().map((one) => [one.spec?.annotations?.name, one]));
      const found = secretsByName.get(name);
      return found && { id: found.id, labels: found.spec?.annotations?.labels ?? {} };
    },
    traefikNames: (view) => {
      return names.getOrInsertComputed(view, () => namesOf(services(), view));
    },
    proxySets: () => {
      sets ??= services().flatMap((service) => proxySetOf(service) ?? []);
      return sets;
    },
    routedOn: (id) => {
      routed ??= Map.groupBy(
        services().flatMap((one) => (isRouted(one) ? networksOf(one) : [])),
        String,
      );
      return routed.get(id)?.length ?? 0;
    },
    servicesByLink: () => {
      index ??= indexServices(services());
      return index;
    },
  };
}

function namesOf(services: readonly Service[], view: TraefikView | undefined): SharedNames {
  const all = services.flatMap(({ spec }) => spec?.annotations ?? []);
  return view?.namesOf(all) ?? new SharedNames(all.map(({ labels }) => labels));
}
