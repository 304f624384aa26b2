// The IPv6 addresses on docker_gwbridge by which containers of an overlay reach the outside. They follow from the IPv4
// addresses and are masqueraded, so they are the same on every host, and the network's record has no subnet for them. Pure.
import { contains, type IpAddress, ipToBigInt, nthAddress, parseCidr } from "../../../../lib/base/ip.ts";
import type { Endpoint, IpamPool, Network } from "../../model/model.ts";
import { isGatewayBridge } from "./gateway-bridge.ts";

/** It is part of the mesh's prefix (ingress/ipv6.ts). */
const subnet = parseCidr("fd77:6566:7400:4::/64");
const gateway = nthAddress(subnet, 1n);

export function hasEgressAddress({ ipv6 }: Pick<Endpoint, "ipv6">): boolean {
  return ipv6 !== undefined && contains(subnet, ipv6.address);
}

export function withEgressAddress(endpoint: Endpoint): Endpoint {
  if (endpoint.ipv4 === undefined) return endpoint;
  const address = nthAddress(subnet, ipToBigInt(endpoint.ipv4.address));
  return { ...endpoint, ipv6: { address, prefix: subnet.prefix }, gateway6: gateway };
}

export function withoutEgressAddress(endpoint: Endpoint): Endpoint {
  return hasEgressAddress(endpoint) ? { ...endpoint, ipv6: undefined, gateway6: undefined } : endpoint;
}

/** All pools in which a network's members and gateways may have addresses. */
export function poolsWithEgress(network: Network): readonly IpamPool[] {
  return isGatewayBridge(network) ? [...network.pools, { subnet, gateway, auxiliary: {} }] : network.pools;
}

/**
 * The IPv6 address to which an endpoint's published ports lead. An egress address is none, because the program may
 * listen only on IPv4, to which weftd relays IPv6 clients.
 */
export function publishedIpv6Of(endpoint: Pick<Endpoint, "ipv6">): IpAddress | undefined {
  return hasEgressAddress(endpoint) ? undefined : endpoint.ipv6?.address;
}
