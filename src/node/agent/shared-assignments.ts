import type { Network, NodeNetworks, ServiceSettings } from "../../network/mod.ts";
import { decodeNetwork } from "../../swarm/state/network-codec.ts";
import { decodeServiceSettings } from "../../swarm/state/service-settings.ts";
import {
  AssignmentChange_AssignmentAction,
  type AssignmentsMessage,
  AssignmentsMessage_Type,
} from "../../wire/gen/swarm_dispatcher_pb.ts";

/** Takes the assignments that every node gets: the network settings of services, and attachable overlays. */
export class SharedAssignments {
  readonly #networks: () => Pick<NodeNetworks, "updateServiceSettings">;
  readonly #attachable = new Map<string, Network>();

  constructor(networks: () => Pick<NodeNetworks, "updateServiceSettings">) {
    this.#networks = networks;
  }

  attachableNetworks(): readonly Network[] {
    return [...this.#attachable.values()];
  }

  /** Must be called before the message's tasks are started, so that they begin with the current settings. */
  assign(message: AssignmentsMessage): void {
    const isComplete = message.type === AssignmentsMessage_Type.COMPLETE;
    const changed: ServiceSettings[] = [];
    const removed: string[] = [];
    if (isComplete) this.#attachable.clear();
    for (const { action, assignment } of message.changes) {
      const item = assignment?.item;
      const isRemoved = action === AssignmentChange_AssignmentAction.REMOVE;
      if (item?.case === "weftSettings") {
        if (isRemoved) removed.push(item.value.id);
        else changed.push(decodeServiceSettings(item.value));
      } else if (item?.case === "weftNetwork") {
        if (isRemoved) this.#attachable.delete(item.value.id);
        else this.#attachable.set(item.value.id, decodeNetwork(item.value));
      }
    }
    this.#networks().updateServiceSettings({ isComplete, changed, removed });
  }
}
