/**
 * The edges of the swarm's network: single ports for a laptop through the API (`forward/`), whole networks through
 * WireGuard (`peers/`), and addresses that move between nodes (`floating/`). Managers store these as resources; this
 * module follows them on each node, and tells `network/` which egress gateways it needs and which nodes are near.
 */
export { type Edge, type EdgeApi, type EdgeReport, openEdge } from "./edge.ts";
export type { AddedAddress, AddressStatus } from "./floating/address-control.ts";
export type { ForwardTarget } from "./forward/locate.ts";
export type { GatewayStatus, PeerProfile, PeerStatus } from "./peers/model.ts";
