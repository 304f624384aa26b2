// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../lib/base/errors.ts";
import type { Network, NetworkSpec } from "./model.ts";
import type { SwarmNetworks } from "./swarm.ts";

/** compat: this node's own place on ingress, where published ports lead (reference: network-data-plane 8.1). */
export const ingressSandboxId = "ingress-sbox";

/* Who makes a network, and where it is. A new scope starts here. */

/** Drivers whose networks a swarm can have on each node, although they do not connect hosts. */
const driversOfNodes: ReadonlySet<string> = new Set(["bridge", "ipvlan", "macvlan"]);

/** Whether the swarm or the cluster store makes a requested network, or this host alone. */
export function isMadeBySwarm(spec: NetworkSpec, { role, scope }: Pick<SwarmNetworks, "role" | "scope">): boolean {
  return spec.driver === "overlay" || (spec.scope === "swarm" && role !== "none" && scope !== "global");
}

/**
 * Whether the network connects hosts. Then a manager chooses subnets and addresses and gossip reports endpoints; with a
 * cluster store (scope `global`) the store does both.
 */
export function connectsHosts({ scope }: Pick<Network, "scope">): boolean {
  return scope !== "local";
}

/**
 * A swarm's network whose driver does not connect hosts (bridge, macvlan, ipvlan), as one node has it. Each node
 * chooses subnet, parent and addresses, as for local networks, except as managed-addresses.ts says.
 */
export function isNodeLocal({ scope, spec }: Network): boolean {
  return scope === "local" && spec.scope === "swarm";
}

export function isOfSwarm(network: Network): boolean {
  return connectsHosts(network) || isNodeLocal(network);
}

/** The network with the scope that users see. */
export function withVisibleScope(network: Network): Network {
  return isNodeLocal(network) ? { ...network, scope: "swarm" } : network;
}

/** compat: the words for a network's end differ by scope. */
export function removalEventOf(network: Network): "remove" | "destroy" {
  return isOfSwarm(network) && network.scope !== "global" ? "remove" : "destroy";
}

/** Refuses a network of the swarm on a node that is no manager. Pure. @throws {EngineError} in Docker's words. */
export function refuseOutsideManager(spec: NetworkSpec, { role, scope }: Pick<SwarmNetworks, "role" | "scope">): void {
  // compat: all texts (reference: network-data-plane 15)
  if (spec.scope === "local") {
    throw new EngineError("forbidden", "cannot downgrade network scope for overlay networks");
  }
  if (scope === "global" && spec.scope === "swarm") {
    throw new EngineError("forbidden", "cannot create a swarm scoped network when swarm is not active");
  }
  if (role === "none") throw notManager();
  if (role === "worker") {
    const text =
      "Cannot create a multi-host network from a worker node. Please create the network from a manager node.";
    throw new EngineError("forbidden", text);
  }
}

/** Refuses drivers that a swarm's network cannot have. Pure. @throws {EngineError} */
export function refuseDriverInSwarm(spec: NetworkSpec): void {
  if (spec.ingress) throw new EngineError("forbidden", "Ingress network can only be global scope network");
  if (driversOfNodes.has(spec.driver)) return;
  const text = `cannot create a swarm's network with driver ${JSON.stringify(spec.driver)}: expected overlay, bridge, macvlan or ipvlan`;
  throw new EngineError("unsupported", text);
}

function notManager(): EngineError {
  const text = `This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.`;
  return new EngineError("forbidden", text);
}
