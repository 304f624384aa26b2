import { type ContainerRecord, killedExitCode, lostExit } from "../../../core/engine/mod.ts";
import { taskMessages } from "../../../lib/problems/mod.ts";
import { type StatusFields, statusOfContainer } from "./task-status.ts";

/** The end of a run, as it is reported. */
export class TaskExit extends Error {
  readonly exitCode: number;
  /** The status message, if the program has not caused its end. */
  readonly statusMessage: string | undefined;

  constructor(exitCode: number, cause: string, statusMessage?: string) {
    super(`task: non-zero exit (${exitCode})${cause === "" ? "" : `: ${cause}`}`);
    this.exitCode = exitCode;
    this.statusMessage = statusMessage;
  }
}

/** @throws {TaskExit} if the container has ended with its host. */
export function checkNotLost({ state }: ContainerRecord): void {
  if (state.kind !== "exited" || state.exitCode !== lostExit.exitCode) return;
  throw new TaskExit(lostExit.exitCode, state.error, taskMessages.endedWithHost);
}

/**
 * The status of a task whose program has completed.
 * @throws {TaskExit} or another error if the task has failed.
 */
export function completionOf(
  container: ContainerRecord | undefined,
  { exitCode, isUnhealthy }: { readonly exitCode: number; readonly isUnhealthy: boolean },
): StatusFields {
  const state = container?.state;
  const isOom = state?.kind === "exited" && state.oomKilled;
  const oomNote = isOom ? "one of its processes was killed: out of memory" : "";
  if (exitCode === 0) {
    if (isUnhealthy) throw new Error("task: unhealthy container");
    return { ...statusOfContainer(container), exitCode, err: oomNote };
  }

  if (isUnhealthy) throw new TaskExit(exitCode, "dockerexec: unhealthy container");
  if (container === undefined || container.stoppedByUser) throw new TaskExit(exitCode, "", taskMessages.stoppedByUser);
  const cause = state?.kind === "exited" ? state.error : "";
  throw new TaskExit(exitCode, isOom && exitCode === killedExitCode ? "out of memory" : oomNote || cause);
}
