import { Hub } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import type { PeerTable } from "../model/swarm.ts";
import { effectsOf } from "../model/task-traffic.ts";
import type { ServiceState, ServiceTable } from "./service-table.ts";

interface DrainAcksDeps {
  readonly services: ServiceTable;
  readonly peerTable: PeerTable;
  readonly clock: Clock;
  /** Whether an endpoint is this host's. */
  readonly isOwn: (endpointId: string) => boolean;
  /**
   * Resolves when new connections on the network follow the service table. Never rejects. After a start this waits
   * for other nodes.
   */
  readonly inForce: (networkId: string) => Promise<void>;
  /** Resolves when nobody on this node needs the draining endpoint any more. Never rejects. */
  readonly diverted: (networkId: string, endpointId: string) => Promise<void>;
}

/** The part of an endpoint's id that nodes send each other. */
const ackLength = 16;
/**
 * The most confirmations for one network, so that the list fits into one packet. Further drains wait for their full
 * time.
 */
const maxAcks = 48;

/**
 * The state of a draining endpoint on this node: `new` if it has only been learned of, `needed` while somebody here
 * still uses it, `free` when the node may confirm.
 */
type Progress = "new" | "needed" | "free";

interface DrainedNetwork {
  /** Other nodes' draining endpoints by the short form of their ids, oldest first. */
  readonly draining: Map<string, { readonly endpointId: string; progress: Progress }>;
  /** The confirmations of each node, for nodes that have sent anything. */
  readonly acks: Map<string, ReadonlySet<string>>;
  readonly subscriptions: readonly Disposable[];
  isWaiting: boolean;
  isPublishing: boolean;
}

/** How long to wait for other nodes. */
interface DrainTimeouts {
  /** The time for nodes that may never confirm anything. */
  readonly graceMs: number;
  /** The time for nodes that have confirmed something on the network before. */
  readonly maxMs: number;
}

/**
 * Nodes tell each other when a stopping task gets no new connections from them, so that it need not wait longer.
 * Other engines do not say this: if one is on the network, or a message is lost, the drain takes its full time.
 */
export class DrainAcks {
  readonly #deps: DrainAcksDeps;
  readonly #networks = new Map<string, DrainedNetwork>();
  readonly #changed = new Hub<void>();

  constructor(deps: DrainAcksDeps) {
    this.#deps = deps;
  }

  join(networkId: string): void {
    if (this.#networks.has(networkId)) return;
    const { services, peerTable } = this.#deps;
    const acks = new Map<string, ReadonlySet<string>>();
    const watch = peerTable.watchDrainAcks?.(networkId, (node, endpoints) => {
      if (endpoints === undefined) acks.delete(node);
      else acks.set(node, new Set(endpoints));
      this.#changed.emit();
    });
    const subscriptions = [services.watch(networkId, (state) => this.#record(networkId, state))];
    if (watch !== undefined) subscriptions.push(watch);
    const state = { isWaiting: false, isPublishing: false };
    this.#networks.set(networkId, { draining: new Map(), acks, subscriptions, ...state });
  }

  leave(networkId: string): void {
    for (const one of this.#networks.get(networkId)?.subscriptions ?? []) one[Symbol.dispose]();
    this.#networks.delete(networkId);
  }

  /** Announces to other nodes that this one will confirm when it does not need their stopping tasks any more. */
  announce(networkId: string): void {
    const network = this.#networks.get(networkId);
    if (network !== undefined) this.#schedulePublish(networkId, network);
  }

  /** Resolves when all other nodes have confirmed each endpoint, or when the time for the remaining nodes is over. */
  async acks(
    endpoints: readonly { readonly id: string; readonly networkId: string }[],
    { graceMs, maxMs }: DrainTimeouts,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#until(() => endpoints.every((one) => this.#isAcknowledged(one, "all")), graceMs, signal);
    await this.#until(() => endpoints.every((one) => this.#isAcknowledged(one, "speaking")), maxMs - graceMs, signal);
  }

  [Symbol.dispose](): void {
    for (const networkId of [...this.#networks.keys()]) this.leave(networkId);
  }

  async #until(isAcknowledged: () => boolean, limitMs: number, signal: AbortSignal): Promise<void> {
    const over = new AbortController();
    using _changed = this.#changed.listen(() => {
      if (isAcknowledged()) over.abort();
    });
    if (limitMs <= 0 || isAcknowledged()) return;
    await this.#deps.clock.sleep(limitMs, AbortSignal.any([signal, over.signal])).catch((error: unknown) => {
      if (!over.signal.aborted) throw error;
    });
  }

  #isAcknowledged(
    { id, networkId }: { readonly id: string; readonly networkId: string },
    whom: "all" | "speaking",
  ): boolean {
    const { peerTable } = this.#deps;
    const others =
      peerTable.others?.(networkId) ??
      peerTable
        .peers(networkId)
        .slice(1)
        .map(({ name }) => name);
    const acks = this.#networks.get(networkId)?.acks;
    const expected = whom === "all" ? others : others.filter((node) => acks?.has(node) === true);
    return expected.every((node) => acks?.get(node)?.has(ackOf(id)) === true);
  }

  #record(networkId: string, { backends }: ServiceState): void {
    const network = this.#networks.get(networkId);
    if (network === undefined) return;
    let isNew = false;
    for (const backend of backends) {
      const { endpointId, isWeft } = backend;
      const { drain } = effectsOf(backend);
      const ack = ackOf(endpointId);
      if (drain === "none") network.draining.delete(ack);

      const isAwaited = drain === "confirm" && isWeft && !this.#deps.isOwn(endpointId);
      if (isAwaited && !network.draining.has(ack)) {
        network.draining.set(ack, { endpointId, progress: "new" });
        isNew = true;
      }
    }
    if (!isNew || network.isWaiting) return;
    network.isWaiting = true;
    void this.#release(networkId, network); // never rejects
  }

  /** Waits until new connections go elsewhere, then for each endpoint until nobody needs it. */
  async #release(networkId: string, network: DrainedNetwork): Promise<void> {
    const { inForce, diverted } = this.#deps;
    // Other parts of this process learn of the change in this same turn.
    await new Promise(setImmediate);
    // Changes that arrived meanwhile are announced too, when they are in force.
    for (let published = -1; published !== network.draining.size;) {
      published = network.draining.size;
      await inForce(networkId);
    }
    network.isWaiting = false;
    for (const one of network.draining.values()) {
      if (one.progress !== "new") continue;
      one.progress = "needed";
      void diverted(networkId, one.endpointId).then(() => {
        one.progress = "free";
        this.#schedulePublish(networkId, network);
      });
    }
  }

  /** Announces endpoints that become free at the same time together. */
  #schedulePublish(networkId: string, network: DrainedNetwork): void {
    if (network.isPublishing) return;
    network.isPublishing = true;
    setImmediate(() => {
      network.isPublishing = false;
      if (this.#networks.get(networkId) !== network) return;
      const free = [...network.draining].filter(([, { progress }]) => progress === "free").map(([ack]) => ack);
      for (const ack of free.slice(0, -maxAcks)) network.draining.delete(ack);
      this.#deps.peerTable.publishDrainAcks?.(networkId, free.slice(-maxAcks));
    });
  }
}

function ackOf(endpointId: string): string {
  return endpointId.slice(0, ackLength);
}
