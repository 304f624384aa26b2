import type { LiveContainer } from "./container.ts";
import type { LifecycleContext } from "./context.ts";

/** The pauses between attempts. Each is twice as long as the one before. */
const pausesMs = { first: 500, longest: 60_000 };

/** Repeats failed work in the background, until it succeeds or the container is gone. `what` completes "cannot …". */
export function tryAgain(
  { scope, clock, directory, log }: LifecycleContext,
  { id, retried }: LiveContainer,
  what: string,
  act: (signal: AbortSignal) => Promise<void>,
): void {
  if (retried.has(what)) return;
  retried.add(what);
  scope.run(`again-${id}`, async (signal) => {
    for (let pauseMs = pausesMs.first; ; pauseMs = Math.min(2 * pauseMs, pausesMs.longest)) {
      await clock.sleep(pauseMs, signal);
      if (directory.get(id) === undefined) return;
      try {
        await act(signal);
        retried.delete(what);
        return;
      } catch (error) {
        signal.throwIfAborted();
        log.warn(`cannot ${what}, trying again`, { container: id, error });
      }
    }
  });
}
