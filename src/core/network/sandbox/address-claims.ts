import { parentAttachmentOf } from "../drivers/parent/attachment.ts";
import { givenHostAddress } from "../drivers/parent/host-link.ts";
import type { Network } from "../model/model.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import type { AddressClaims } from "../networks/ipam/addresses.ts";
import type { Lease } from "../networks/ipam/leases.ts";

type Source = Pick<Catalogue, "networks" | "takenOn" | "leases">;

/** Who has or wants the addresses of a network of this host, for the choice of one for this container. */
export function addressClaims(catalogue: Source, network: Network, containerId: string): AddressClaims {
  const { leases } = catalogue;
  const onLink = networksOnLink(catalogue, network);
  const isOnLan = parentAttachmentOf(network) !== undefined;
  const ofHost = new Set(isOnLan ? onLink.map(({ spec }) => givenHostAddress(spec)) : []);
  // Machines that we do not know have the LAN's higher addresses, so removed containers must not push the choice there.
  const isKept = (lease: Lease | undefined) => lease !== undefined && !(isOnLan && leases.isLeftBehind(lease));
  return {
    isTaken: (address) => ofHost.has(address) || onLink.some(({ id }) => catalogue.takenOn(id).has(address)),
    isFixed: (address) => onLink.some((one) => leases.isFixed(one, address)),
    isLeased: (address) => onLink.some(({ id }) => isKept(leases.at(id, address))),
    former: leases
      .dueTo(containerId)
      .flatMap(({ networkId, address }) => (networkId === network.id ? address.address : [])),
    spare: () => leases.spareAddresses(onLink.map(({ id }) => id)),
    fullUpTo: (subnet) => catalogue.takenOn(network.id).fullUpTo(subnet),
  };
}

/** The macvlan or ipvlan networks on one parent may share a subnet, and `--ip` is not bound to a range. */
function networksOnLink(catalogue: Source, network: Network): readonly Network[] {
  const attachment = parentAttachmentOf(network);
  if (attachment === undefined || attachment.isClosed) return [network];

  const { driver, options } = network.spec;
  const isOnSameParent = ({ spec }: Network) =>
    spec.driver === driver && !spec.configOnly && spec.options["parent"] === options["parent"];
  return catalogue.networks().filter(isOnSameParent);
}
