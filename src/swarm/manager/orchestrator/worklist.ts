import type { Clock } from "../../../lib/base/clock.ts";
import { isolate } from "../../../lib/base/isolate.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Cluster, Node, Secret, Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { listeningPortsOf } from "../../shared/awaited-ports.ts";
import type { ObjectChange, ObjectStore } from "../../shared/state/objects.ts";
import { registryOf } from "../../shared/state/registries.ts";
import { cannotStart, hasBecomeStartable, stateOf } from "../../shared/state/tasks.ts";
import { isDrainedNode } from "../../shared/volumes/moves.ts";
import type { CrashLoops } from "./crash-loops.ts";
import type { Rebalances } from "./rebalances.ts";
import type { RestartHistory } from "./restart-history.ts";
import { isDown, isOpen } from "./slots.ts";

interface WorklistOptions {
  readonly objects: ObjectStore;
  /** These three are notified of each change that concerns them. */
  readonly memory: RestartHistory;
  readonly crashLoops: CrashLoops;
  readonly rebalances: Rebalances;
  readonly onWork: () => void;
  readonly clock: Clock;
  readonly log: Log;
}

/** The ids of the services and nodes that the orchestrator must check, because an object has changed or a time has come. */
export class Worklist implements Disposable {
  readonly services = new Set<string>();
  readonly nodes = new Set<string>();
  readonly #options: WorklistOptions;
  readonly #timers = new Map<string, Disposable>();
  /** Services that every change of a node may affect. */
  readonly #everywhere = new Set<string>();
  /** Services that wait for a service with this name. */
  readonly #waiting = new Map<string, Set<string>>();
  #listening: Disposable | undefined;

  constructor(options: WorklistOptions) {
    this.#options = options;
  }

  /** Lists every service, and follows the changes from now on. */
  start(): void {
    const { objects, log } = this.#options;
    this.#listening = objects.changes.listen((changes) => {
      for (const change of changes) isolate(log, change, () => this.#onChange(change));
      this.wake();
    });
    for (const service of objects.list("service")) this.#recordService(service.id, service);
    // Their services may have been removed while no manager ran.
    for (const task of objects.list("task")) {
      if (task.serviceId === "") continue;
      isolate(log, { kind: "task", id: task.id }, () => this.#options.memory.know(task));
      this.services.add(task.serviceId);
      if (task.nodeId !== "") this.nodes.add(task.nodeId);
    }
    this.wake();
  }

  [Symbol.dispose](): void {
    this.#listening?.[Symbol.dispose]();
    for (const timer of this.#timers.values()) timer[Symbol.dispose]();
    this.#timers.clear();
  }

  /** Starts a round if anything is left to check. */
  wake(): void {
    if (this.services.size + this.nodes.size > 0) this.#options.onWork();
  }

  /** Replaces the service's timer. @param atMs by the wall clock; undefined if it needs none. */
  scheduleAt(id: string, atMs: number | undefined): void {
    this.#timers.get(id)?.[Symbol.dispose]();
    this.#timers.delete(id);
    if (atMs === undefined) return;
    const { clock } = this.#options;
    const timer = clock.after(Math.max(1, atMs - clock.wall().getTime()), () => {
      this.#timers.delete(id);
      this.services.add(id);
      this.wake();
    });
    this.#timers.set(id, timer);
  }

  /** Checks the service again when one with any of these names changes. */
  noteWaiting(service: Service, names: readonly string[]): void {
    for (const name of names) {
      const ids = this.#waiting.get(name) ?? new Set();
      this.#waiting.set(name, ids.add(service.id));
    }
  }

  #stopWaiting(serviceId: string): void {
    for (const [name, ids] of this.#waiting) if (ids.delete(serviceId) && ids.size === 0) this.#waiting.delete(name);
  }

  #onChange(change: ObjectChange): void {
    switch (change.kind) {
      case "service":
        this.#onServiceChange(change);
        break;
      case "task":
        this.#options.memory.observe(change.before, change.after);
        this.#observeCrashes(change.before, change.after);
        this.#recordTask(change.before, change.after);
        break;
      case "node":
        this.#onNodeChange(change);
        break;
      case "cluster":
        if (historyOf(change.before) === historyOf(change.after)) break;
        for (const { id } of this.#options.objects.list("service")) this.services.add(id);
        break;
      case "secret":
        if (change.after !== undefined && registryOf(change.after) !== undefined) this.#giveHope(change.after);
        break;
      case "volume":
        for (const { location } of change.before?.spec?.bindings ?? []) this.#checkDrained(location?.nodeId);
        break;
      case "network":
        if (change.after === undefined) this.#options.crashLoops.forgetNetwork(change.id);
        break;
      case "move":
      case "config":
        break;
    }
  }

  #observeCrashes(before: Task | undefined, after: Task | undefined): void {
    if (after === undefined) return;
    if (before === undefined) {
      if (after.spec?.runtime.case === "attachment") this.#options.crashLoops.noteArrival(after);
    } else if (this.#options.objects.get("service", after.serviceId) !== undefined) {
      this.#options.crashLoops.observe(before, after);
    }
  }

  #onServiceChange({ id, before, after }: Extract<ObjectChange, { kind: "service" }>): void {
    this.#recordService(id, after);
    if (after === undefined) {
      this.#stopWaiting(id);
      this.#options.memory.forgetService(id);
      this.#options.crashLoops.forgetService(id);
    }

    const isAddedOrRemoved = before === undefined || after === undefined;
    if (isAddedOrRemoved) this.#wakeWaiting((after ?? before)?.spec?.annotations?.name);
  }

  #onNodeChange({ id: nodeId, before, after }: Extract<ObjectChange, { kind: "node" }>): void {
    this.#options.rebalances.recordNode(before, after);

    const isAddedOrRemoved = before === undefined || after === undefined;
    if (!isAddedOrRemoved && !concerns(before, after)) return;

    for (const task of this.#options.objects.tasksOf("node", nodeId)) this.services.add(task.serviceId);
    for (const id of this.#everywhere) this.services.add(id);
    // The tasks that attach containers to networks have no service.
    this.services.delete("");
    this.nodes.add(nodeId);

    if (after !== undefined && isOpen(after)) this.#giveHope(after);

    // It may have been the last node to which tasks of a drained one could move.
    const mayBeClosed = after === undefined || isDown(after) || before?.spec !== after.spec;
    if (mayBeClosed) for (const { id } of this.#options.objects.list("node")) this.#checkDrained(id);
  }

  /**
   * Notes a change after which tasks may start that could not start before. Their services need not wait any longer.
   */
  #giveHope(cause: Node | Secret): void {
    this.#options.memory.hope(cause);
    for (const id of this.#timers.keys()) this.services.add(id);
  }

  /** Tasks that have stayed on a drained node with a volume may have to leave now. */
  #checkDrained(nodeId: string | undefined): void {
    const { objects } = this.#options;
    if (nodeId === undefined || !isDrainedNode(objects, nodeId)) return;
    for (const { serviceId } of objects.tasksOf("node", nodeId)) if (serviceId !== "") this.services.add(serviceId);
  }

  #recordService(id: string, service: Service | undefined): void {
    this.services.add(id);
    this.#options.rebalances.recordService(id, service);
    const mode = service?.spec?.mode.case;
    if (mode === "global" || mode === "globalJob") this.#everywhere.add(id);
    else this.#everywhere.delete(id);
  }

  /** A task's normal progress to RUNNING needs no decision. */
  #recordTask(before: Task | undefined, after: Task | undefined): void {
    const task = after ?? before;
    if (task === undefined || task.serviceId === "") return;
    const isSteps =
      before !== undefined &&
      after !== undefined &&
      before.desiredState === after.desiredState &&
      (stateOf(after) < TaskState.RUNNING || stateOf(before) === stateOf(after));
    // The task that the new one should replace may be in its way.
    const isRefused = after !== undefined && cannotStart(after) && after.status?.err !== before?.status?.err;
    const mayWait = task.desiredState === TaskState.READY && this.#awaitsOthers(task);
    if (!isSteps || mayWait || isRefused || this.#hasRelevantPorts(task)) this.services.add(task.serviceId);
    if (!isSteps || isRefused) this.#wakeWaiting(task.serviceAnnotations?.name);
    if (after !== undefined && hasBecomeStartable(before, after)) {
      this.#options.memory.hope(after, task.serviceId);
      this.services.add(task.serviceId);
    }
  }

  /** Whether the task's ports may fail its update, or are new for the version that has worked. */
  #hasRelevantPorts(task: Task): boolean {
    if (task.status?.weftListening === undefined) return false;
    if (stateOf(task) < TaskState.RUNNING) return task.weftMustListen;

    const [worked] = this.#options.objects.get("service", task.serviceId)?.weftWorked ?? [];
    return worked !== undefined && listeningPortsOf(task).some((port) => !worked.ports.includes(port));
  }

  /** A label can be added to a service without a new task. */
  #awaitsOthers({ serviceId }: Task): boolean {
    const { labels = {} } = this.#options.objects.get("service", serviceId)?.spec?.annotations ?? {};
    return "weft.start-after" in labels || readLabel(labels, "weft.unhealthy-without") !== undefined;
  }

  /** Checks the services that wait for this name. Those that still have to wait report it again. */
  #wakeWaiting(name: string | undefined): void {
    const ids = name === undefined ? undefined : this.#waiting.get(name);
    if (name === undefined || ids === undefined) return;
    this.#waiting.delete(name);
    for (const id of ids) this.services.add(id);
  }
}

/** Whether anything relevant for placing or moving tasks changed. */
function concerns(before: Node, after: Node): boolean {
  return (
    before.status?.state !== after.status?.state ||
    before.status?.addr !== after.status?.addr ||
    before.spec !== after.spec ||
    before.role !== after.role ||
    before.description !== after.description
  );
}

function historyOf(cluster: Cluster | undefined): bigint | undefined {
  return cluster?.spec?.orchestration?.taskHistoryRetentionLimit;
}
