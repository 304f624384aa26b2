// Decides which addresses no outside name server can know, so that their reverse lookups are answered here. Pure.
import { contains, type IpAddress } from "../../../lib/base/ip.ts";
import { type BridgeOptions, parseBridgeOptions } from "../drivers/bridge/options.ts";
import { meshPrefix } from "../ingress/mod.ts";
import type { IpamPool, Network } from "../model/model.ts";

interface Networks {
  readonly onHost: readonly Network[];
  /** The networks of the container that asks, with `ingress`. */
  readonly joined: readonly Network[];
}

export function isInOwnSubnet(address: IpAddress, { onHost, joined }: Networks): boolean {
  if (contains(meshPrefix, address)) return true;

  const isOwn = ({ id, spec }: Network, pool: IpamPool) => {
    switch (spec.driver) {
      case "bridge":
        return !mayBeOnLan(address, parseBridgeOptions(spec.options), pool);
      case "overlay":
        // From other containers, the same address leads to a machine outside.
        return joined.some((network) => network.id === id);
      default:
        // The subnets of macvlan, ipvlan and plugins have other machines too.
        return false;
    }
  };
  return onHost.some((network) => network.pools.some((pool) => contains(pool.subnet, address) && isOwn(network, pool)));
}

/** A bridge may be a part of a LAN. Then another machine is its gateway, or the user has named it and a range for containers. */
function mayBeOnLan(address: IpAddress, { inhibitIpv4, bridgeName }: BridgeOptions, pool: IpamPool): boolean {
  const { auxiliary, ipRange, gateway } = pool;
  if (inhibitIpv4 || "DefaultGatewayIPv4" in auxiliary || "DefaultGatewayIPv6" in auxiliary) return true;

  const isUsersBridge = bridgeName !== undefined && !bridgeName.startsWith("docker");
  return isUsersBridge && ipRange !== undefined && !contains(ipRange, address) && address !== gateway;
}
