import type { Clock } from "../../base/clock.ts";
import { readyPortLabel } from "../../base/ready-port.ts";
import { backoffMs } from "../../base/retry.ts";
import { reachablePorts, readListeners } from "../../base/socket-table.ts";

/** A change of a label replaces no task, so a wrong port may show only after a reboot. It must not keep the service down. */
const timeoutMinutes = 2;
/** The kernel has no event for a new listener. */
const backoff = { firstMs: 50, maxMs: 250 };

interface StartingTask {
  /** Undefined once its container has ended. */
  readonly pid: () => number | undefined;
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
  { pid, clock, onWaiting }: StartingTask,
  signal: AbortSignal,
): Promise<string | undefined> {
  const deadlineMs = clock.now() + timeoutMinutes * 60_000;
  let reported = "";
  for (let attempt = 0; clock.now() < deadlineMs; attempt++) {
    const running = pid();
    if (running === undefined) return undefined;
    const ports = reachablePorts(await readListeners(running));
    if (ports.includes(port)) return undefined;
    const others = ports.length === 0 ? "" : `, only on ${ports.slice(0, 3).join(", ")}`;
    const reason = `not listening on port ${port} yet${others}`;
    if (reason !== reported) await onWaiting(reason);
    reported = reason;
    await clock.sleep(backoffMs(backoff, attempt), signal);
  }
  return `it did not listen on port ${port} within ${timeoutMinutes} minutes: check the label ${readyPortLabel}`;
}
