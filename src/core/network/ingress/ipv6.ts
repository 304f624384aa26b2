// The mesh's own IPv6 addresses. They are the same in every swarm and never leave it, so the ingress network needs no
// IPv6 subnet, and managers assign nothing.
import {
  type Cidr,
  type IpAddress,
  type IpFamily,
  ipToBigInt,
  macFromIpv4,
  nthAddress,
  parseCidr,
} from "../../../lib/base/ip.ts";
import type { KernelObject, Netns } from "../../kernel/mod.ts";
import { carriesIpv6 } from "../drivers/overlay/mod.ts";
import { type EndpointRequest, meshPortsOf, type Network } from "../model/model.ts";
import type { Backend } from "../services/service-table.ts";

/** The unique local prefix (RFC 4193) of all these addresses. */
export const meshPrefix = parseCidr("fd77:6566:7400::/48");
const ingressSubnet = parseCidr("fd77:6566:7400::/64");
const returnSubnet = parseCidr("fd77:6566:7400:2::/64");
const fragmentingSubnet = parseCidr("fd77:6566:7400:3::/64");

/** The IPv6 address of the task or node that has this IPv4 address on the ingress network. */
export function meshIpv6(ipv4: IpAddress): Cidr {
  return { address: nthAddress(ingressSubnet, ipToBigInt(ipv4)), prefix: ingressSubnet.prefix };
}

/** A task's address on the ingress network in this family. */
export function addressIn(family: IpFamily, ipv4: IpAddress): IpAddress {
  return family === 4 ? ipv4 : meshIpv6(ipv4).address;
}

/** The address by which a task routes answers to a node. IPv6 refuses a route to the address of its own gateway. */
export function returnIpv6(ipv4: IpAddress): IpAddress {
  return nthAddress(returnSubnet, ipToBigInt(ipv4));
}

/** Like `returnIpv6`, for datagrams that must be fragmented. */
export function fragmentingIpv6(ipv4: IpAddress): IpAddress {
  return nthAddress(fragmentingSubnet, ipToBigInt(ipv4));
}

/** The IPv6 address of an endpoint on the ingress network; undefined unless it is a task that requests IPv6 clients. */
export function taskIpv6(network: Network, { task }: EndpointRequest, ipv4: IpAddress): Cidr | undefined {
  return task?.directIpv6 === true && meshPortsOf(task).length > 0 && carriesIpv6(network) ? meshIpv6(ipv4) : undefined;
}

/** Whether the task takes IPv6 clients from the mesh, which its node announces by this address. */
export function takesIpv6({ address, ipv6 }: Pick<Backend, "address" | "ipv6">): boolean {
  return ipv6 !== undefined && ipv6 === meshIpv6(address).address;
}

/** The neighbour entry for a task or node on the ingress network, whose tunnel answers for IPv4 addresses only. */
export function meshNeighbour(ns: Netns, link: string, ipv4: IpAddress): KernelObject {
  return { kind: "neighbour", ns, link, ip: meshIpv6(ipv4).address, mac: macFromIpv4(ipv4) };
}
