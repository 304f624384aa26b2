// compat: Docker drops the subnets and options of a swarm's macvlan or ipvlan network. Weft's managers keep them, and
// assign its addresses. Pure.
import { EngineError } from "../../../../lib/base/errors.ts";
import { familyOf, formatCidr, type IpAddress, ipToBigInt, nthAddress } from "../../../../lib/base/ip.ts";
import type { Network, NetworkSpec } from "../../model/model.ts";
import { isNodeLocal } from "../../model/scope.ts";

const lanDrivers: ReadonlySet<string> = new Set(["macvlan", "ipvlan"]);

/** An IPv6 address ends with the 32 bits of the IPv4 address. */
const longestIpv6Prefix = 96;

/** Whether the managers assign the addresses of a swarm's network that is created like this. */
export function wantsManagedAddresses({ driver, configFrom, ipam }: NetworkSpec): boolean {
  const hasIpv4Subnet = ipam.pools.some(({ subnet }) => subnet !== undefined && familyOf(subnet.address) === 4);
  const hasPlugin = ipam.driver !== "" && ipam.driver !== "default";
  return lanDrivers.has(driver) && configFrom === undefined && hasIpv4Subnet && !hasPlugin;
}

/** Takes a swarm's network or a node's part of it. Managers up to 0.7.0 gave such networks no subnets. */
export function hasManagedAddresses(network: Network): boolean {
  if (isNodeLocal(network)) return wantsManagedAddresses(network.spec);
  return network.scope === "swarm" && lanDrivers.has(network.spec.driver) && network.pools.length > 0;
}

/** Whether this node chooses the addresses on its part of a swarm's network. */
export function hasNodeAddresses(network: Network): boolean {
  return isNodeLocal(network) && !hasManagedAddresses(network);
}

/** Undefined if the network has no IPv6. */
export function managedIpv6({ pools }: Network, ipv4: IpAddress): IpAddress | undefined {
  const pool = pools.find(({ subnet }) => familyOf(subnet.address) === 6);
  return pool && nthAddress(pool.ipRange ?? pool.subnet, ipToBigInt(ipv4));
}

/** @throws {EngineError} `invalid` if an IPv6 subnet or range is too small. */
export function checkManagedIpv6({ enableIpv6, ipam }: NetworkSpec): void {
  for (const { subnet, ipRange = subnet } of enableIpv6 ? ipam.pools : []) {
    if (ipRange === undefined || ipRange.prefix <= longestIpv6Prefix) continue;
    const reason = `each IPv6 address ends with the container's IPv4 address, so use /${longestIpv6Prefix} or more addresses`;
    throw new EngineError("invalid", `cannot use ${formatCidr(ipRange)} with --scope swarm: ${reason}`);
  }
}
