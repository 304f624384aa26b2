import type { Clock } from "../../base/clock.ts";
import type { Log } from "../../base/log.ts";
import { Wakeup } from "../../base/wakeup.ts";
import type { Images } from "../../engine/mod.ts";
import { localImagesOf } from "../../swarm/state/local-image.ts";
import type { ObjectStore } from "../../swarm/state/objects.ts";

export interface ReplicateOptions {
  readonly objects: Pick<ObjectStore, "list" | "changes">;
  readonly images: Pick<Images, "events">;
  /** Gets the image from another manager, unless this one has it. */
  readonly ensure: (id: string, signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

const retryMs = 60_000;

/** Gives this manager a copy of every service's local images, so that they outlive the manager that built them. */
export async function replicateImages(
  { objects, images, ensure, clock, log }: ReplicateOptions,
  signal: AbortSignal,
): Promise<void> {
  const wakeup = new Wakeup();
  using _services = objects.changes.listen((changes) => {
    if (changes.some((change) => change.kind === "service" && change.after && localImagesOf(change.after).length > 0))
      wakeup.notify();
  });
  using _removals = images.events(({ action }) => action === "delete" && wakeup.notify());
  for (;;) {
    let isComplete = true;
    for (const id of new Set(objects.list("service").flatMap(localImagesOf))) {
      await ensure(id, signal).catch((error: unknown) => {
        signal.throwIfAborted();
        isComplete = false;
        log.warn("this manager has no copy of a service's image", { image: id, error });
      });
    }
    await (isComplete ? wakeup.wait(signal) : wakeup.waitAtMost(retryMs, clock, signal));
  }
}
