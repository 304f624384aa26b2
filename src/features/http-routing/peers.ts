import { create } from "@bufbuild/protobuf";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { EndpointSpecSchema } from "../../lib/wire/gen/swarm_specs_pb.ts";
import { isSameEndpointSpec, nameOfService, networksOfService } from "../../swarm/shared/mod.ts";
import type { Peer, Peers } from "./labels/callees.ts";
import type { ServiceFacts } from "./labels/target.ts";
import { traefikLinks } from "./labels/traefik-names.ts";

/** The ids of the networks that a service's tasks are on. */
export function networksOf(service: Service): readonly string[] {
  return networksOfService(service).map(({ target }) => target);
}

function hostLink(name: string): string {
  return `host ${name.toLowerCase()}`;
}

/** Services never change in place. */
const links = new WeakMap<Service, readonly string[]>();

/** The names by which middlewares of other services find the service. Cheap. */
export function linksOf(service: Service): readonly string[] {
  return links.getOrInsertComputed(service, () => {
    const hosts = [nameOfService(service), ...networksOfService(service).flatMap(({ aliases }) => aliases)];
    return [...new Set([...hosts.map(hostLink), ...traefikLinks(service.spec?.annotations?.labels ?? {}).provided])];
  });
}

/** The names of a service that has changed in a way that matters to middlewares which call it. Cheap. */
export function changedPeer(before: Service | undefined, after: Service | undefined): readonly string[] {
  if (before?.spec === after?.spec) return [];
  const [old, next] = [before, after].map(
    (one) => one && JSON.stringify([one.spec?.annotations, networksOfService(one)]),
  );
  const none = create(EndpointSpecSchema);
  const isSame = old === next && isSameEndpointSpec(before?.spec?.endpoint ?? none, after?.spec?.endpoint ?? none);
  return isSame ? [] : [before, after].flatMap((one) => (one === undefined ? [] : linksOf(one)));
}

/** Finds other services for the middlewares of one, and notes in `consumed` which names it asked for. */
export function peersOf(
  linked: (link: string) => readonly Service[],
  factsOf: (service: Service) => ServiceFacts,
  consumed: Set<string>,
): Peers {
  const find = (link: string) => {
    consumed.add(link);
    return linked(link);
  };
  const peerOf = (service: Service): Peer => ({
    id: service.id,
    name: nameOfService(service),
    facts: factsOf(service),
  });
  return {
    consume: (name) => consumed.add(name),
    defining: (name) => find(`http.services.${name}`).map(peerOf),
    named: (name) =>
      find(hostLink(name)).flatMap((service) => {
        const peer = peerOf(service);
        const named = networksOfService(service).filter(({ aliases }) =>
          [peer.name, ...aliases].some((one) => one.toLowerCase() === name),
        );
        return peer.facts.networks.flatMap(({ id }) =>
          named.some(({ target }) => target === id) ? { ...peer, network: id } : [],
        );
      }),
  };
}
