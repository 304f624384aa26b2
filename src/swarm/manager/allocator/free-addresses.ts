// Shares the last addresses of an overlay between tasks and nodes. A task runs only if its node has an address too.
import { hasCode, messageOf } from "../../../lib/base/errors.ts";
import type { Network, Node, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State, TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { isOverlay } from "../../shared/state/network-facts.ts";
import { canJoin, describeUnjoinable, hasAddressOn } from "../../shared/state/network-nodes.ts";
import type { Draft, View } from "../../shared/state/objects.ts";
import { stateOf } from "../../shared/state/tasks.ts";
import { AddressPointers, countFree, growUntilFree, latest } from "./addresses.ts";

/** No more addresses are kept for nodes. The scheduler then uses the nodes that have got one. */
const maxKept = 16;

/**
 * Must pass before a task that has no node yet takes an address.
 * @throws {EngineError} `exhausted` if the nodes of the tasks that wait for the scheduler may need what is left.
 */
export function keepAddressesForNodes(draft: Draft, network: Network, pointers: AddressPointers): void {
  if (countFree(draft, network, { pointers, atMost: maxKept + 1 }) > maxKept) return;
  growUntilFree(draft, network, { pointers, count: 1 + neededByNodes(draft, network) });
}

function neededByNodes(view: View, network: Network): number {
  const ready = view.list("node").filter(({ status }) => status?.state === NodeStatus_State.READY);
  const outside = ready.filter((node) => !hasAddressOn(node, network.id));
  const unplaced = view.tasksOf("network", network.id).filter(isUnplaced).length;
  // The new task itself can go to a node that has an address, if there is one.
  const own = outside.length === ready.length ? 1 : 0;
  return Math.min(outside.length, unplaced + own, maxKept);
}

export function isUnplaced(task: Task): boolean {
  return stateOf(task) === TaskState.PENDING && task.desiredState <= TaskState.COMPLETE;
}

/** An overlay's free addresses, as one write of the scheduler knows them. */
interface Supply {
  /** The nodes that will take one at the end of the write. */
  readonly arriving: Set<string>;
  /** At least so many are free. */
  free: number;
  /** Set when it has no more, and cannot grow. */
  shortage?: string;
}

/** Tells the scheduler which nodes can join a task's overlays. It is valid for one write. */
export class FreeAddresses {
  readonly #draft: Draft;
  /** By network id. */
  readonly #supplies = new Map<string, Supply>();

  constructor(draft: Draft) {
    this.#draft = draft;
  }

  /** Why the node cannot join the task's overlays; undefined if it can. A full one may grow for it. */
  problemOf(task: Task, node: Node): string | undefined {
    for (const network of this.#overlaysNewTo(node, task)) {
      const shortage = this.#shortageOf(network);
      if (shortage !== undefined) return shortage;
      const current = latest(this.#draft, network);
      if (!canJoin(node, current)) return describeUnjoinable(node, current);
    }
    return undefined;
  }

  /** Notes that the node has got the task. */
  admit(task: Task, node: Node): void {
    for (const { id } of this.#overlaysNewTo(node, task)) this.#supplyOf(id).arriving.add(node.id);
  }

  #overlaysNewTo(node: Node, task: Task): readonly Network[] {
    const current = this.#draft.get("node", node.id) ?? node;
    return task.networks
      .flatMap(({ network }) => (network !== undefined && isOverlay(network) ? network.id : []))
      .filter((id) => !hasAddressOn(current, id) && !this.#supplyOf(id).arriving.has(node.id))
      .flatMap((id) => this.#draft.get("network", id) ?? []);
  }

  #supplyOf(networkId: string): Supply {
    return this.#supplies.getOrInsertComputed(networkId, () => ({ arriving: new Set(), free: 0 }));
  }

  #shortageOf(network: Network): string | undefined {
    const supply = this.#supplyOf(network.id);
    const count = supply.arriving.size + 1;
    if (supply.free >= count || supply.shortage !== undefined) return supply.shortage;

    const pointers = new AddressPointers();
    try {
      growUntilFree(this.#draft, network, { pointers, count });
      supply.free = countFree(this.#draft, latest(this.#draft, network), { pointers, atMost: 2 * count });
    } catch (error) {
      if (!hasCode(error, "exhausted")) throw error;
      supply.shortage = messageOf(error);
    }
    return supply.shortage;
  }
}
