// A worker does not know which nodes are up. It only notices that it has a manager, and that gossip reaches nobody.
import { tryParseHostPort } from "../../../lib/base/ip.ts";
import { probeHost } from "../../../swarm/shared/mod.ts";
import { type Cause, cause } from "./check.ts";
import type { HostReadings } from "./readings.ts";
import { isLost } from "./underlay.ts";

const tries = 3;

const addressesOf = (managers: readonly string[]) => managers.flatMap((one) => tryParseHostPort(one)?.address ?? []);

/** Pure. */
export function isWithoutGossip({ swarm, underlay }: HostReadings): boolean {
  const isWorkerWithManager = swarm.state === "active" && swarm.aloneMs === 0 && swarm.nodes.length === 0;
  // Other findings name these causes, for which opening a port would not help.
  const isExplained = (swarm.gossip?.unreadable.length ?? 0) > 0 || underlay?.peers.some(isLost) === true;
  return isWorkerWithManager && swarm.gossipMembers === 1 && !isExplained;
}

/** Tells a closed port from a node that has just started, and whose gossip is about to join. */
export async function areGossipPortsClosed(managers: readonly string[], signal: AbortSignal): Promise<boolean> {
  const addresses = addressesOf(managers);
  for (let round = 0; round < tries; round++) {
    const results = await Promise.all(addresses.map((address) => probeHost(address, signal)));
    if (results.includes("listening")) return false;
  }
  return addresses.length > 0;
}

/** Pure. */
export function findMissingGossip(now: HostReadings): readonly Cause[] {
  if (now.isGossipPortClosed !== true || !isWithoutGossip(now)) return [];
  return [
    cause("WEFT406", "error", {
      what: "gossip reaches no other node, so the names and addresses of their containers are missing here",
      evidence: ["a manager answers on port 2377, but none accepts a connection on port 7946"],
      remedy:
        "allow TCP and UDP 7946 between this host and all other nodes, both ways, in cloud firewalls and security groups too",
      peers: addressesOf(now.swarm.managers),
    }),
  ];
}
