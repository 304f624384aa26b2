import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError } from "@connectrpc/connect";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { newSwarmId } from "../../../lib/base/ids.ts";
import { tryParseIp } from "../../../lib/base/ip.ts";
import type { Random } from "../../../lib/base/random.ts";
import { type Network, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { AttachNetworkRequest } from "../../../lib/wire/gen/swarm_resource_pb.ts";
import { NetworkAttachmentConfigSchema, TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { Features } from "../../shared/feature.ts";
import { runsWeft } from "../../shared/node-release.ts";
import { addressClaim } from "../../shared/state/claims.ts";
import { isEncrypted, isWindows } from "../../shared/state/encryption.ts";
import { byName } from "../../shared/state/indexes.ts";
import { isManagedLan, isOverlay } from "../../shared/state/network-facts.ts";
import { canJoin, describeUnjoinable, hasAddressOn } from "../../shared/state/network-nodes.ts";
import type { Draft, ObjectStore, View } from "../../shared/state/objects.ts";
import { featureAttachmentAnnotations } from "../../shared/state/tasks.ts";
import { AddressPointers, allocateAddress, formerAddressOn } from "../allocator/addresses.ts";
import { attachTask, needsNodeAddress, type OwnAddress } from "../allocator/attachments.ts";

interface AttachmentsOptions {
  readonly objects: ObjectStore;
  readonly features: Features;
  readonly pointers: AddressPointers;
  readonly clock: Clock;
  readonly random: Random;
  readonly reallocate: (draft: Draft) => void;
}

/**
 * Attachments of plain containers to attachable networks (reference: swarm-control-plane 9). Task, address and the
 * node's own address on that network are one write. The node is known, so no scheduler is involved.
 */
export class Attachments {
  readonly #options: AttachmentsOptions;

  constructor(options: AttachmentsOptions) {
    this.#options = options;
  }

  /** @returns The attachment id, which is the new task's. */
  async attach(nodeId: string, request: AttachNetworkRequest): Promise<string> {
    const { objects, features, pointers, clock, random, reallocate } = this.#options;
    const target = request.config?.target ?? "";
    const id = newSwarmId(random);
    await objects.write((draft) => {
      const node = draft.get("node", nodeId);
      if (node === undefined) throw new ConnectError(`node ${nodeId} not found`, Code.NotFound);
      const network = findNetwork(draft, target);
      const requester = { nodeId, containerId: request.containerId, networkId: network.id };
      const isOfFeature = features.some((feature) => feature.ownsAttachment?.(draft, requester));
      if (network.spec?.attachable !== true && !isOfFeature) {
        throw new ConnectError(`network ${target} not manually attachable`, Code.PermissionDenied);
      }
      if (isEncrypted(network) && isWindows(node)) throw new ConnectError(noWindows(network), Code.FailedPrecondition);
      if (isManagedLan(network) && !runsWeft(node)) {
        const text = `network ${target} has addresses from the managers, which dockerd does not use`;
        throw new ConnectError(text, Code.FailedPrecondition);
      }
      if (!canJoin(node, network)) throw new ConnectError(describeUnjoinable(node, network), Code.FailedPrecondition);
      const config = create(NetworkAttachmentConfigSchema, {
        target: network.id,
        addresses: request.config?.addresses ?? [],
        aliases: request.config?.aliases ?? [],
      });
      const runtime = { case: "attachment" as const, value: { containerId: request.containerId } };
      const task = create(TaskSchema, {
        id,
        nodeId,
        ...(isOfFeature && { annotations: featureAttachmentAnnotations }),
        spec: { runtime, networks: [config] },
        status: {
          state: TaskState.ASSIGNED,
          message: "scheduler confirmed task can run on preassigned node",
          timestamp: timestampFromDate(clock.wall()),
        },
        desiredState: TaskState.RUNNING,
        networks: refusingAsRpc(() => attachTask(draft, [config], pointers, formerAddress(request))),
      });
      draft.put("task", task);
      // A node that needs an address there too would wait for it until its timeout.
      const hasAddress = hasAddressOn(node, network.id);
      if (isOverlay(network) && !hasAddress && needsNodeAddress(draft, node, network))
        refusingAsRpc(() => allocateAddress(draft, network, "", new AddressPointers()));
      reallocate(draft);
    });
    return id;
  }

  async detach(nodeId: string, attachmentId: string): Promise<void> {
    const { objects, reallocate } = this.#options;
    await objects.write((draft) => {
      const task = draft.get("task", attachmentId);
      if (task?.spec?.runtime.case !== "attachment") {
        throw new ConnectError(`attachment ${attachmentId} not found`, Code.NotFound);
      }
      if (task.nodeId !== nodeId) {
        throw new ConnectError(`attachment ${attachmentId} doesn't belong to this node`, Code.PermissionDenied);
      }
      draft.delete("task", attachmentId);
      reallocate(draft);
    });
  }
}

/** The container's former address if it is free, unless the container asks for one. */
function formerAddress({ config, weftFormerAddresses }: AttachNetworkRequest): OwnAddress {
  return (view, network) => {
    if (config !== undefined && config.addresses.length > 0) return undefined;
    return weftFormerAddresses
      .flatMap((former) => (former.network === network.id && tryParseIp(former.address)) || [])
      .filter((address) => !view.isClaimed(addressClaim(network.id, address)))
      .flatMap((address) => formerAddressOn(view, network, address) ?? [])
      .at(0);
  };
}

function noWindows({ spec }: Network): string {
  const name = JSON.stringify(spec?.annotations?.name ?? "");
  return `network ${name} is encrypted, and Windows nodes cannot take part in encrypted overlay networks`;
}

/** Finds a network by its id, or else by its name. */
export function findNetwork(view: View, target: string): Network {
  const found = view.get("network", target) ?? view.find(byName.network, target)[0];
  if (found === undefined) throw new ConnectError(`network ${target} not found`, Code.NotFound);
  return found;
}

/**
 * Turns a refusal into an error of the call, so that the caller learns at once that no address can be assigned.
 * swarmkit lets the caller wait for its time limit.
 */
function refusingAsRpc<T>(act: () => T): T {
  try {
    return act();
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    const code = error.code === "exhausted" ? Code.ResourceExhausted : Code.FailedPrecondition;
    throw new ConnectError(error.message, code, undefined, undefined, error);
  }
}
