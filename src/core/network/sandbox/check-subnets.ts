// Networks of one container whose subnets overlap. Only one interface gets the packets for the common addresses, so a
// name on the other network can lead to another container. Pure.
import { EngineError } from "../../../lib/base/errors.ts";
import { type Cidr, contains, formatCidr, networkOf, overlaps } from "../../../lib/base/ip.ts";
import { isGatewayBridge } from "../drivers/bridge/gateway-bridge.ts";
import type { IpamPool, Network } from "../model/model.ts";
import type { Attached } from "./gateway.ts";

export interface SubnetOverlap {
  readonly container: string;
  readonly network: string;
  /** The container's address on that network. */
  readonly address: Cidr;
  readonly otherNetwork: string;
  readonly otherSubnet: Cidr;
  /** Whether the larger network gives out common addresses first. Otherwise it may never come to use them. */
  readonly isConflict: boolean;
}

/**
 * How two networks of a container overlap. Both directions count, because an overlay may have further subnets beside
 * that of the container's address. Where both find the same, the first endpoint's is taken.
 */
export function findOverlapsBetween(first: Attached, second: Attached): readonly SubnetOverlap[] {
  const forward = findOverlaps(first, [second.network]);
  const isKnown = ({ address, otherSubnet }: SubnetOverlap) =>
    forward.some((one) => isSameSubnet(one.address, otherSubnet) && isSameSubnet(one.otherSubnet, address));
  return [...forward, ...findOverlaps(second, [first.network]).filter((one) => !isKnown(one))];
}

function isSameSubnet(a: Cidr, b: Cidr): boolean {
  return formatCidr(networkOf(a)) === formatCidr(networkOf(b));
}

/** How the subnets of an endpoint's addresses overlap those of its sandbox's networks. */
function findOverlaps({ endpoint, network }: Attached, networks: readonly Network[]): readonly SubnetOverlap[] {
  const found: SubnetOverlap[] = [];
  for (const address of [endpoint.ipv4, endpoint.ipv6].filter((one) => one !== undefined)) {
    const own = network.pools.find(({ subnet }) => contains(subnet, address.address)) ?? { subnet: address };
    for (const other of networks.filter((one) => !mayOverlap(network, one))) {
      for (const pool of other.pools.filter(({ subnet }) => overlaps(subnet, address))) {
        found.push({
          container: endpoint.containerName,
          network: network.spec.name,
          address,
          otherNetwork: other.spec.name,
          otherSubnet: pool.subnet,
          isConflict: isConflict(own, pool),
        });
      }
    }
  }
  return found;
}

/** @throws {EngineError} `conflict` if the new endpoint cannot work beside the sandbox's other networks. */
export function checkSubnets(attached: Attached, networks: readonly Network[]): void {
  const conflict = findOverlaps(attached, networks).find((overlap) => overlap.isConflict);
  if (conflict === undefined) return;
  // compat: scripts look for these words of dockerd.
  const refusal = `cannot program address ${formatCidr(conflict.address)} in sandbox interface because it conflicts with existing route`;
  const names = `${JSON.stringify(conflict.network)} and ${JSON.stringify(conflict.otherNetwork)}`;
  const advice = `the subnets of the networks ${names} overlap. Create one of them with another --subnet`;
  throw new EngineError("conflict", `${refusal} ${formatCidr(conflict.otherSubnet)}: ${advice}`);
}

type Pool = Pick<IpamPool, "subnet" | "ipRange">;

/** The route to the smaller subnet wins, and a network gives out its lowest addresses first. */
function isConflict(a: Pool, b: Pool): boolean {
  const [larger, smaller] = a.subnet.prefix <= b.subnet.prefix ? [a, b] : [b, a];
  return contains(smaller.subnet, networkOf(larger.ipRange ?? larger.subnet).address);
}

/** Networks on one parent are the same LAN. docker_gwbridge has its own rule, in networks/ipam/gateway-overlap.ts. */
function mayOverlap(a: Network, b: Network): boolean {
  const parent = a.spec.options["parent"];
  const isSameLan = parent !== undefined && a.spec.driver === b.spec.driver && parent === b.spec.options["parent"];
  return a.id === b.id || isSameLan || isGatewayBridge(a) || isGatewayBridge(b);
}
