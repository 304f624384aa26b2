import type { IpAddress, IpFamily } from "../../../lib/base/ip.ts";
import { isGatewayBridge } from "../drivers/bridge/gateway-bridge.ts";
import { parentAttachmentOf } from "../drivers/parent/attachment.ts";
import type { Endpoint, Network } from "../model/model.ts";

export interface Attached {
  readonly endpoint: Endpoint;
  readonly network: Network;
}

export interface GatewayCandidate {
  readonly network: Network;
  readonly priority: number;
  /** The number of its address families. */
  readonly families: number;
}

/**
 * The order in which networks are considered for the default route: priority, not docker_gwbridge, not internal, more
 * address families, network name (reference: network-data-plane 7.5).
 */
export function compareGateways(a: GatewayCandidate, b: GatewayCandidate): number {
  return (
    b.priority - a.priority ||
    Number(isGatewayBridge(a.network)) - Number(isGatewayBridge(b.network)) ||
    Number(a.network.spec.internal) - Number(b.network.spec.internal) ||
    routedFamilies(b) - routedFamilies(a) ||
    (a.network.spec.name < b.network.spec.name ? -1 : 1)
  );
}

/** compat: an internal network has no default routes, so its families do not count. */
function routedFamilies({ network, families }: GatewayCandidate): number {
  return network.spec.internal ? 0 : families;
}

/** Endpoints in the order of `compareGateways`. */
export function gatewayOrder(attached: readonly Attached[]): readonly Attached[] {
  const candidateOf = ({ network, endpoint }: Attached): GatewayCandidate => ({
    network,
    priority: endpoint.request.gatewayPriority,
    families: Number(endpoint.ipv4 !== undefined) + Number(endpoint.ipv6 !== undefined),
  });
  return attached.toSorted((a, b) => compareGateways(candidateOf(a), candidateOf(b)));
}

/** The endpoint with the default route of a family. Ports are published to the address of IPv4's. */
export function gatewayEndpoint(attached: readonly Attached[], family: IpFamily = 4): Attached | undefined {
  return gatewayOrder(attached).find((a) => defaultRoute(a, family) !== undefined);
}

/**
 * How an endpoint leads outside in one family: through a gateway or directly through its device. Undefined if it does
 * not.
 */
export function defaultRoute(
  { endpoint, network }: Attached,
  family: IpFamily,
): { readonly gateway: IpAddress | undefined } | undefined {
  const wire = parentAttachmentOf(network);
  if (network.spec.internal || wire?.isClosed === true) return undefined;
  const [address, gateway] = family === 4 ? [endpoint.ipv4, endpoint.gateway] : [endpoint.ipv6, endpoint.gateway6];
  if (wire?.isRouted === true) return address === undefined ? undefined : { gateway: undefined };
  return gateway === undefined ? undefined : { gateway };
}

/** A network that a sandbox has, or will have an endpoint on. */
export type Joined = Pick<Attached, "network"> & { readonly endpoint: Endpoint | undefined };

/**
 * Whether the sandbox needs docker_gwbridge. An overlay has no way to the outside, so a second interface on that bridge
 * provides one, unless another network does.
 */
export function needsGatewayBridge(joined: readonly Joined[]): boolean {
  const others = joined.filter(({ network }) => !isGatewayBridge(network));
  const hasGateway = others.some((one) => leadsOut(one) && !one.network.spec.internal);
  return !hasGateway && others.some(({ network }) => network.spec.driver === "overlay" && !network.spec.internal);
}

/** Whether the network has a gateway for the endpoint, unless it is internal. An overlay has none. */
export function leadsOut({ network, endpoint }: Joined): boolean {
  if (network.spec.driver === "bridge") return true;
  const wire = parentAttachmentOf(network);
  if (wire === undefined || wire.isClosed) return false;
  if (wire.isRouted) return true;
  // A container may not be able to use its network's gateway: it has the gateway's address itself, or is older than the
  // gateway.
  if (endpoint !== undefined) return endpoint.gateway !== undefined || endpoint.gateway6 !== undefined;
  return network.pools.some((pool) => pool.gateway !== undefined);
}

/** compat: `gateway_` and the first twelve of the sandbox id; a pseudo container's short id whole. */
export function gatewayEndpointName(sandboxId: string): string {
  return `gateway_${sandboxId.slice(0, 12)}`;
}
