import { create } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import type { Clock } from "../../base/clock.ts";
import { isolate } from "../../base/isolate.ts";
import type { Log } from "../../base/log.ts";
import { isVolumeName } from "../../engine/mod.ts";
import type { Draft, ObjectChange, ObjectStore } from "../../swarm/state/objects.ts";
import { ReconcileLoop } from "../../swarm/state/reconcile-loop.ts";
import {
  hasCopyOn,
  maxReportedVolumes,
  servicesOf,
  volumeRecordOf,
  volumeUsesOf,
} from "../../swarm/volumes/locations.ts";
import { keepsVolumes } from "../../swarm/volumes/mounts.ts";
import { isCurrent } from "../../swarm/volumes/status.ts";
import { type VolumeBinding, type VolumeCopy, VolumeCopySchema, type VolumeReport } from "../../wire/gen/volumes_pb.ts";
import { copyCreated, copyRemoved, putVolumeRecord } from "./bindings.ts";
import { followTasks } from "./task-history.ts";

interface VolumeTrackerOptions {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly log: Log;
}

/** Keeps the records of volumes up to date with nodes' reports and with tasks. */
export class VolumeTracker implements Disposable {
  readonly #objects: ObjectStore;
  readonly #log: Log;
  readonly #stack = new DisposableStack();
  readonly #loop: ReconcileLoop;
  /** The names of the volumes that have a copy on a node, by the node's id. */
  readonly #namesOn = new Map<string, Set<string>>();
  /** The names of volumes that are on no node. Their records are only needed while their services exist. */
  readonly #unlocated = new Set<string>();
  readonly #dirtyServices = new Set<string>();
  readonly #removedNodes = new Set<string>();

  constructor({ objects, clock, log }: VolumeTrackerOptions) {
    this.#objects = objects;
    this.#log = log;
    this.#loop = this.#stack.use(new ReconcileLoop(() => this.#round(), { name: "volumes", clock, log }));
  }

  start(): void {
    const objects = this.#objects;
    this.#stack.use(
      objects.changes.listen((changes) => {
        for (const change of changes) isolate(this.#log, change, () => this.#onChange(change));
        if (this.#dirtyServices.size + this.#removedNodes.size > 0) this.#loop.trigger();
      }),
    );
    for (const after of objects.list("volume")) {
      this.#onChange({ kind: "volume", id: after.id, before: undefined, after });
    }
    for (const id of this.#namesOn.keys()) if (objects.get("node", id) === undefined) this.#removedNodes.add(id);
    for (const { id } of objects.list("service"))
      isolate(this.#log, { kind: "service", id }, () => this.#markService(id));
    this.#loop.trigger();
  }

  [Symbol.dispose](): void {
    this.#stack.dispose();
  }

  /** Stores which volumes a node has. @throws {ConnectError} ResourceExhausted if they are too many. */
  async report(nodeId: string, report: VolumeReport): Promise<void> {
    const known = this.#namesOn.get(nodeId) ?? new Set<string>();
    const present = new Map(report.present.filter(({ name }) => isVolumeName(name)).map((one) => [one.name, one]));
    const removed = new Set(report.isComplete ? known : report.removed).intersection(known).difference(present);
    const added = new Set(present.keys()).difference(known);
    if (known.size + added.size - removed.size > maxReportedVolumes) {
      throw new ConnectError(`a node may report at most ${maxReportedVolumes} volumes`, Code.ResourceExhausted);
    }
    await this.#writeEach(removed.union(present), (draft, name) => {
      const volume = present.get(name);
      if (volume === undefined) removeCopy(draft, name, nodeId);
      else putCopy(draft, name, create(VolumeCopySchema, { nodeId, isMounted: volume.isMounted }));
    });
  }

  #onChange(change: ObjectChange): void {
    if (change.kind === "service") {
      this.#markService(change.id);
      if (change.after === undefined && this.#unlocated.size > 0) this.#loop.trigger();
    } else if (change.kind === "node" && change.after === undefined) this.#removedNodes.add(change.id);
    else if (change.kind === "task" && change.after !== undefined) {
      if (volumeUsesOf(this.#objects, change.after).length > 0) this.#dirtyServices.add(change.after.serviceId);
    } else if (change.kind === "volume") {
      const record = change.after?.spec;
      if (record?.copies.length === 0 && record.bindings.every(({ location }) => !location))
        this.#unlocated.add(change.id);
      else this.#unlocated.delete(change.id);
      for (const { nodeId } of change.before?.spec?.copies ?? []) this.#namesOn.get(nodeId)?.delete(change.id);
      for (const { nodeId } of change.after?.spec?.copies ?? []) {
        this.#namesOn.set(nodeId, (this.#namesOn.get(nodeId) ?? new Set<string>()).add(change.id));
      }
    }
  }

  #markService(id: string): void {
    const objects = this.#objects;
    if (objects.tasksOf("service", id).some((task) => volumeUsesOf(objects, task).length > 0))
      this.#dirtyServices.add(id);
  }

  async #round(): Promise<void> {
    const services = [...this.#dirtyServices];
    this.#dirtyServices.clear();
    try {
      await this.#writeEach(services, (draft, id) => {
        if (!followTasks(draft, id)) this.#dirtyServices.add(id);
      });
    } catch (error) {
      for (const id of services) this.#dirtyServices.add(id);
      throw error;
    }
    await this.#writeEach(this.#unlocated, (draft, name) => putVolumeRecord(draft, name, volumeRecordOf(draft, name)));
    for (const nodeId of this.#removedNodes) {
      // Bindings to the node stay, because its disk may still have the data.
      await this.#writeEach(this.#namesOn.get(nodeId) ?? [], (draft, name) => {
        const record = volumeRecordOf(draft, name);
        putVolumeRecord(draft, name, { ...record, copies: record.copies.filter((copy) => copy.nodeId !== nodeId) });
      });
      this.#namesOn.delete(nodeId);
      this.#removedNodes.delete(nodeId);
    }
  }

  /** Handles all keys in as many writes as they need. */
  async #writeEach(keys: Iterable<string>, act: (draft: Draft, key: string) => void): Promise<void> {
    const left = new Set(keys);
    while (left.size > 0 && !this.#stack.disposed) {
      await this.#objects.write((draft) => {
        for (const key of left) {
          if (draft.isFull) return;
          isolate(this.#log, { kind: "volumes", id: key }, () => act(draft, key));
          left.delete(key);
        }
      });
    }
  }
}

function putCopy(draft: Draft, name: string, copy: VolumeCopy): void {
  const record = volumeRecordOf(draft, name);
  const { copies, bindings } = record;
  const changed = hasCopyOn(record, copy.nodeId)
    ? { copies: copies.map((old) => (old.nodeId === copy.nodeId ? copy : old)) }
    : { copies: [...copies, copy], bindings: bindings.map((binding) => copyCreated(binding, copy.nodeId)) };
  putVolumeRecord(draft, name, { ...record, ...changed });
}

function removeCopy(draft: Draft, name: string, nodeId: string): void {
  const record = volumeRecordOf(draft, name);
  const services = servicesOf(draft, record.bindings);
  // A task that waits for the node goes on waiting: the volume may have been removed to restore it from a backup.
  const isAwaited = (binding: VolumeBinding) => {
    const service = services.get(binding.service);
    if (service === undefined || !keepsVolumes(service.spec) || binding.location?.nodeId !== nodeId) return false;
    return draft.tasksOf("service", service.id).some((task) => isCurrent(task) && task.nodeId === "");
  };
  putVolumeRecord(draft, name, {
    ...record,
    copies: record.copies.filter((copy) => copy.nodeId !== nodeId),
    bindings: record.bindings.map((binding) =>
      isAwaited(binding) ? binding : copyRemoved({ record, binding }, nodeId),
    ),
  });
  // The copy with which a task runs elsewhere becomes its data.
  for (const { id } of services.values()) followTasks(draft, id);
}
