import type { Draft } from "../../swarm/state/objects.ts";
import { isLive } from "../../swarm/state/tasks.ts";

const prefix = "cannot reconcile the service: ";

/**
 * Shows the orchestrator's failure in `docker service ps`, or with undefined takes it back. A service has no status of its
 * own, so its tasks get the text, unless they have another error.
 */
export function showFailure(draft: Draft, serviceId: string, failure: string | undefined): void {
  const err = failure === undefined ? "" : `${prefix}${failure}`;
  for (const task of draft.tasksOf("service", serviceId)) {
    const { status } = task;
    if (status === undefined || draft.isFull) continue;
    const isDue = failure === undefined ? status.err.startsWith(prefix) : status.err === "" && isLive(task);
    if (isDue) draft.put("task", { ...task, status: { ...status, err } });
  }
}
