import { readLabel } from "../../../lib/base/labels/read.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { taskErrorPrefixes, taskErrorReason } from "../../../lib/problems/mod.ts";
import type { Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { TaskState, UpdateStatus_UpdateState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { byName } from "../../shared/state/indexes.ts";
import type { View } from "../../shared/state/objects.ts";
import { stateOf } from "../../shared/state/tasks.ts";
import type { ServiceView } from "./model.ts";
import { isJob, isRunning, isSameVersion, isWanted, type Slot } from "./slots.ts";

/** A service to wait for. */
export interface AwaitedService {
  /** The name, as it is in the label. */
  readonly term: string;
  /**
   * Names that the service may have. In a stack, the one with the stack's name comes first. The first that exists
   * counts.
   */
  readonly names: readonly string[];
}

export function awaitedBy(spec: ServiceSpec | undefined): readonly AwaitedService[] {
  const labels = spec?.annotations?.labels ?? {};
  const terms = (readLabel(labels, "weft.start-after") ?? "").split(",").map((term) => term.trim());
  const stack = labels[stackLabel] ?? "";
  return [...new Set(terms)]
    .filter((term) => term !== "")
    .map((term) => ({ term, names: stack === "" ? [term] : [`${stack}_${term}`, term] }));
}

interface Missing extends AwaitedService {
  readonly isThere: boolean;
}

/** The services that this one still has to wait for. */
export function stillAwaited(view: Pick<View, "find" | "tasksOf">, service: Service): readonly Missing[] {
  const awaited = awaitedBy(service.spec);
  // A rollback returns to a version that already ran, so it does not wait.
  if (awaited.length === 0 || service.updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_STARTED) return [];
  return awaited.flatMap((one): readonly Missing[] => {
    const [other] = one.names.flatMap((name) => view.find(byName.service, name));
    if (other === undefined) return [{ ...one, isThere: false }];
    const runs = view.tasksOf("service", other.id).some((task) => hasCome(other, task));
    return runs ? [] : [{ ...one, isThere: true }];
  });
}

/** Whether the task is running and healthy, or completed if it is a job's. */
function hasCome(service: Service, task: Task): boolean {
  if (isJob({ service }) && stateOf(task) === TaskState.COMPLETE) return true;
  return isRunning(task) && isWanted(task);
}

/** A task is kept from starting. It shows the reason once it is prepared, and is checked again at `untilMs`. */
export interface Wait {
  readonly reason?: string;
  readonly untilMs?: number;
}

/** The wait for the services in `weft.start-after`; undefined if the task may start. */
export function waitBeforeFirstStart(view: ServiceView, slot: Slot, task: Task): Wait | undefined {
  const reason = isFirstHere(view.memory, task, slot.tasks) ? view.waitsFor() : undefined;
  return reason === undefined ? undefined : { reason };
}

/** The message of the waiting task; undefined if it need not wait. */
export function reasonOf(awaited: readonly Pick<Missing, "term" | "isThere">[]): string | undefined {
  if (awaited.length === 0) return undefined;
  const each = awaited.map(({ term, isThere }) => `service ${term} to ${isThere ? "run" : "be created and run"}`);
  return `${taskErrorPrefixes.waiting}${each.join(", ")}`;
}

/** The task without its waiting message. That of a pending task is the scheduler's, and stays. */
export function withoutReason(task: Task): Task {
  const { status } = task;
  const isOwn = status?.state === TaskState.READY && taskErrorReason(status.err).kind === "waiting";
  return isOwn ? { ...task, status: { ...status, err: "" } } : task;
}

/** Whether no task of this version ran in the slot before. Restarts and moves do not wait. */
export function isFirstHere(
  memory: ServiceView["memory"],
  task: Pick<Task, "id" | "specVersion" | "weftIsFallback">,
  inSlot: readonly Task[],
): boolean {
  if (task.weftIsFallback) return false;
  return !inSlot.some((other) => other.id !== task.id && isSameVersion(other, task) && hasRun(memory, other));
}

export function hasRun(memory: ServiceView["memory"], task: Task): boolean {
  const sinceMs = memory.runningSinceMs(task.id);
  if (sinceMs !== "unknown") return sinceMs !== undefined;
  return stateOf(task) >= TaskState.RUNNING && stateOf(task) !== TaskState.REJECTED;
}

/** Finds a circle of services that would wait for each other forever. Pure. */
export function cycleOf(
  spec: ServiceSpec,
  storedSpecOf: (name: string) => ServiceSpec | undefined,
): readonly string[] | undefined {
  const own = spec.annotations?.name ?? "";
  const specOf = (name: string) => (name === own ? spec : storedSpecOf(name));
  const seen = new Set<string>();
  const search = (at: ServiceSpec | undefined, path: readonly string[]): readonly string[] | undefined => {
    for (const { names } of awaitedBy(at)) {
      const name = names.find((one) => specOf(one) !== undefined);
      if (name === own) return [...path, own];
      if (name === undefined || seen.has(name)) continue;
      seen.add(name);
      const found = search(specOf(name), [...path, name]);
      if (found !== undefined) return found;
    }
    return undefined;
  };
  return search(spec, [own]);
}
