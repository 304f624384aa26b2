/**
 * Overlay networks: VXLAN between hosts. This module decides which namespaces, bridges, VXLAN devices, forwarding and
 * neighbour entries this host needs for its endpoints and their peers. `kernel/` applies them. Peers come from
 * `PeerTable`; the manager has assigned addresses and VNIs.
 */

export { overlayNamespace, subnetRoutes, unfilteredBridges } from "./desired.ts";
export { type OverlayDriver, openOverlayDriver } from "./driver.ts";
export { cannotEncrypt } from "./encryption/mod.ts";
export type { GuardedOverlay, SenderGuard } from "./installed-overlay.ts";
export { carriesIpv6, ipv6For, minIpv6MtuBytes } from "./ipv6.ts";
export { hasMulticast, multicastChoiceOf, multicastRoutes } from "./multicast.ts";
export { checkOverlaySwitches } from "./options.ts";
export type { OverlayPolicy } from "./policy.ts";
export { isSameLayout, onLinkSubnets, subnetFor, subnetsOf, withFormerSubnets } from "./subnets.ts";
