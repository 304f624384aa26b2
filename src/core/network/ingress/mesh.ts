import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../lib/base/clock.ts";
import { Condition } from "../../../lib/base/condition.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import type { Cidr } from "../../../lib/base/ip.ts";
import { Pacer } from "../../../lib/base/pacer.ts";
import { portsPerBlock } from "../model/port-blocks.ts";
import type { RestartBarrier } from "../model/restart-barrier.ts";
import type { PeerTable } from "../model/swarm.ts";
import { flushFlowsIn } from "../portmapping/flush-flows.ts";
import type { ServiceState, ServiceTable } from "../services/service-table.ts";
import { type EntryDeps, Ipv6Error, MeshEntry } from "./entry.ts";
import { MeshFlows } from "./flows.ts";
import { hasSameInterfaces, type MeshSandbox } from "./mesh-sandbox.ts";
import type { MeshContext, PortBlockDeps } from "./port-block.ts";
import { PortBlocks } from "./port-blocks.ts";
import { portLimitOf } from "./port-limit.ts";
import { PortOwners } from "./port-owners.ts";
import { cutClosedFlows, type PublishedMeshPort } from "./published-port.ts";
import { TaskSubnets } from "./task-subnets.ts";

export interface MeshDeps extends EntryDeps, PortBlockDeps {
  readonly services: ServiceTable;
  readonly peerTable: PeerTable;
  readonly barrier: RestartBarrier;
  readonly clock: Clock;
}

/** A port that this node could not publish. */
type RefusedMeshPort = Pick<PublishedMeshPort, "port" | "service" | "hostRanges"> & { readonly reason: string };

interface Opened extends MeshContext {
  readonly networkId: string;
  readonly stack: DisposableStack;
  /** Whether the kernel still has the state from before the restart. */
  isInherited: boolean;
  readonly ports: PortBlocks;
}

/**
 * The routing mesh on this node. Each published port leads from the host to the ingress sandbox, and from there to
 * the service's tasks on any node.
 */
export class RoutingMesh implements AsyncDisposable {
  readonly #deps: MeshDeps;
  readonly #closed = new AbortController();
  #opened: Opened | undefined;
  /** The mesh that is being closed, or could not be closed yet. */
  #closing: Opened | undefined;
  /** The latest entry, also while it is being opened or closed. */
  #entry: MeshEntry | undefined;
  /** Resolves when old state may have been released. A new promise replaces it then. */
  readonly #released = new Condition();

  constructor(deps: MeshDeps) {
    this.#deps = deps;
  }

  /** Called when the ingress sandbox is up. Idempotent. `near`: networks whose addresses may exist elsewhere too. */
  async open(
    {
      networkId,
      sandbox,
      near,
    }: { readonly networkId: string; readonly sandbox: MeshSandbox; readonly near: readonly Cidr[] },
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#closing !== undefined) await this.close(this.#closing.networkId, signal);
    const before = this.#opened;
    const isSame = before?.networkId === networkId && hasSameInterfaces(before.sandbox, sandbox);
    if (before !== undefined && !isSame) await this.close(before.networkId, signal);
    const entry = this.#opened?.entry ?? new MeshEntry(this.#deps, sandbox);
    this.#entry = entry;
    await (this.#opened === undefined ? entry.open(near, signal) : entry.update(sandbox, near, signal));
    crashPoint("mesh.sandbox");
    if (this.#opened === undefined) this.#follow({ networkId, sandbox, entry });
    else this.#moveTo(this.#opened, sandbox);
  }

  /** Called when networks were added or removed. */
  async setNear(near: readonly Cidr[], signal: AbortSignal): Promise<void> {
    await this.#opened?.entry.setNear(near, signal);
  }

  /**
   * Unpublishes everything, before the ingress sandbox is removed. Idempotent; after a failure it continues where it
   * stopped. Does nothing if the sandbox already belongs to another network.
   */
  async close(networkId: string, signal: AbortSignal): Promise<void> {
    if (this.#opened?.networkId === networkId) {
      this.#closing = this.#opened;
      this.#opened = undefined;
      this.#closing.stack.dispose();
      this.#notifyReleased();
    }
    const closing = this.#closing;
    if (closing?.networkId !== networkId) return;
    await closing.ports.close(signal);
    await closing.subnets.prune(() => false, signal);
    // The sandbox may go on to the next ingress network, which knows nothing of the tasks that these flows lead to.
    await flushFlowsIn(this.#deps, closing.sandbox.path, signal);
    await closing.entry.close(signal);
    await this.#deps.kernel.sweepPeers("host", signal);
    crashPoint("mesh.close");
    this.#closing = undefined;
  }

  published(): readonly PublishedMeshPort[] {
    return this.#opened?.ports.published() ?? [];
  }

  refused(): readonly RefusedMeshPort[] {
    return (this.#opened?.ports.refused() ?? []).flatMap(([key, error]) => {
      const owner = this.#opened?.owners.ownerOf(key);
      if (owner === undefined || error instanceof Ipv6Error) return [];
      return [{ ...owner, hostRanges: portLimitOf(owner.port, owner.service), reason: messageOf(error) }];
    });
  }

  get sandbox(): MeshSandbox | undefined {
    return this.#opened?.sandbox;
  }

  /** Whether the host has the way in for IPv6 clients. */
  get hasIpv6(): boolean {
    return this.#entry?.hasIpv6 === true;
  }

  /** Resolves when every change seen so far is in the kernel. */
  async settle(): Promise<void> {
    await this.#opened?.ports.settle();
    await this.#opened?.flows.cutPending();
  }

  /** Like `settle`, but also waits until the network's ports do not use state from before the restart. */
  async inForce(networkId: string): Promise<void> {
    await this.#deps.barrier.released(networkId);
    while (this.#opened?.networkId === networkId && this.#opened.isInherited) await this.#released.next();
    await this.settle();
  }

  #notifyReleased(): void {
    this.#released.notify();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort(new Error("closed"));
    const opened = this.#opened;
    this.#opened = undefined;
    opened?.stack.dispose();
    await opened?.ports.stop();
  }

  #follow({ networkId, sandbox, entry }: Pick<Opened, "networkId" | "sandbox" | "entry">): void {
    const { kernel, services, peerTable, barrier, hostPorts } = this.#deps;
    const stack = new DisposableStack();
    const context: MeshContext = {
      sandbox,
      entry,
      owners: new PortOwners(),
      flows: stack.use(new MeshFlows(this.#deps, sandbox, (): Promise<void> => ports.settle())),
      subnets: new TaskSubnets({ kernel, entry, path: sandbox.path }),
      pacer: new Pacer(portsPerBlock),
    };
    const ports = new PortBlocks(this.#deps, context);
    // The blocks share this object, so they see a change of its sandbox.
    const opened: Opened = Object.assign(context, { networkId, stack, isInherited: true, ports });
    this.#opened = opened;
    stack.use(services.watch(networkId, (service) => this.#changed(opened, service)));
    for (const service of services.services(networkId)) this.#changed(opened, service);
    stack.use(hostPorts.limitChanges.listen(() => ports.markLimited()));
    stack.use(peerTable.watchAbandoned?.(networkId, (task) => opened.flows.abandoned(task)));
    stack.use(barrier.whenKnown(networkId, () => this.#release(opened)));
    stack.use(barrier.whenSweepable(networkId, () => void this.#sweep(opened))); // logs its own failure
  }

  /** The ports' neighbour entries and relays name the sandbox's interface. */
  #moveTo(opened: Opened, sandbox: MeshSandbox): void {
    const hasMoved = !isDeepStrictEqual(opened.sandbox.ingress, sandbox.ingress);
    opened.sandbox = sandbox;
    if (hasMoved && !opened.isInherited) opened.ports.mark(opened.owners.keys());
  }

  #release(opened: Opened): void {
    opened.isInherited = false;
    opened.ports.mark(opened.owners.keys());
    this.#notifyReleased();
  }

  #changed(opened: Opened, service: ServiceState): void {
    const ports = opened.owners.put(service);
    opened.flows.changed(service);
    if (!opened.isInherited) opened.ports.mark(ports);
  }

  async #sweep(opened: Opened): Promise<void> {
    const { kernel, log } = this.#deps;
    await this.settle();
    if (opened.stack.disposed) return;
    try {
      for (const ns of ["host", { path: opened.sandbox.path }] as const)
        await kernel.sweepPeers(ns, this.#closed.signal);
      if (!opened.stack.disposed) await opened.entry.releaseInherited(this.#closed.signal);
      await opened.flows.cutForgotten();
      await cutClosedFlows(opened.flows, opened.ports.published());
      crashPoint("mesh.sweep");
    } catch (error) {
      if (!opened.stack.disposed) log.warn("cannot remove stale published ports", { error });
    }
  }
}
