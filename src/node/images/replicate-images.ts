import type { Clock } from "../../base/clock.ts";
import type { Log } from "../../base/log.ts";
import { Wakeup } from "../../base/wakeup.ts";
import type { Images } from "../../engine/mod.ts";
import { isRelease, keptImagesOf } from "../../swarm/resources/release-images.ts";
import { localImagesOf } from "../../swarm/state/local-image.ts";
import type { ObjectStore } from "../../swarm/state/objects.ts";

export interface ReplicateOptions {
  readonly objects: ObjectStore;
  readonly images: Pick<Images, "events">;
  /** Gets the image from another manager, unless this one has it. */
  readonly ensure: (id: string, signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

const retryMs = 60_000;

/** Gives this manager a copy of the local images of all services and releases, so that they outlive the manager that built them. */
export async function replicateImages(
  { objects, images, ensure, clock, log }: ReplicateOptions,
  signal: AbortSignal,
): Promise<void> {
  const wakeup = new Wakeup();
  using _services = objects.changes.listen((changes) => {
    if (changes.some((change) => change.kind === "service" && change.after && localImagesOf(change.after).length > 0))
      wakeup.notify();
    if (changes.some((change) => change.kind === "config" && isRelease(change.after))) wakeup.notify();
  });
  using _removals = images.events(({ action }) => action === "delete" && wakeup.notify());
  for (;;) {
    let isComplete = true;
    for (const id of keptImagesOf(objects)) {
      await ensure(id, signal).catch((error: unknown) => {
        signal.throwIfAborted();
        isComplete = false;
        log.warn("this manager has no copy of a service's image", { image: id, error });
      });
    }
    await (isComplete ? wakeup.wait(signal) : wakeup.waitAtMost(retryMs, clock, signal));
  }
}
