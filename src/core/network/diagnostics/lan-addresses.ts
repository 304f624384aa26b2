import { type Cidr, contains, type IpAddress } from "../../../lib/base/ip.ts";
import { parseBridgeOptions } from "../drivers/bridge/options.ts";
import { parentAttachmentOf } from "../drivers/parent/attachment.ts";
import { givenHostAddress } from "../drivers/parent/host-link.ts";
import type { Network } from "../model/model.ts";
import { isOfSwarm } from "../model/scope.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";

/** An address that this host has assigned on a network that it shares with other machines. */
export interface LanAddress {
  readonly address: IpAddress;
  readonly subnet: Cidr;
  readonly network: string;
  readonly isOfSwarm: boolean;
  /** Undefined for the host's own address of `weft.connect-host`. */
  readonly container: string | undefined;
}

export function lanAddresses(catalogue: Pick<Catalogue, "networks" | "endpointsOn">): readonly LanAddress[] {
  return catalogue
    .networks()
    .filter(isOnLan)
    .flatMap((network) => {
      const { id, spec, pools } = network;
      const ofContainers = catalogue.endpointsOn(id).flatMap(({ ipv4, ipv6, containerName: container }) => [
        { address: ipv4?.address, container },
        { address: ipv6?.address, container },
      ]);
      const ofHost = { address: givenHostAddress(spec), container: undefined };

      return [ofHost, ...ofContainers].flatMap(({ address, container }) => {
        const pool = address && pools.find(({ subnet }) => contains(subnet, address));
        if (address === undefined || pool === undefined) return [];
        return { address, subnet: pool.subnet, network: spec.name, isOfSwarm: isOfSwarm(network), container };
      });
    });
}

/** A bridge whose gateway is another machine must have an interface of the host among its ports. */
function isOnLan(network: Network): boolean {
  const { driver, configOnly, options } = network.spec;
  if (configOnly) return false;
  if (driver === "bridge") return parseBridgeOptions(options).inhibitIpv4;
  return parentAttachmentOf(network)?.isClosed === false;
}
