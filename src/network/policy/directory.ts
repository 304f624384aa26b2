import { valueFor } from "../../base/groups.ts";
import type { IpAddress } from "../../base/ip.ts";
import type { FlowDirectory, FlowWorkload } from "../flows/reporter.ts";
import { classOf } from "./address-classes.ts";
import { ownerOf } from "./members.ts";
import type { NamespaceState } from "./namespace-planner.ts";

/** Names the addresses of a namespace for the flow log. Members are indexed at the first question after a change. */
export function flowDirectory(state: NamespaceState): FlowDirectory {
  const { members, networks, published, namesOf, hosts } = state;
  const cache = new Map<"byAddress", ReadonlyMap<IpAddress, FlowWorkload | undefined>>();
  const index = () =>
    new Map(
      networks
        .flatMap(({ network }) => [...members.on(network.id)])
        .flatMap((one) =>
          one.addresses.map((address) => [address, members.workloadOf(ownerOf(one))?.identity] as const),
        ),
    );
  return {
    identityAt: (address) => valueFor(cache, "byAddress", index).get(address),
    publisherOf: (protocol, address, hostPort) => {
      const matching = published.filter((port) => port.protocol === protocol && port.hostPort === hostPort);
      const found = matching.find(({ hostAddress }) => hostAddress === address) ?? matching[0];
      return found && { identity: found.workload.identity, targetPort: found.targetPort };
    },
    // No name opens a special address, so a rule must have the address itself.
    nameOf: (id, address) =>
      classOf(address, () => false) === "special" ? undefined : namesOf(id).get(address)?.at(-1),
    isHost: (address) =>
      hosts().has(address) || networks.some(({ network }) => network.pools.some(({ gateway }) => gateway === address)),
  };
}
