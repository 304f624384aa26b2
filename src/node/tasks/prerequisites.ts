import { existsSync, watch } from "node:fs";
import { dirname } from "node:path";
import { withSignal } from "../../base/async.ts";
import { Wakeup } from "../../base/wakeup.ts";
import type { ContainerList, ContainerRecord, ContainerSpec, Images } from "../../engine/mod.ts";

/**
 * Waits until this host has everything that a task's container did not find: its image, and directories that are
 * mounted.
 * @returns false at once if nothing is missing.
 */
export async function untilPrerequisitesExist(
  images: Pick<Images, "toRun" | "events">,
  { image, host }: ContainerSpec,
  signal: AbortSignal,
): Promise<boolean> {
  const paths = host.mounts
    .filter(({ type, createSource, source }) => type === "bind" && !createSource && !existsSync(source))
    .map(({ source }) => source);
  const isImageHere = await hasImage(images, image);
  await Promise.all([imageComes(images, image, signal), ...paths.map((path) => pathComes(path, signal))]);
  return !isImageHere || paths.length > 0;
}

/** Calls the listener when another container has stopped that used one of this container's host ports. */
export function whenPortIsFree(
  containers: Pick<ContainerList, "events" | "list">,
  own: ContainerRecord,
  listener: () => void,
): Disposable {
  const wanted = own.spec.host.publish.filter(({ hostPortFirst }) => hostPortFirst > 0);
  return containers.events(({ action, id }) => {
    if (action !== "die" || id === own.id || wanted.length === 0) return;
    const published = containers.list().find((other) => other.id === id)?.spec.host.publish ?? [];
    const isSame = wanted.some((port) =>
      published.some(
        ({ protocol, hostPortFirst, hostPortLast }) =>
          protocol === port.protocol && hostPortFirst <= port.hostPortLast && port.hostPortFirst <= hostPortLast,
      ),
    );
    if (isSame) listener();
  });
}

export function hasImage(images: Pick<Images, "toRun">, image: string): Promise<boolean> {
  return images.toRun(image).then(
    () => true,
    () => false,
  );
}

async function imageComes(images: Pick<Images, "toRun" | "events">, image: string, signal: AbortSignal): Promise<void> {
  const wakeup = new Wakeup();
  using _listener = images.events(() => wakeup.notify());
  while (!(await hasImage(images, image))) await wakeup.wait(signal);
}

/** Waits until a path exists, by watching the nearest directory that does. */
async function pathComes(path: string, signal: AbortSignal): Promise<void> {
  while (!existsSync(path)) {
    const nearest = nearestTo(path);
    const changed = Promise.withResolvers<void>();
    const watcher = watch(nearest, { persistent: false }, () => changed.resolve());
    watcher.on("error", changed.reject);
    try {
      // A part of the path may have appeared before the watch began.
      if (nearestTo(path) === nearest) await withSignal(changed.promise, signal);
    } finally {
      watcher.close();
    }
  }
}

function nearestTo(path: string): string {
  return existsSync(path) ? path : nearestTo(dirname(path));
}
