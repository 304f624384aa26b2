/**
 * The edges of the swarm's network: single ports for a laptop through the API (`forward/`), whole networks through
 * WireGuard (`peers/`), and addresses that move between nodes (`floating/`). Managers store these as resources; this
 * module follows them on each node, and tells `network/` which egress gateways it needs and which nodes are near.
 */

export type { Edge, EdgeReport } from "./edge.ts";
export type { AddressStatus } from "./floating/address-control.ts";
export { unknownGatewayWarnings } from "./label-warnings.ts";
export type { PeerStatus } from "./peers/model.ts";
export { addressProgramKind } from "./resources/address-program.ts";
export { floatingAddressKind } from "./resources/floating-address.ts";
export { peerKind } from "./resources/peer.ts";
