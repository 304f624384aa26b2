// Finds the nodes whose HTTP proxy runs, and their public addresses.
import { messageOf } from "../../base/errors.ts";
import { familyOf, type IpAddress, isPrivate, parseIp } from "../../base/ip.ts";
import { getOwn } from "../../base/records.ts";
import { proxyServiceName } from "../../http-routing/mod.ts";
import { isShuttingDown, publicAddressLabel, type Swarm } from "../../swarm/mod.ts";
import { isSpecial } from "../../underlay/mod.ts";
import { EdgeCalls } from "../../wire/gen/node_edge_pb.ts";
import type { Node } from "../../wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State, TaskState } from "../../wire/gen/swarm_types_pb.ts";
import { hostnameOf } from "../hostname.ts";

export interface ProxyNode {
  readonly node: string;
  readonly addresses: readonly IpAddress[];
  /** Why it has no address; empty if it has one. */
  readonly problem: string;
}

type Sources = Pick<Swarm, "control" | "nodes" | "nodeClient">;

const callTimeoutMs = 3000;

export class ProxyNodes {
  readonly #swarm: Sources;
  /** The last response of each node. It counts while the node's weftd restarts, because its proxy goes on. */
  readonly #reported = new Map<string, readonly string[]>();

  constructor(swarm: Sources) {
    this.#swarm = swarm;
  }

  async list(signal: AbortSignal): Promise<readonly ProxyNode[]> {
    const proxies = (await this.#swarm.control().tasks()).filter(
      ({ serviceAnnotations, status, desiredState }) =>
        serviceAnnotations?.name === proxyServiceName("") &&
        status?.state === TaskState.RUNNING &&
        desiredState === TaskState.RUNNING,
    );
    const ids = new Set(proxies.map(({ nodeId }) => nodeId));
    for (const id of this.#reported.keys()) if (!ids.has(id)) this.#reported.delete(id);
    const nodes = (await this.#swarm.nodes()).filter(
      (node) => ids.has(node.id) && node.status?.state === NodeStatus_State.READY && !isShuttingDown(node),
    );
    const found = await Promise.all(nodes.map((node) => this.#describe(node, signal)));
    signal.throwIfAborted();
    return found.sort((a, b) => a.node.localeCompare(b.node));
  }

  async #describe(node: Node, signal: AbortSignal): Promise<ProxyNode> {
    try {
      const label = getOwn(node.spec?.annotations?.labels, publicAddressLabel);
      const addresses = label?.split(",").map((text) => parseIp(text.trim())) ?? (await this.#detect(node.id, signal));
      return { node: hostnameOf(node), addresses, problem: "" };
    } catch (error) {
      const problem = `${messageOf(error)}; give the node the label ${publicAddressLabel}=ADDRESS`;
      return { node: hostnameOf(node), addresses: [], problem };
    }
  }

  async #detect(nodeId: string, signal: AbortSignal): Promise<readonly IpAddress[]> {
    try {
      const client = this.#swarm.nodeClient(EdgeCalls, nodeId);
      this.#reported.set(nodeId, (await client.listAddresses({}, signal, { timeoutMs: callTimeoutMs })).addresses);
    } catch (error) {
      if (!this.#reported.has(nodeId)) throw error;
    }
    const usable = (this.#reported.get(nodeId) ?? []).map(parseIp).filter((one) => !isPrivate(one) && !isSpecial(one));
    if (usable.length === 0) throw new Error("no interface has a public address");
    return [4, 6].flatMap((family) => usable.find((one) => familyOf(one) === family) ?? []);
  }
}
