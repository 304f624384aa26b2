import type { Clock } from "../../../lib/base/clock.ts";

/** The kernel has no event for an accepted connection. */
const intervalMs = 50;
/** A task with a shorter drain time may still take this long for its queues. */
const minDrainMs = 10_000;

interface StoppingTask {
  readonly countUnaccepted: () => number;
  /** How long to wait while the queues get no shorter. */
  readonly patienceMs: number;
  /** The wait is part of the task's drain, because its replacement and a host's shutdown wait only for that time. */
  readonly drain: { readonly startMs: number; readonly maxMs: number };
  readonly clock: Pick<Clock, "now" | "sleep">;
}

/**
 * Waits while a task accepts the connections in its listeners' queues. A server closes its listeners on the stop signal,
 * and the kernel then resets these connections.
 */
export async function untilAccepted(
  { countUnaccepted, patienceMs, drain, clock }: StoppingTask,
  signal: AbortSignal,
): Promise<void> {
  const endMs = drain.startMs + Math.max(drain.maxMs, minDrainMs);
  let fewest = countUnaccepted();
  let progressMs = clock.now();

  while (fewest > 0 && clock.now() < Math.min(endMs, progressMs + patienceMs)) {
    await clock.sleep(intervalMs, signal);

    const unaccepted = countUnaccepted();
    if (unaccepted < fewest) {
      fewest = unaccepted;
      progressMs = clock.now();
    }
  }
}
