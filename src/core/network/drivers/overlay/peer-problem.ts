import { familyOf, isMulticast, isUnspecified, macToBytes } from "../../../../lib/base/ip.ts";
import { floodMac } from "../../../kernel/mod.ts";
import type { OverlayPeer } from "../../model/swarm.ts";
import { type Subnet, subnetFor } from "./subnets.ts";

/** Why a peer's record cannot be programmed; undefined if it can. */
export function peerProblem(
  subnets: readonly Subnet[],
  peer: OverlayPeer,
  family: 4 | 6 | undefined,
): string | undefined {
  if (subnetFor(subnets, peer.address) === undefined) return "its address is in none of the network's subnets";
  if (peer.mac === floodMac || ((macToBytes(peer.mac)[0] as number) & 1) !== 0)
    return "its hardware address is a multicast address";
  if (isUnspecified(peer.vtep) || isMulticast(peer.vtep)) return "its tunnel endpoint is not a host address";
  if (family !== undefined && familyOf(peer.vtep) !== family)
    return "its tunnel endpoint has a different address family";
  return undefined;
}
