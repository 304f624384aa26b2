// Which volumes of a node move together.

import type { Service, Task } from "../../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../../lib/wire/gen/swarm_types_pb.ts";
import type { View } from "../../../shared/state/objects.ts";
import { isUpdatePaused } from "../../../shared/state/update-state.ts";
import { groupVolumesOf } from "../../../shared/volumes/groups.ts";
import { isLostNode, servicesOf, volumeRecordOf } from "../../../shared/volumes/locations.ts";
import { boundVolumesOf, slotCountOf } from "../../../shared/volumes/mounts.ts";
import { type Move, tasksUsing } from "../../../shared/volumes/moves.ts";
import { isCurrent } from "../../../shared/volumes/status.ts";
import { newTask } from "../../orchestrator/new-task.ts";
import { Siblings } from "../../orchestrator/siblings.ts";

export interface VolumeGroup {
  readonly nodeId: string;
  /** Sorted. */
  readonly volumes: readonly string[];
  /** For each slot that uses them, a task as it would be created now. The target must be able to run all of them. */
  readonly tasks: readonly Task[];
}

/**
 * A volume, the other volumes of the tasks that use it and of their `weft.volumes.group`, and so on. From a lost
 * node, the members of a group are restored one by one, so that none blocks another or takes it back in time.
 * @param nodeId is empty for services that have given their data up.
 */
export function groupOf(view: View, name: string, nodeId: string): VolumeGroup {
  const boundOn = (volume: string) =>
    volumeRecordOf(view, volume).bindings.filter(({ location }) => (location?.nodeId ?? "") === nodeId);
  const isBoundHere = (volume: string) => boundOn(volume).length > 0;
  const volumes = new Set([name]);
  const tasks = new Map<string, Task>();

  const addUser = (service: Service, volume: string) => {
    const grouped = groupedVolumesOn(view, { service, nodeId });
    const current = view.tasksOf("service", service.id).filter(isCurrent);

    for (const task of [...plannedTasks(view, service), ...current]) {
      const mounted = boundVolumesOf(service.spec, task);
      if (!mounted.includes(volume)) continue;
      for (const other of [...mounted.filter(isBoundHere), ...grouped]) volumes.add(other);

      // A current task adds what was allocated for it.
      const planned = tasks.get(slotKeyOf(task)) ?? task;
      tasks.set(slotKeyOf(task), { ...planned, networks: task.networks, endpoint: task.endpoint });
    }
  };

  // The loop also visits the volumes that it adds.
  for (const volume of volumes) {
    for (const service of servicesOf(view, boundOn(volume)).values()) addUser(service, volume);
  }
  return { nodeId, volumes: [...volumes].sort((a, b) => (a < b ? -1 : 1)), tasks: [...tasks.values()] };
}

/** The names of the node's volumes in the service's `weft.volumes.group`; none if the node is lost. */
function groupedVolumesOn(
  view: View,
  { service, nodeId }: { readonly service: Service; readonly nodeId: string },
): readonly string[] {
  if (isLostNode(view, nodeId)) return [];

  const onNode = groupVolumesOf(view, service.id).filter((volume) => volume.nodeId === nodeId);
  return onNode.map(({ name }) => name);
}

/** The tasks that would replace, on the target, those that a move stops. */
export function successorsOf(view: View, { id, sourceId, targetId, volumes: [name = ""] }: Move): readonly Task[] {
  const group = groupOf(view, name, sourceId);
  const slots = new Set(tasksUsing(view, group).filter(isCurrent).map(slotKeyOf));
  return group.tasks.filter((task) => slots.has(slotKeyOf(task))).map((task) => ({ ...task, id, nodeId: targetId }));
}

/** The next task for a slot. */
export function nextTask(view: View, service: Service, { id, slot, nowMs }: NextTask): Task | undefined {
  const [cluster] = view.list("cluster");
  const desiredState = service.spec?.mode.case === "replicatedJob" ? TaskState.COMPLETE : TaskState.RUNNING;
  if (cluster === undefined) return undefined;

  // After a failed update, the slot's history decides on the version.
  const siblings = isUpdatePaused(service.updateStatus?.state) ? new Siblings(view, service) : undefined;
  return newTask({ kind: "create", slot, nodeId: "", desiredState }, { id, service, cluster, siblings, nowMs });
}

interface NextTask {
  readonly id: string;
  readonly slot: bigint;
  readonly nowMs: number;
}

/** A service that is scaled to zero counts with its first slot. */
function plannedTasks(view: View, service: Service): readonly Task[] {
  const length = Math.max(1, Number(slotCountOf(service.spec) ?? 0n));
  const slots = Array.from({ length }, (_, index) => BigInt(index + 1));
  return slots.flatMap((slot) => nextTask(view, service, { id: "", slot, nowMs: 0 }) ?? []);
}

function slotKeyOf({ serviceId, slot }: Task): string {
  return `${serviceId}/${slot}`;
}
