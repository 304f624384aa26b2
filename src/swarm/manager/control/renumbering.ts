// The leader's loop that takes networks out of their retiring subnets.
import type { Clock } from "../../../lib/base/clock.ts";
import type { Log } from "../../../lib/base/log.ts";
import { NetworkCalls } from "../../../lib/wire/gen/node_networks_pb.ts";
import type { Network } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { defaultTimeoutMs, nodeClient } from "../../shared/calls/channel.ts";
import type { Features } from "../../shared/feature.ts";
import { mayEndMembership } from "../../shared/state/network-members.ts";
import { nodesOn } from "../../shared/state/network-nodes.ts";
import { activeSubnetsOf, retiringSubnetsOf } from "../../shared/state/network-subnets.ts";
import type { ObjectChange, ObjectStore } from "../../shared/state/objects.ts";
import { ReconcileLoop } from "../../shared/state/reconcile-loop.ts";
import type { AddressPointers } from "../allocator/addresses.ts";
import type { NodeChannels } from "./node-channels.ts";
import { renumber } from "./renumbering-steps.ts";

interface RenumberingOptions {
  readonly objects: ObjectStore;
  readonly features: Features;
  readonly pointers: AddressPointers;
  readonly nodes: Pick<NodeChannels, "to">;
  readonly clock: Clock;
  readonly log: Log;
}

/** No event says that a node has applied a network. */
const askAgainMs = 500;

export class Renumbering implements Disposable {
  readonly #options: RenumberingOptions;
  readonly #running = new DisposableStack();
  readonly #loop: ReconcileLoop;
  /** The stored forms of networks whose subnets all nodes have been found to have. */
  readonly #applied = new WeakSet<Network>();
  #hasWork = false;

  constructor(options: RenumberingOptions) {
    this.#options = options;
    this.#loop = this.#running.use(new ReconcileLoop(() => this.#round(), { ...options, name: "renumbering" }));
  }

  start(): void {
    const matters = (change: ObjectChange) => {
      if (this.#hasWork) return change.kind === "network" || change.kind === "service" || mayEndMembership(change);
      return change.kind === "network" && change.after !== undefined && retiringSubnetsOf(change.after).length > 0;
    };
    this.#running.use(
      this.#options.objects.changes.listen((changes) => {
        if (changes.some(matters)) this.#loop.trigger();
      }),
    );
    this.#loop.trigger();
  }

  [Symbol.dispose](): void {
    this.#running.dispose();
  }

  async #round(): Promise<void> {
    const { objects } = this.#options;
    const networks = objects.list("network").filter((network) => retiringSubnetsOf(network).length > 0);
    this.#hasWork = networks.length > 0;

    await Promise.all(networks.map((network) => this.#askNodes(network)));
    const ready = networks.filter((network) => this.#applied.has(network));
    if (ready.length < networks.length) this.#loop.triggerAfter(askAgainMs);
    if (ready.length === 0 || this.#running.disposed) return;

    await objects.write((draft) => {
      const unchanged = ready.filter((network) => draft.get("network", network.id) === network);
      renumber(
        draft,
        unchanged.map(({ id }) => id),
        this.#options,
      );
    });
  }

  /** A container that resolved a new virtual IP before it has a route to that subnet would not reach it. */
  async #askNodes(network: Network): Promise<void> {
    if (this.#applied.has(network)) return;
    const nodes = nodesOn(this.#options.objects, network.id).filter(
      ({ status }) => status?.state !== NodeStatus_State.DOWN,
    );
    const answers = await Promise.all(nodes.map(({ id }) => this.#hasApplied(id, network)));
    if (answers.every(Boolean)) this.#applied.add(network);
  }

  async #hasApplied(nodeId: string, network: Network): Promise<boolean> {
    const { nodes, clock, log } = this.#options;
    try {
      const client = nodeClient(NetworkCalls, nodes.to(nodeId));
      const { subnets, problem } = await client.getAppliedNetwork(
        { networkId: network.id },
        clock.timeout(defaultTimeoutMs),
      );
      const isInstalled = subnets.length > 0;
      return (
        problem === "" && (!isInstalled || activeSubnetsOf(network).every(({ subnet }) => subnets.includes(subnet)))
      );
    } catch (error) {
      // `weft network update` asks the nodes too, and names those that are behind.
      log.debug("cannot ask a node for a network's subnets", { node: nodeId, network: network.id, error });
      return false;
    }
  }
}
