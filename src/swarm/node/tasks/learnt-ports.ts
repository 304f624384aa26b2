// Nodes report the ports of running tasks, and a new task waits until it listens on them too.
//
//   the new task listens on                 it gets connections
//   all of those ports                      at once
//   as many ports, but not the same         after 10 seconds: its port has changed
//   fewer ports, and no other task serves   after 10 seconds: it may have given one up, and a wait is an outage
//   fewer ports otherwise, or none          after 2 minutes
//   none, in an update, and another serves  never: the leader fails the update
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../lib/base/clock.ts";
import { readyPortTimeoutMs } from "../../../lib/base/ready-port.ts";
import { backoffMs } from "../../../lib/base/retry.ts";
import { listensElsewhere } from "../../../lib/problems/mod.ts";
import { listenerBackoff } from "./readiness.ts";

const changedPortMs = 10_000;
/** Linux chooses ports from here on for programs that ask for any, so such a port may differ at each start. */
const firstRandomPort = 32_768;
const sampleMs = { min: 250, max: 60_000 };

interface ListeningTask {
  readonly ports: () => readonly number[];
  readonly clock: Pick<Clock, "now" | "sleep">;
}

interface RunningTask extends ListeningTask {
  readonly onChange: (ports: readonly number[]) => void;
  /** How long it has already run. That is more than a moment after a restart of weftd. */
  readonly ageMs: number;
}

interface StartingTask extends ListeningTask {
  readonly isRunning: () => boolean;
  /** Whether another task takes the service's connections meanwhile. */
  readonly isCovered: () => boolean;
  /** Whether it replaces a task that listened. */
  readonly mustListen: boolean;
  /** Called with the reason for the wait, whenever that changes. */
  readonly onWaiting: (reason: string) => Promise<void>;
}

/**
 * Waits until the task listens as the tasks before it do, has ended, or has had its time.
 * @returns a remark for its status in the last case.
 */
export async function untilListeningAsBefore(
  awaited: readonly number[],
  { ports, isRunning, isCovered, mustListen, onWaiting, clock }: StartingTask,
  signal: AbortSignal,
): Promise<string | undefined> {
  const deadlineMs = clock.now() + readyPortTimeoutMs;
  let enoughSinceMs: number | undefined;
  let reported = "";

  for (let attempt = 0; isRunning(); attempt++) {
    const found = ports();
    const missing = missingPorts(awaited, found).join(", ");
    if (missing === "") return undefined;

    const hasEnoughPorts = found.length >= (isCovered() ? awaited.length : 1);
    enoughSinceMs = hasEnoughPorts ? (enoughSinceMs ?? clock.now()) : undefined;
    if (enoughSinceMs !== undefined && clock.now() - enoughSinceMs >= changedPortMs) return undefined;
    const isWithheld = mustListen && found.length === 0 && isCovered();
    if (clock.now() >= deadlineMs && !isWithheld) {
      return `it did not listen on port ${missing} within ${readyPortTimeoutMs / 60_000} minutes, as the tasks before it did, and gets connections anyway`;
    }

    const others = found.length === 0 ? "" : `${listensElsewhere} ${found.join(", ")}`;
    const reason = `not listening on port ${missing} yet${others}`;
    if (reason !== reported) await onWaiting(reason);
    reported = reason;
    await clock.sleep(backoffMs(listenerBackoff, attempt), signal);
  }
  return undefined;
}

/**
 * Waits until the task listens on any port or has ended. There is no limit, because the leader fails the update.
 * Clients take a running task for a successful update, so one that must listen is not reported before.
 */
export async function untilListeningAnywhere(
  { ports, isRunning, onWaiting, clock }: StartingTask,
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 0; isRunning() && ports().length === 0; attempt++) {
    if (attempt === 0) await onWaiting("not listening on any port yet");
    await clock.sleep(backoffMs(listenerBackoff, attempt), signal);
  }
}

/** A port that may have been chosen at random is made up for by any other of that kind. */
function missingPorts(awaited: readonly number[], found: readonly number[]): readonly number[] {
  const countRandom = (ports: readonly number[]) => ports.filter((port) => port >= firstRandomPort).length;
  const hasAllRandom = countRandom(found) >= countRandom(awaited);
  return awaited.filter((port) => !found.includes(port) && (port < firstRandomPort || !hasAllRandom));
}

/**
 * Reads a running task's ports until the signal ends that. The kernel has no event
 * for a listener. Each pause is a tenth of the time so far, because programs open their ports early.
 */
export async function watchPorts({ ports, onChange, ageMs, clock }: RunningTask, signal: AbortSignal): Promise<never> {
  const startMs = clock.now() - ageMs;
  let reported: readonly number[] | undefined;

  for (;;) {
    signal.throwIfAborted();

    const found = ports();
    if (!isDeepStrictEqual(found, reported)) onChange(found);
    reported = found;

    const pauseMs = (clock.now() - startMs) / 10;
    await clock.sleep(Math.min(Math.max(pauseMs, sampleMs.min), sampleMs.max), signal);
  }
}
