import { formatCidr, type IpAddress } from "../../../lib/base/ip.ts";
import type { Network } from "../model/model.ts";
import { connectsHosts, ingressSandboxId } from "../model/scope.ts";
import type { Member, Members } from "./members.ts";

/** The meaning of the source addresses that an HTTP proxy sees. */
export interface ClientSources {
  /** The nodes' own addresses. */
  readonly hosts: readonly string[];
  /** The subnets of the overlays, in which containers call. Visitors may have such addresses too. */
  readonly inside: readonly string[];
  /** The addresses on ingress that stand only for a node and its containers. */
  readonly entries: readonly string[];
  /** The ranges whose other addresses may stand for any client, because the mesh has replaced the client's own. */
  readonly hidden: readonly string[];
}

export function clientSources(
  proxyContainerId: string,
  state: {
    readonly networks: readonly Network[];
    readonly members: Pick<Members, "on">;
    readonly hosts: Iterable<IpAddress>;
  },
): ClientSources {
  const { ingress = [], others = [] } = Object.groupBy(state.networks.filter(connectsHosts), ({ spec }) =>
    spec.ingress ? "ingress" : "others",
  );
  const members = ingress.flatMap(({ id }) => [...state.members.on(id)]);
  const hidesAll = members.some(
    (one) =>
      one.kind === "local" && one.endpoint.containerId === proxyContainerId && one.endpoint.request.task?.masquerade,
  );
  const entries = hidesAll ? [] : members.filter(passesAddressesOn).flatMap(({ addresses }) => addresses);
  return {
    hosts: [...state.hosts].sort((a, b) => a.localeCompare(b)),
    inside: subnetsOf(others).toSorted((a, b) => a.localeCompare(b)),
    entries: entries.toSorted((a, b) => a.localeCompare(b)),
    hidden: subnetsOf(ingress),
  };
}

/** Whether this is an entry that uses its own address only for its host and containers. */
function passesAddressesOn(member: Member): boolean {
  return member.kind === "local"
    ? member.endpoint.sandboxId === ingressSandboxId
    : member.peer.host?.sendsProxyHeader === true;
}

function subnetsOf(networks: readonly Network[]): readonly string[] {
  return networks.flatMap(({ pools }) => pools.map(({ subnet }) => formatCidr(subnet)));
}
