// Refuses a network or a node if an overlay would have the addresses of a node's docker_gwbridge. Pure.

import { Code, ConnectError } from "@connectrpc/connect";
import { type GatewayUser, gatewayConflict } from "../../../core/network/networks/ipam/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { type Cidr, tryParseCidr } from "../../../lib/base/ip.ts";
import type { Network, Node } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { nameOfNode } from "../../shared/node-name.ts";
import { isOverlay } from "../../shared/state/network-facts.ts";
import { isIngress } from "../../shared/state/tasks.ts";

export interface HostBridge {
  /** The host, as a message names it. */
  readonly host: string;
  readonly subnets: readonly Cidr[];
}

/** Limits what is read of one node's report. */
const maxSubnets = 8;

/** The bridges that nodes have reported. A node that is down may never return. */
export function gatewayBridgesOf(nodes: readonly Node[]): readonly HostBridge[] {
  return nodes
    .filter(({ status }) => status?.state !== NodeStatus_State.DOWN)
    .map((node) => ({
      host: `node ${nameOfNode(node)}`,
      subnets: parseSubnets(node.description?.weftGatewaySubnets ?? []),
    }));
}

/** @throws {EngineError} `forbidden` */
export function checkNewNetwork(network: Network, bridges: readonly HostBridge[]): void {
  const conflict = findBridgeConflict(network, bridges);
  if (conflict === undefined) return;
  throw new EngineError("forbidden", `cannot create the network: ${conflict}; choose another --subnet`);
}

/** Says on which host the network has addresses of docker_gwbridge; undefined if on none. */
export function findBridgeConflict(network: Network, bridges: readonly HostBridge[]): string | undefined {
  const overlays = gatewayUsers([network]);
  for (const { host, subnets } of bridges) {
    const conflict = gatewayConflict(overlays, subnets);
    if (conflict !== undefined) return `on ${host}, ${conflict}`;
  }
  return undefined;
}

/** @throws {EngineError} `forbidden` */
export function checkNewSwarm(networks: readonly Network[], bridgeSubnets: readonly Cidr[]): void {
  const conflict = gatewayConflict(gatewayUsers(networks), bridgeSubnets);
  if (conflict === undefined) return;
  throw new EngineError("forbidden", `cannot create the swarm: ${conflict}; choose another --default-addr-pool`);
}

/** @throws {ConnectError} with a code that ends the join. */
export function checkNewNode(networks: readonly Network[], bridgeSubnets: readonly string[]): void {
  const conflict = gatewayConflict(gatewayUsers(networks), parseSubnets(bridgeSubnets));
  if (conflict === undefined) return;
  const advice = "run 'docker network rm docker_gwbridge' here, create it with another subnet, and join again";
  throw new ConnectError(`this host cannot join the swarm: ${conflict}; ${advice}`, Code.FailedPrecondition);
}

function gatewayUsers(networks: readonly Network[]): readonly GatewayUser[] {
  return networks
    .filter((network) => isOverlay(network) && (isIngress(network) || network.spec?.internal !== true))
    .map((network) => ({
      name: network.spec?.annotations?.name ?? "",
      subnets: (network.ipam?.configs ?? []).flatMap(({ subnet }) => tryParseCidr(subnet) ?? []),
      isIngress: isIngress(network),
    }));
}

function parseSubnets(texts: readonly string[]): readonly Cidr[] {
  return texts.slice(0, maxSubnets).flatMap((text) => tryParseCidr(text) ?? []);
}
