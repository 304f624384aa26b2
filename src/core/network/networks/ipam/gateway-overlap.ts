// Containers on an overlay, and the routing mesh, have a second interface on docker_gwbridge. Pure.
import { type Cidr, formatCidr, networkOf, overlaps } from "../../../../lib/base/ip.ts";
import type { Network } from "../../model/model.ts";

/** An overlay whose containers are also on docker_gwbridge. */
export interface GatewayUser {
  readonly name: string;
  readonly subnets: readonly Cidr[];
  readonly isIngress: boolean;
}

export interface GatewayOverlap {
  readonly network: GatewayUser;
  readonly subnet: Cidr;
  readonly bridgeSubnet: Cidr;
  /**
   * Whether both subnets begin at the same address. Both give out their lowest addresses first, so they fail at once. Other
   * overlaps work until the larger network uses addresses of the smaller one, which may never happen.
   */
  readonly isConflict: boolean;
}

export function findGatewayOverlaps(
  overlays: readonly GatewayUser[],
  bridgeSubnets: readonly Cidr[],
): readonly GatewayOverlap[] {
  return overlays.flatMap((network) =>
    network.subnets.flatMap((subnet) =>
      bridgeSubnets
        .filter((bridgeSubnet) => overlaps(subnet, bridgeSubnet))
        .map((bridgeSubnet) => {
          const isConflict = networkOf(subnet).address === networkOf(bridgeSubnet).address;
          return { network, subnet, bridgeSubnet, isConflict };
        }),
    ),
  );
}

/** Why these overlays and a host's docker_gwbridge cannot exist together; undefined if they can. */
export function gatewayConflict(overlays: readonly GatewayUser[], bridgeSubnets: readonly Cidr[]): string | undefined {
  const found = findGatewayOverlaps(overlays, bridgeSubnets).find(({ isConflict }) => isConflict);
  if (found === undefined) return undefined;
  const overlay = `network ${JSON.stringify(found.network.name)} (${formatCidr(found.subnet)})`;
  const bridge = `docker_gwbridge (${formatCidr(found.bridgeSubnet)})`;
  return `${overlay} and ${bridge} would have the same addresses, and containers are on both`;
}

export function gatewayUsers(networks: readonly Network[]): readonly GatewayUser[] {
  return networks
    .filter(({ spec }) => spec.driver === "overlay" && (spec.ingress || !spec.internal))
    .map(({ spec, pools }) => ({
      name: spec.name,
      subnets: pools.map(({ subnet }) => subnet),
      isIngress: spec.ingress,
    }));
}
