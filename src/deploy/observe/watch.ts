import { systemClock } from "../../base/clock.ts";
import { type DockerApi, withFilters } from "./docker-api.ts";

/** Events of a busy swarm are handled together, so that the lists are not read for each of them. */
const batchMs = 50;

export async function watchChanges(api: DockerApi, { type = ["service", "task", "node"], clock = systemClock } = {}) {
  const events = await api.events(withFilters("/events", { type }));
  let changed = Promise.withResolvers<void>();
  const ended = (async () => {
    for await (const _ of events) changed.resolve();
    throw new Error("the manager has closed the connection");
  })();
  // `next` reports the error, if it is called again.
  ended.catch(() => {});
  return {
    /** Waits for an event that has come since the last call, but at most for this time. */
    async next(timeoutMs: number, signal: AbortSignal): Promise<void> {
      const over = new AbortController();
      const timer = clock.sleep(Math.max(timeoutMs, 0), AbortSignal.any([signal, over.signal]));
      await Promise.race([ended, changed.promise, timer]).finally(() => over.abort());
      await clock.sleep(batchMs, signal);
      changed = Promise.withResolvers<void>();
    },
    [Symbol.dispose]: () => events[Symbol.dispose](),
  };
}
