import { taskErrorPrefixes, taskErrorReason } from "../../../lib/problems/mod.ts";
import type { Draft } from "../../shared/state/objects.ts";
import { isLive } from "../../shared/state/tasks.ts";

/**
 * Shows the orchestrator's failure in `docker service ps`, or with undefined takes it back. A service has no status of its
 * own, so its tasks get the text, unless they have another error.
 */
export function showFailure(draft: Draft, serviceId: string, failure: string | undefined): void {
  const err = failure === undefined ? "" : `${taskErrorPrefixes.reconcileFailed}${failure}`;
  // Thousands of tasks may wait with the same text.
  const failureTexts = new Map<string, boolean>();
  for (const task of draft.tasksOf("service", serviceId)) {
    const { status } = task;
    if (status === undefined || draft.isFull) continue;
    const showsFailure = failureTexts.getOrInsertComputed(
      status.err,
      () => taskErrorReason(status.err).kind === "reconcileFailed",
    );
    const isDue = failure === undefined ? showsFailure : status.err === "" && isLive(task);
    if (isDue) draft.put("task", { ...task, status: { ...status, err } });
  }
}
