import { timestampMs } from "@bufbuild/protobuf/wkt";
import { hasOutsideCause, taskErrorKind, taskMessageReason } from "../../../lib/problems/mod.ts";
import type { Network, Node, Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State, TaskState, TaskStateSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";

/** The task's observed state. States only go up (reference: swarm-control-plane 12.1). */
export function stateOf(task: Task): TaskState {
  return task.status?.state ?? TaskState.NEW;
}

/** Whether the task cannot start until something else changes. Its error says what. */
export function cannotStart(task: Task): boolean {
  const state = TaskStateSchema.value[stateOf(task)]?.name.toLowerCase() ?? "";
  return taskErrorKind({ state, error: task.status?.err ?? "" }) === "cannot-start";
}

/** Whether the node reports with this change that a task which could not start now could. */
export function hasBecomeStartable(before: Task | undefined, after: Task): boolean {
  const canStart = (task: Task | undefined) => taskMessageReason(task?.status?.message) === "canStart";
  return canStart(after) && !canStart(before);
}

/** Whether the task has failed by itself. Only that delays its successor, or counts against its node. */
export function isOwnFailure(task: Task): boolean {
  if (stateOf(task) !== TaskState.FAILED && stateOf(task) !== TaskState.REJECTED) return false;
  return !hasOutsideCause(task.status?.message);
}

/** Whether a reboot has ended the task, which says nothing about its program. */
export function hasEndedWithHost(task: Task): boolean {
  return taskMessageReason(task.status?.message) === "endedWithHost";
}

/** Whether the task still holds its addresses and networks, which it does up to RUNNING. */
export function isLive(task: Task): boolean {
  return stateOf(task) <= TaskState.RUNNING;
}

/** Whether the task runs, and is not meant to stop. */
export function isUp(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING && task.desiredState <= TaskState.COMPLETE;
}

/** When the task got its state; 0 if that is unknown. */
export function changedMs({ status }: Task): number {
  const time = status?.appliedAt ?? status?.timestamp;
  return time === undefined ? 0 : timestampMs(time);
}

/** Whether the task is on a node that has not reported its end. */
export function mayRun(task: Task): boolean {
  if (task.weftIsEndUnconfirmed || stateOf(task) === TaskState.ORPHANED) return true;
  return stateOf(task) >= TaskState.ASSIGNED && isLive(task);
}

/**
 * Finds the task of a slot that has had its addresses last. That is the one that has changed last, and not the newest:
 * an old task outlasts a successor that fails beside it.
 */
export function lastAddressed(tasks: readonly Task[]): Task | undefined {
  const changedIn = ({ meta }: Task) => meta?.version?.index ?? 0n;
  return tasks
    .filter(({ networks }) => networks.length > 0)
    .toSorted((a, b) => Number(changedIn(a) - changedIn(b)))
    .at(-1);
}

/** Whether the task should end, but its node cannot report that. */
export function isGivenUp(view: { get(kind: "node", id: string): Node | undefined }, task: Task): boolean {
  if (task.nodeId === "" || task.desiredState <= TaskState.COMPLETE) return false;
  const node = view.get("node", task.nodeId);
  return node === undefined || node.status?.state === NodeStatus_State.DOWN;
}

/**
 * The name of containers and log lines: `<service>.<slot>.<id>`, unless the task has another (reference:
 * swarm-control-plane 12.2).
 */
export function taskName(task: Task): string {
  const given = task.annotations?.name ?? "";
  return given === "" ? `${task.serviceAnnotations?.name ?? ""}.${slotName(task)}.${task.id}` : given;
}

export function nameOfService(service: Pick<Service, "spec"> | undefined): string {
  return service?.spec?.annotations?.name ?? "";
}

/** The task's slot number. Tasks of global services have none, so their node identifies them. */
export function slotName(task: Task): string {
  return task.slot === 0n ? task.nodeId : String(task.slot);
}

export function isIngress(network: Network): boolean {
  return (
    network.spec?.ingress === true ||
    (network.spec?.annotations?.name === "ingress" &&
      network.spec.annotations.labels["com.docker.swarm.internal"] !== undefined)
  );
}

/** Whether this is the cluster's `bridge` or `host`. They are hidden in lists and never removed. */
export function isPredefined(network: Network): boolean {
  return network.spec?.annotations?.labels[predefinedLabel] === "true";
}

/**
 * The annotations of the attachments that a feature owns. They end by themselves, so they keep nobody from removing a
 * network. The label is stored, and managers of other releases read it.
 */
export const featureAttachmentAnnotations = { labels: { "weft.http.proxy": "attachment" } };

export function isFeatureAttachment({ annotations }: Task): boolean {
  return annotations?.labels["weft.http.proxy"] === featureAttachmentAnnotations.labels["weft.http.proxy"];
}

export const predefinedLabel = "com.docker.swarm.predefined";
