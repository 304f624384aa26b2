// compat: the error messages are Docker's, because scripts read them.

import { Code, ConnectError } from "@connectrpc/connect";
import type { Network, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { networkClaim } from "../../shared/state/claims.ts";
import type { Draft } from "../../shared/state/objects.ts";
import { needsIngress } from "../../shared/state/ports.ts";
import { isFeatureAttachment, isIngress, isLive } from "../../shared/state/tasks.ts";

/** @throws {ConnectError} naming the service or task that uses the network. */
export function refuseUsed(draft: Draft, network: Network): void {
  const { id } = network;
  if (isIngress(network)) {
    const service = draft.list("service").find(({ spec }) => needsIngress(spec?.endpoint));
    // Tasks on it belong to services without published ports or to removed ones.
    if (service === undefined) return;
    const text = `ingress network cannot be removed because service ${service.id} depends on it`;
    throw new ConnectError(text, Code.FailedPrecondition);
  }
  const service = draft.holdersOf(networkClaim(id)).find(({ kind }) => kind === "service");
  if (service !== undefined) {
    throw new ConnectError(`network ${id} is in use by service ${service.id}`, Code.FailedPrecondition);
  }
  const task = draft.tasksOf("network", id).find((one) => keepsNetwork(draft, one));
  if (task !== undefined) {
    throw new ConnectError(`network ${id} is in use by task ${task.id}`, Code.FailedPrecondition);
  }
}

/** Whether the task prevents the removal of its network. One that will end by itself does not. */
function keepsNetwork(draft: Draft, task: Task): boolean {
  if (!isLive(task) || task.desiredState > TaskState.COMPLETE) return false;
  // The orchestrator stops the tasks of a removed service in a later write.
  if (task.serviceId !== "") return draft.get("service", task.serviceId) !== undefined;
  return !isFeatureAttachment(task);
}
