import type { Network } from "../../model/model.ts";

/** The bridge that gives containers on overlays a way to the outside, and on which the routing mesh comes in. */
export const gatewayBridgeName = "docker_gwbridge";

export function isGatewayBridge(network: Network): boolean {
  return network.spec.name === gatewayBridgeName && network.spec.driver === "bridge";
}
