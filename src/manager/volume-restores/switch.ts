// Gives services the volumes that a node has restored under other names. One write decides for all of them. The rest
// follows from the claims, also after a crash: tasks stop, and the node renames the volumes.
import { createHash } from "node:crypto";
import { EngineError } from "../../base/errors.ts";
import type { Draft, ObjectStore, View } from "../../swarm/state/objects.ts";
import { isOneOff } from "../../swarm/state/one-off.ts";
import type { RestoredVolumes } from "../../swarm/swarm.ts";
import { claimOn } from "../../swarm/volumes/claims.ts";
import { bindingsAt, isLostNode, nodeNameOf, servicesOf, volumeRecordOf } from "../../swarm/volumes/locations.ts";
import { boundVolumesOf } from "../../swarm/volumes/mounts.ts";
import { isCurrent } from "../../swarm/volumes/status.ts";
import type { Service } from "../../wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../wire/gen/swarm_types_pb.ts";
import { VolumeClaim_Accepts as Accepts } from "../../wire/gen/volumes_pb.ts";
import { nextTask } from "../volume-moves/group.ts";
import { bindServices, nextClaim, putVolumeRecord } from "../volumes/bindings.ts";
import { followTasks } from "../volumes/task-history.ts";
import { checkReplaceable, replacedBindingsOf } from "./plan.ts";

/** @throws {EngineError} `conflict` if the data has gone to another node since the restore was planned. */
export function switchToRestored(draft: Draft, { sourceId, nodeId, volumes }: RestoredVolumes, newId: string): void {
  if (isLostNode(draft, nodeId)) throw new EngineError("conflict", `node ${nodeNameOf(draft, nodeId)} is down`);
  for (const { name, restoredAs, services } of volumes) {
    checkReplaceable(draft, { name, sourceId, nodeId });
    const record = volumeRecordOf(draft, name);
    const bindings = replacedBindingsOf(draft, name, sourceId).filter(
      ({ location, service }) => location !== undefined || services.includes(service),
    );
    if (!services.every((service) => bindings.some((binding) => binding.service === service))) {
      throw new EngineError("conflict", `services switched to another copy of volume "${name}" during the restore`);
    }
    const [id] = bindings.flatMap(({ claim }) => claim?.identity?.id ?? []);
    // A newer generation of an identity that other services go on with would supersede their copy.
    const isShared = record.bindings.some(
      (other) => other.location && !bindings.includes(other) && other.claim?.identity?.id === id,
    );
    const next = nextClaim(draft, record, id === undefined || isShared ? newId : id);
    const claim = { ...next, accepts: Accepts.RESTORED, setAsideAs: restoredAs };
    bindServices(draft, name, { services: bindings.map(({ service }) => service), nodeId, claim });
    putVolumeRecord(draft, name, { ...volumeRecordOf(draft, name), unreportedNodeIds: [] });
    for (const service of servicesOf(draft, bindings).values()) {
      followTasks(draft, service.id);
      startAgain(draft, service, { name, newId });
    }
  }
}

/** Gives each slot with this volume a task, whatever the restart policy. Jobs and one-off commands are not repeated. */
function startAgain(
  draft: Draft,
  service: Service,
  { name, newId }: { readonly name: string; readonly newId: string },
): void {
  const { spec } = service;
  if (spec?.mode.case !== "replicated" || isOneOff(spec.annotations)) return;
  const tasks = draft.tasksOf("service", service.id).filter(({ desiredState }) => desiredState < TaskState.REMOVE);
  for (const [slot, own] of Map.groupBy(tasks, (task) => task.slot)) {
    if (own.some(isCurrent)) continue;
    const digest = createHash("sha256").update(`${newId} ${service.id} ${slot}`).digest("hex");
    const id = BigInt(`0x${digest}`).toString(36).slice(-25);
    const next = nextTask(draft, service, { id, slot, nowMs: draft.nowMs });
    if (next !== undefined && boundVolumesOf(spec, next).includes(name)) draft.put("task", next);
  }
}

/** Resolves when the node has renamed the volumes. @throws {EngineError} if it is lost, or another copy is chosen. */
export async function untilRestored(
  objects: ObjectStore,
  restored: RestoredVolumes,
  signal: AbortSignal,
): Promise<void> {
  const isOver = () => isLostNode(objects, restored.nodeId) || !statesOf(objects, restored).includes("pending");
  if (!isOver()) await objects.changes.until(isOver, signal);
  const states = statesOf(objects, restored);
  if (states.every((state) => state === "done")) return;
  const text = states.includes("cancelled")
    ? "another command has chosen a different copy"
    : `node ${nodeNameOf(objects, restored.nodeId)} is down; the restore continues when it is back`;
  throw new EngineError("conflict", text);
}

function statesOf(view: View, { nodeId, volumes }: RestoredVolumes): readonly ("pending" | "done" | "cancelled")[] {
  return volumes.map(({ name, restoredAs }) => {
    const record = volumeRecordOf(view, name);
    const { accepts, setAsideAs } = claimOn({ name, record }, nodeId);
    if (accepts === Accepts.RESTORED) return setAsideAs === restoredAs ? "pending" : "cancelled";
    return bindingsAt(record, nodeId).length > 0 && accepts === Accepts.IDENTICAL ? "done" : "cancelled";
  });
}
