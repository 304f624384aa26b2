import type { LiveContainer } from "./container.ts";
import type { LifecycleContext } from "./context.ts";

/** The pauses between attempts. Each is twice as long as the one before. */
const pausesMs = { first: 500, longest: 60_000 };

/**
 * Repeats failed work in the background until it succeeds, or `maxAttempts` times. The container may be gone by then.
 * `what` completes "cannot …".
 */
export function retryInBackground(
  { scope, clock, log }: LifecycleContext,
  { id, retried }: LiveContainer,
  what: string,
  act: (signal: AbortSignal) => Promise<void>,
  maxAttempts = Number.POSITIVE_INFINITY,
): void {
  if (retried.has(what)) return;
  retried.add(what);
  scope.run(`again-${id}`, async (signal) => {
    for (let tries = 0; tries < maxAttempts; tries++) {
      await clock.sleep(Math.min(pausesMs.first * 2 ** tries, pausesMs.longest), signal);
      try {
        await act(signal);
        retried.delete(what);
        return;
      } catch (error) {
        signal.throwIfAborted();
        const next = tries + 1 < maxAttempts ? ", trying again" : "; the next start of weftd does";
        log.warn(`cannot ${what}${next}`, { container: id, error });
      }
    }
  });
}
