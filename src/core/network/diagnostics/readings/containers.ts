// Lists this host's running plain containers, with their addresses and published ports. It reads no kernel.
import { create } from "@bufbuild/protobuf";
import { type PlainContainer, PlainContainerSchema } from "../../../../lib/wire/gen/node_networks_pb.ts";
import { isOwnSandbox } from "../../labels/policy-rules.ts";
import { addressesOf, isImplicit } from "../../policy/members.ts";
import type { ReadingSources } from "./sources.ts";

export function listPlainContainers({ catalogue }: ReadingSources): PlainContainer[] {
  return [...Map.groupBy(catalogue.endpoints(), ({ sandboxId }) => sandboxId).values()].flatMap((endpoints) => {
    const attached = endpoints.filter(({ networkId }) => {
      const network = catalogue.network(networkId);
      return network !== undefined && !isImplicit(network);
    });
    const [first] = attached;
    if (first?.owner?.kind !== "container" || isOwnSandbox(first.containerName)) return [];

    // A port has one binding for each address of the host.
    const bindings = endpoints.flatMap(({ ports }) => ports).filter(({ hostPort }) => hostPort !== 0);
    const ports = new Map(bindings.map((binding) => [`${binding.hostPort}/${binding.protocol}`, binding]));
    return create(PlainContainerSchema, {
      id: first.containerId,
      name: first.containerName,
      stack: first.owner.identity.stack ?? "",
      networks: attached.map((endpoint) => ({ id: endpoint.networkId, addresses: [...addressesOf(endpoint)] })),
      ports: [...ports.values()].map(({ hostPort, containerPort, protocol }) => ({
        published: hostPort,
        target: containerPort,
        protocol,
      })),
    });
  });
}
