import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { KeyedLoop } from "../../../lib/base/reconcile.ts";
import type { Kernel } from "../../kernel/mod.ts";
import type { Endpoint } from "../model/model.ts";
import type { PeerTable } from "../model/swarm.ts";
import { entryObjects, type MeshTask, meshTaskOf } from "./task-desired.ts";
import { TaskTables } from "./task-tables.ts";

interface Entries {
  /** The ingress addresses of our nodes, by endpoint id. */
  readonly remote: Map<string, IpAddress>;
  own: readonly IpAddress[];
  readonly watch: Disposable;
}

interface Task {
  readonly task: MeshTask;
  readonly networkId: string;
  /** Nodes to which the kernel has a way back; false if it may be incomplete. */
  readonly programmed: Map<IpAddress, boolean>;
}

interface MeshTasksDeps {
  readonly kernel: Kernel;
  readonly peerTable: PeerTable;
  readonly clock: Clock;
  readonly log: Log;
}

/** After this many tasks other work gets its turn. */
const tasksPerTurn = 16;

/**
 * The mesh in the namespaces of this node's tasks: published ports, and the ways back to the nodes where connections
 * enter.
 */
export class MeshTasks implements AsyncDisposable {
  readonly #deps: MeshTasksDeps;
  readonly #networks = new Map<string, Entries>();
  /** By endpoint id. */
  readonly #tasks = new Map<string, Task>();
  readonly #tables: TaskTables;
  readonly #loop: KeyedLoop<string>;

  constructor(deps: MeshTasksDeps) {
    this.#deps = deps;
    this.#tables = new TaskTables(deps);
    this.#loop = new KeyedLoop({
      clock: deps.clock,
      apply: (id, signal) => this.#programEntries(id, signal),
      onRefused: (endpoint, error) =>
        deps.log.warn("cannot program the return path to a node, trying again", { endpoint, error }),
      keysPerTurn: tasksPerTurn,
    });
  }

  /** Adds or updates an endpoint on the ingress network. Idempotent. */
  async ensure(endpoint: Endpoint, sandbox: Pick<MeshTask, "path" | "named">, signal: AbortSignal): Promise<void> {
    const task = meshTaskOf(endpoint, sandbox);
    if (task === undefined) return;
    const { networkId } = endpoint;
    const entries = this.#entriesOf(networkId);
    await this.#tables.ensure(unitOf(endpoint.id), task, signal);
    crashPoint("mesh.task");
    const programmed = this.#tasks.get(endpoint.id)?.programmed ?? new Map();
    const entered: Task = { task, networkId, programmed };
    this.#tasks.set(endpoint.id, entered);
    // These ways back exist before the task is announced.
    for (const entry of this.#wanted(entries))
      await this.#program(endpoint.id, entered, { entry, isThere: true }, signal);
  }

  /** Must be called before the endpoint leaves its network. Idempotent. */
  async remove(endpointId: string, signal: AbortSignal): Promise<void> {
    const found = this.#tasks.get(endpointId);
    this.#tasks.delete(endpointId);
    this.#loop.forget(endpointId);
    for (const entry of found?.programmed.keys() ?? [])
      await this.#deps.kernel.reconcile(unitOf(endpointId, entry), [], signal);
    await this.#tables.remove(unitOf(endpointId), signal);
  }

  /** Sets this node's own addresses on an ingress network. */
  setOwn(networkId: string, addresses: readonly IpAddress[]): void {
    this.#entriesOf(networkId).own = addresses;
    this.#markAll(networkId);
  }

  forgetNetwork(networkId: string): void {
    this.#networks.get(networkId)?.watch[Symbol.dispose]();
    this.#networks.delete(networkId);
  }

  settle(): Promise<void> {
    return this.#loop.settle();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { watch } of this.#networks.values()) watch[Symbol.dispose]();
    this.#networks.clear();
    await this.#loop.stop();
  }

  #entriesOf(networkId: string): Entries {
    const known = this.#networks.get(networkId);
    if (known !== undefined) return known;
    const remote = new Map<string, IpAddress>();
    const watch = this.#deps.peerTable.watchPeers(networkId, (endpointId, peer) => {
      const address = peer?.isEntry === true ? peer.address.address : undefined;
      if (remote.get(endpointId) === address) return;
      if (address === undefined) remote.delete(endpointId);
      else remote.set(endpointId, address);
      this.#markAll(networkId);
    });
    const made: Entries = { remote, own: [], watch };
    this.#networks.set(networkId, made);
    return made;
  }

  #wanted(entries: Entries | undefined): ReadonlySet<IpAddress> {
    if (entries === undefined) return new Set();
    return new Set([...entries.own, ...entries.remote.values()]);
  }

  #markAll(networkId: string): void {
    this.#loop.mark([...this.#tasks].filter(([, task]) => task.networkId === networkId).map(([id]) => id));
  }

  async #programEntries(id: string, signal: AbortSignal): Promise<void> {
    const task = this.#tasks.get(id);
    if (task === undefined) return;
    const wanted = this.#wanted(this.#networks.get(task.networkId));
    const changes = [
      ...[...wanted].filter((entry) => task.programmed.get(entry) !== true).map((entry) => ({ entry, isThere: true })),
      ...[...task.programmed.keys()].filter((entry) => !wanted.has(entry)).map((entry) => ({ entry, isThere: false })),
    ];
    try {
      // The task may leave in the meantime.
      for (const change of changes) if (this.#tasks.get(id) === task) await this.#program(id, task, change, signal);
    } catch (error) {
      if (this.#tasks.get(id) === task) throw error;
    }
  }

  async #program(
    id: string,
    { task, programmed }: Task,
    { entry, isThere }: { readonly entry: IpAddress; readonly isThere: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    programmed.set(entry, false);
    const objects = isThere ? entryObjects(task, entry, this.#tables.features) : [];
    await this.#deps.kernel.reconcile(unitOf(id, entry), objects, signal);
    if (isThere) programmed.set(entry, true);
    else programmed.delete(entry);
    crashPoint("mesh.entry");
  }
}

function unitOf(endpointId: string, entry?: IpAddress): string {
  return entry === undefined ? `mesh/task/${endpointId}` : `mesh/task/${endpointId}/${entry}`;
}
