import type { IpAddress } from "../../../lib/base/ip.ts";
import { parentAttachmentOf } from "../drivers/parent/attachment.ts";
import { givenHostAddress } from "../drivers/parent/host-link.ts";
import type { Network } from "../model/model.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";

/**
 * Returns a check for the addresses that this host uses on the LAN of a macvlan or ipvlan network: its own, and those of
 * the containers of all networks on that parent. Such networks may share a subnet, and `--ip` is not bound to a range.
 */
export function takenOnLan(
  network: Network,
  catalogue: Pick<Catalogue, "networks" | "takenOn">,
): (address: IpAddress) => boolean {
  const attachment = parentAttachmentOf(network);
  if (attachment === undefined) return () => false;

  const { driver, options } = network.spec;
  const isOnSameParent = ({ spec }: Network) =>
    spec.driver === driver && !spec.configOnly && spec.options["parent"] === options["parent"];
  const onLan = attachment.isClosed ? [network] : catalogue.networks().filter(isOnSameParent);
  const ofHost = new Set(onLan.map(({ spec }) => givenHostAddress(spec)));
  return (address) => ofHost.has(address) || onLan.some(({ id }) => catalogue.takenOn(id).has(address));
}
