import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import type { Cidr } from "../../../lib/base/ip.ts";
import { Pacer } from "../../../lib/base/pacer.ts";
import { portsPerBlock } from "../model/port-blocks.ts";
import type { LearntUnit, RestartBarrier } from "../model/restart-barrier.ts";
import type { PeerTable } from "../model/swarm.ts";
import { flushFlowsIn } from "../portmapping/flush-flows.ts";
import type { ServiceState, ServiceTable } from "../services/service-table.ts";
import { type EntryDeps, Ipv6Error, MeshEntry } from "./entry.ts";
import { MeshFlows } from "./flows.ts";
import { hasSameInterfaces, type MeshSandbox } from "./mesh-sandbox.ts";
import type { MeshContext, PortBlockDeps } from "./port-block.ts";
import { PortBlocks } from "./port-blocks.ts";
import { portLimitOf } from "./port-limit.ts";
import { type KeysByBlock, PortOwners } from "./port-owners.ts";
import { cutClosedFlows, type PublishedMeshPort } from "./published-port.ts";
import { TaskSubnets } from "./task-subnets.ts";

export interface MeshDeps extends EntryDeps, PortBlockDeps {
  readonly services: ServiceTable;
  readonly peerTable: PeerTable;
  readonly barrier: Pick<RestartBarrier, "openUnit" | "sweep">;
  readonly clock: Clock;
}

/** A port that this node could not publish. */
type RefusedMeshPort = Pick<PublishedMeshPort, "port" | "service" | "hostRanges"> & { readonly reason: string };

interface Opened extends Pick<MeshContext, "entry" | "owners" | "flows" | "subnets"> {
  readonly networkId: string;
  sandbox: MeshSandbox;
  readonly stack: DisposableStack;
  readonly unit: LearntUnit;
  readonly ports: PortBlocks;
}

/**
 * The routing mesh on this node. Each published port leads from the host to the ingress sandbox, and from there to
 * the service's tasks on any node.
 */
export class RoutingMesh implements AsyncDisposable {
  readonly #deps: MeshDeps;
  #opened: Opened | undefined;
  /** The mesh that is being closed, or could not be closed yet. */
  #closing: Opened | undefined;
  /** The latest entry, also while it is being opened or closed. */
  #entry: MeshEntry | undefined;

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
      this.#closing.unit.close();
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

  async [Symbol.asyncDispose](): Promise<void> {
    const opened = this.#opened;
    this.#opened = undefined;
    opened?.stack.dispose();
    await opened?.ports.stop();
  }

  #follow({ networkId, sandbox, entry }: Pick<Opened, "networkId" | "sandbox" | "entry">): void {
    const { kernel, services, peerTable, barrier, hostPorts } = this.#deps;
    const stack = new DisposableStack();
    const owners = new PortOwners();
    const flows = stack.use(new MeshFlows(this.#deps, sandbox, (): Promise<void> => ports.settle()));
    const subnets = new TaskSubnets({ kernel, entry, path: sandbox.path });
    const parts = { entry, owners, flows, subnets, pacer: new Pacer(portsPerBlock) };
    const ports = new PortBlocks(this.#deps, { ...parts, sandbox: () => opened.sandbox });
    const unit = barrier.openUnit({ repeat: () => mark(opened, owners.keys()) });
    const opened: Opened = { ...parts, networkId, sandbox, stack, unit, ports };
    this.#opened = opened;

    const onChange = (service: ServiceState) => {
      flows.changed(service);
      mark(opened, owners.put(service));
    };
    // Without any service the mesh wants no ports, and must say that too.
    mark(opened, []);
    stack.use(services.watch(networkId, onChange));
    for (const service of services.services(networkId)) onChange(service);
    stack.use(hostPorts.limitChanges.listen(() => ports.markLimited()));
    stack.use(peerTable.watchAbandoned?.(networkId, (task) => flows.abandoned(task)));
    stack.use(barrier.sweep(networkId, (signal) => this.#sweep(opened, signal)));
  }

  /** The ports' neighbour entries and relays name the sandbox's interface. */
  #moveTo(opened: Opened, sandbox: MeshSandbox): void {
    const hasMoved = !isDeepStrictEqual(opened.sandbox.ingress, sandbox.ingress);
    opened.sandbox = sandbox;
    if (hasMoved) mark(opened, opened.owners.keys());
  }

  async #sweep({ sandbox, entry, flows, ports }: Opened, signal: AbortSignal): Promise<void> {
    await this.settle();
    for (const ns of ["host", { path: sandbox.path }] as const) await this.#deps.kernel.sweepPeers(ns, signal);
    signal.throwIfAborted();
    await entry.sweep(signal);
    await flows.cutForgotten();
    await cutClosedFlows(flows, ports.published());
    crashPoint("mesh.sweep");
  }
}

function mark({ networkId, unit, ports }: Opened, keys: readonly KeysByBlock[]): void {
  unit.change([networkId], () => ports.mark(keys));
}
