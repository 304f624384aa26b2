// Gives services the volumes that a node has restored under other names. One write decides for all of them. The rest
// follows from the claims, also after a crash: tasks stop, and the node renames the volumes.

import { EngineError } from "../../../../lib/base/errors.ts";
import { VolumeClaim_Accepts as Accepts } from "../../../../lib/wire/gen/volumes_pb.ts";
import { stackOf } from "../../../shared/service-labels.ts";
import type { Draft, ObjectStore, View } from "../../../shared/state/objects.ts";
import { claimOn } from "../../../shared/volumes/claims.ts";
import { bindingsAt, isLostNode, nodeNameOf, servicesOf, volumeRecordOf } from "../../../shared/volumes/locations.ts";
import type { RestoredVolumes } from "../../../shared/volumes/model.ts";
import { markOutdatedJobs } from "../../../shared/volumes/outdated-jobs.ts";
import { bindServices, nextClaim, putVolumeRecord } from "../bindings.ts";
import { followTasks } from "../task-history.ts";
import { moveToHost, pinnedNodeOf } from "./lost-hosts.ts";
import { checkReplaceable, replacedBindingsOf } from "./plan.ts";
import { startAgain } from "./start-again.ts";

/** @throws {EngineError} `conflict` if the data has gone to another node since the restore was planned. */
export function switchToRestored(draft: Draft, { sourceId, nodeId, volumes }: RestoredVolumes, newId: string): void {
  if (isLostNode(draft, nodeId)) throw new EngineError("conflict", `node ${nodeNameOf(draft, nodeId)} is down`);
  for (const { name, restoredAs, savedAtMs, services } of volumes) {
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
    const stacks = new Set([...servicesOf(draft, bindings).values()].flatMap((service) => stackOf(service) ?? []));
    for (const stack of stacks) {
      movePinnedServices(draft, stack, { sourceId, nodeId });
      markOutdatedJobs(draft, stack, savedAtMs);
    }
    for (const service of servicesOf(draft, bindings).values()) {
      followTasks(draft, service.id);
      startAgain(draft, service, { name, newId });
    }
  }
}

/** All of them follow the volumes off a lost node, because they may share paths of their host. */
function movePinnedServices(draft: Draft, stack: string, { sourceId, nodeId }: Omit<RestoredVolumes, "volumes">): void {
  if (!isLostNode(draft, sourceId)) return;
  for (const service of draft.list("service")) {
    if (stackOf(service) === stack && pinnedNodeOf(draft, service) === sourceId) moveToHost(draft, service, nodeId);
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
