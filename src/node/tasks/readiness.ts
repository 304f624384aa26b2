import type { Clock } from "../../base/clock.ts";
import { listensElsewhere, readyPortLabel } from "../../base/ready-port.ts";
import { backoffMs } from "../../base/retry.ts";
import { reachablePorts, readListeners } from "../../base/socket-table.ts";

/** A change of a label replaces no task, so a wrong port may show only after a reboot. It must not keep the service down. */
const timeoutMinutes = 2;
/** The kernel has no event for a new listener. */
const backoff = { firstMs: 50, maxMs: 250 };

interface StartingTask {
  /** Undefined once its container has ended. */
  readonly pid: () => number | undefined;
  /** Whether another task serves its visitors meanwhile. It then waits without a limit, so that the other one stays. */
  readonly isCovered: () => boolean;
  readonly clock: Pick<Clock, "now" | "sleep">;
  /** Called with the reason for the wait, whenever that changes. */
  readonly onWaiting: (reason: string) => Promise<void>;
}

/**
 * Waits until the task listens on the port, has ended, or has had its time.
 * @returns a remark for its status in the last case.
 */
export async function untilListening(
  port: number,
  { pid, isCovered, clock, onWaiting }: StartingTask,
  signal: AbortSignal,
): Promise<string | undefined> {
  const deadlineMs = clock.now() + timeoutMinutes * 60_000;
  let reported = "";
  for (let attempt = 0; clock.now() < deadlineMs || isCovered(); attempt++) {
    const running = pid();
    if (running === undefined) return undefined;
    const listeners = await readListeners(running);
    const ports = reachablePorts(listeners);
    if (ports.includes(port)) return undefined;
    const local = listeners.filter((one) => one.port === port).map(({ address }) => address);
    const found = [...local, ...ports].slice(0, 3);
    const others = found.length === 0 ? "" : `${listensElsewhere} ${found.join(", ")}`;
    const reason = `not listening on port ${port} yet${others}`;
    if (reason !== reported) await onWaiting(reason);
    reported = reason;
    await clock.sleep(backoffMs(backoff, attempt), signal);
  }
  return `it did not listen on port ${port} within ${timeoutMinutes} minutes: check the label ${readyPortLabel}`;
}
