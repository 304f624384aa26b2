// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { create, equals } from "@bufbuild/protobuf";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { type Cidr, formatCidr } from "../../../lib/base/ip.ts";
import {
  type Network,
  type NetworkAttachment,
  NetworkAttachmentSchema,
  NetworkSchema,
  type Node,
  type Task,
} from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { IPAMConfig, NetworkAttachmentConfig } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { ingressClaim, nodeNetworkClaim } from "../../shared/state/claims.ts";
import { isManagedLan, isOverlay } from "../../shared/state/network-facts.ts";
import { canJoin, hasAddressOn } from "../../shared/state/network-nodes.ts";
import { activeSubnetsOf, isInSubnet, retiringSubnetsOf } from "../../shared/state/network-subnets.ts";
import type { ClaimsView, Draft, ObjectChange, View } from "../../shared/state/objects.ts";
import { isFeatureAttachment, isIngress, isLive } from "../../shared/state/tasks.ts";
import { type AddressPointers, allocateAddress, latest } from "./addresses.ts";
import { isAllocated } from "./networks.ts";

/** The address that belongs to a task on a network, if there is one that it can have. */
export type OwnAddress = (view: ClaimsView, network: Network) => Cidr | undefined;

/**
 * A task's networks with addresses, in the order of its spec.
 *
 * @throws {EngineError} if an address cannot be assigned.
 */
export function attachTask(
  draft: Draft,
  configs: readonly NetworkAttachmentConfig[],
  pointers: AddressPointers,
  own: OwnAddress = () => undefined,
): Task["networks"] {
  return configs.map((config) => {
    const network = draft.get("network", config.target);
    if (network === undefined) throw new EngineError("not-found", `network ${config.target} not found`);
    if (!isAllocated(network)) throw new EngineError("unavailable", `network ${config.target} is not allocated yet`);
    // Refuses an address that is not available instead of choosing another.
    const wanted = config.addresses.find((address) => address.includes(":")) ?? config.addresses[0] ?? "";
    const addresses =
      isOverlay(network) || isManagedLan(network)
        ? [formatCidr(own(draft, network) ?? allocateAddress(draft, network, wanted, pointers))]
        : [];
    return create(NetworkAttachmentSchema, {
      // It may have grown for this address.
      network: draft.get("network", network.id) ?? network,
      addresses,
      aliases: config.aliases,
      driverAttachmentOpts: config.driverAttachmentOpts,
    });
  });
}

/**
 * New networks of nodes, by node id and network id. Networks that a node has lost are found by looking at its tasks.
 */
export type Arrivals = ReadonlyMap<string, ReadonlyMap<string, Network>>;

/** Whether the node's tasks need it to have an address of its own on this overlay. */
export function needsNodeAddress(view: ClaimsView, node: Node, network: Network): boolean {
  return view.isClaimed(nodeNetworkClaim(node.id, network.id));
}

/**
 * Gives nodes the addresses that their tasks need: one on each overlay network in use there, and always one on
 * ingress (reference: swarm-control-plane 10.3). Keeps existing ones. Each comes with the network as it is now, which
 * is how a node learns of a change.
 *
 * @returns Failures by node, to be reported and tried again.
 */
export function allocateNodes(
  draft: Draft,
  arrivals: Arrivals,
  pointers: AddressPointers,
): ReadonlyMap<string, string> {
  const ingress = ingressOf(draft);
  const isWanted = (node: Node, network: Network) => {
    // A global service's task has its node before the scheduler has accepted it.
    if (!canJoin(node, latest(draft, network))) return false;
    // A node can only have one ingress network. Tasks on a removed one work without the node's address.
    return isIngress(network) ? network.id === ingress?.id : needsNodeAddress(draft, node, network);
  };
  const failures = new Map<string, string>();
  for (const [nodeId, arrived] of arrivals) {
    const node = draft.get("node", nodeId);
    if (node === undefined) continue;
    const kept = node.attachments.filter(({ network }) => network !== undefined && isWanted(node, network));
    const wanted = [...(ingress === undefined ? [] : [ingress]), ...arrived.values()];
    const held: NetworkAttachment[] = [...kept];
    for (const network of wanted) {
      if (held.some((attachment) => attachment.network?.id === network.id)) continue;
      if (!isWanted(node, network)) continue;
      try {
        const addresses = [formatCidr(allocateAddress(draft, network, "", pointers))];
        held.push(create(NetworkAttachmentSchema, { network, addresses }));
      } catch (error) {
        failures.set(nodeId, `node ${nodeId} on network ${network.id}: ${messageOf(error)}`);
      }
    }
    const attachments = held.map((attachment) => {
      try {
        return withCurrentNetwork(draft, withCurrentAddresses(draft, attachment, pointers));
      } catch (error) {
        failures.set(nodeId, `node ${nodeId} on network ${attachment.network?.id}: ${messageOf(error)}`);
        return attachment;
      }
    });
    if (isSameList(attachments, node.attachments)) continue;
    try {
      draft.put("node", { ...node, attachments });
    } catch (error) {
      failures.set(nodeId, `node ${nodeId}: ${messageOf(error)}`);
    }
  }
  return failures;
}

/**
 * A node's address lasts as long as its subnet. On ingress the node gets the next one as soon as that subnet retires, and
 * has both meanwhile. It uses the last for new tasks. Returns the same object if nothing changes.
 */
function withCurrentAddresses(
  draft: Draft,
  attachment: NetworkAttachment,
  pointers: AddressPointers,
): NetworkAttachment {
  const network = attachment.network && draft.get("network", attachment.network.id);
  if (network === undefined) return attachment;
  const within = (subnets: readonly IPAMConfig[]) =>
    attachment.addresses.filter((address) => subnets.some((subnet) => isInSubnet(subnet, address)));

  const retiring = within(retiringSubnetsOf(network));
  if (retiring.length > 0 && !isIngress(network)) return attachment;
  const active = within(activeSubnetsOf(network)).at(-1) ?? formatCidr(allocateAddress(draft, network, "", pointers));
  const addresses = [...retiring, active];
  return isSameList(addresses, attachment.addresses) ? attachment : { ...attachment, addresses };
}

/** The attachment with the network as it is now; the same object if it has that. */
function withCurrentNetwork(view: View, attachment: NetworkAttachment): NetworkAttachment {
  const copy = attachment.network;
  const network = copy && view.get("network", copy.id);
  if (copy === undefined || network === undefined || equals(NetworkSchema, copy, network)) return attachment;
  return { ...attachment, network };
}

function isSameList<T>(a: readonly T[], b: readonly T[]): boolean {
  return a.length === b.length && a.every((item, at) => item === b[at]);
}

/**
 * Sends a changed network to the nodes that have only a feature's attachment on it, and so no address of their own.
 * @returns Whether all of them fitted into this write.
 */
export function refreshFeatureAttachments(draft: Draft, networkId: string): boolean {
  for (const task of draft.tasksOf("network", networkId).filter(isFeatureAttachment).filter(isLive)) {
    const networks = task.networks.map((attachment) => withCurrentNetwork(draft, attachment));
    if (isSameList(networks, task.networks)) continue;
    if (draft.isFull) return false;
    draft.put("task", { ...task, networks });
  }
  return true;
}

/** The overlay networks of a node's running tasks. */
export function networksOn(view: View, nodeId: string): ReadonlyMap<string, Network> {
  const networks = new Map<string, Network>();
  for (const task of view.tasksOf("node", nodeId)) if (isLive(task)) addNetworks(networks, task);
  return networks;
}

function addNetworks(networks: Map<string, Network>, task: Task): void {
  for (const { network } of task.networks)
    if (network !== undefined && isOverlay(network)) networks.set(network.id, network);
}

/** The ingress network, when it has its subnet. */
export function ingressOf(view: ClaimsView): Network | undefined {
  const [holder] = view.holdersOf(ingressClaim);
  const ingress = holder === undefined ? undefined : view.get("network", holder.id);
  return ingress !== undefined && isAllocated(ingress) ? ingress : undefined;
}

/**
 * Nodes whose attachments may have to change, with their new networks. Only checks the changes, except for networks.
 */
export function nodesTouched(view: View, changes: readonly ObjectChange[]): Arrivals {
  const touched = new Map<string, Map<string, Network>>();
  const touch = (nodeId: string) => {
    return touched.getOrInsertComputed(nodeId, () => new Map<string, Network>());
  };

  const touchByTask = ({ before, after }: Extract<ObjectChange, { kind: "task" }>) => {
    if (placementOf(before) === placementOf(after)) return;

    if (before !== undefined && before.nodeId !== "") touch(before.nodeId);
    if (after !== undefined && after.nodeId !== "" && isLive(after)) addNetworks(touch(after.nodeId), after);
  };

  const touchByNetwork = ({ id, before, after }: Extract<ObjectChange, { kind: "network" }>) => {
    const network = after ?? before;
    const isOnEveryNode = network !== undefined && isIngress(network);

    for (const node of view.list("node")) {
      if (isOnEveryNode || hasAddressOn(node, id)) touch(node.id);
    }
  };

  for (const change of changes) {
    if (change.kind === "node") touch(change.id);
    if (change.kind === "task") touchByTask(change);
    if (change.kind === "network") touchByNetwork(change);
  }
  return touched;
}

/** The parts of a task that matter for its node's attachments. */
function placementOf(task: Task | undefined): string {
  if (task === undefined || task.nodeId === "" || !isLive(task)) return "";
  return [task.nodeId, ...task.networks.map(({ network }) => network?.id ?? "")].join(" ");
}
