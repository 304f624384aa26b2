// On a swarm's overlay, an IPv6 address follows from an IPv4 address. So managers assign nothing more, and two
// addresses cannot clash unless their IPv4 addresses do.
import { derivedIpv6 } from "../../../../lib/base/derived-ipv6.ts";
import { type Cidr, familyOf, type IpAddress } from "../../../../lib/base/ip.ts";
import type { IpamPool, Network } from "../../model/model.ts";
import { parseOverlayOptions } from "./options.ts";
import { firstSegmentSubnets } from "./subnets.ts";

/** Linux switches IPv6 off on a link with a smaller MTU (RFC 8200 s5). */
export const minIpv6MtuBytes = 1280;

/** Whether the overlay's MTU is large enough for IPv6. */
export function carriesIpv6(network: Pick<Network, "spec">): boolean {
  return parseOverlayOptions(network.spec.options).mtuBytes >= minIpv6MtuBytes;
}

/** The overlay's IPv6 subnet; undefined if it has none, or cannot carry IPv6. */
export function ipv6Pool(network: Network): IpamPool | undefined {
  const pool = network.pools.find(({ subnet }) => familyOf(subnet.address) === 6);
  return pool !== undefined && carriesIpv6(network) ? pool : undefined;
}

/**
 * The IPv6 address of the container or virtual IP with this IPv4 address. Only the first segment has such addresses,
 * because the others are behind other bridges.
 */
export function ipv6For(network: Network, ipv4: IpAddress): Cidr | undefined {
  const { driver, enableIpv6, ingress } = network.spec;
  if (!enableIpv6 || ingress || driver !== "overlay" || network.scope !== "swarm") return undefined;
  const six = ipv6Pool(network);
  const derived = six && derivedIpv6(ipv4, [...firstSegmentSubnets(network), six.subnet]);
  if (six === undefined || derived === undefined) return undefined;
  return [six.gateway, ...Object.values(six.auxiliary)].includes(derived.address) ? undefined : derived;
}
