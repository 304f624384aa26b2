import { existsSync, watch } from "node:fs";
import { dirname } from "node:path";
import {
  type ContainerList,
  type ContainerRecord,
  type ContainerSpec,
  type Images,
  locate,
  UserPath,
} from "../../../core/engine/mod.ts";
import { withSignal } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { hasCode } from "../../../lib/base/errors.ts";
import { Pacer } from "../../../lib/base/pacer.ts";
import { Wakeup } from "../../../lib/base/wakeup.ts";
import { withoutMissingHostFiles } from "./host-files.ts";

const externalPollMs = 2000;

/**
 * Waits until this host has everything that a task's container did not find: its image, and directories that are
 * mounted.
 * @returns false at once if nothing is missing.
 */
export async function untilPrerequisitesExist(
  { images, clock }: { readonly images: Pick<Images, "toRun" | "events">; readonly clock: Clock },
  spec: ContainerSpec,
  signal: AbortSignal,
): Promise<boolean> {
  const { image } = spec;
  const paths = await missingBindsOf(spec, signal);
  const isImageHere = await hasImage(images, image);
  await Promise.all([imageComes(images, image, signal), ...paths.map((path) => pathComes(path, clock, signal))]);
  return !isImageHere || paths.length > 0;
}

/** Leaves out the mounts that a task can do without, and that this host lacks. */
export function fitToHost(spec: ContainerSpec, signal: AbortSignal) {
  return withoutMissingHostFiles(spec, async (path) => (await new UserPath(path).stat(signal)) !== undefined);
}

export async function missingBindsOf(spec: ContainerSpec, signal: AbortSignal): Promise<readonly string[]> {
  const { host } = (await fitToHost(spec, signal)).spec;
  const paths: string[] = [];
  for (const { type, createSource, source } of host.mounts) {
    if (type === "bind" && !createSource && !(await exists(source, signal))) paths.push(source);
  }
  return paths;
}

/** Each bind takes a look at the host's mounts. */
const bindsPerTurn = 8;

/** Waits for the file systems of a container's binds. A task does so before it takes a turn that other tasks need. */
export async function untilBindsAnswer({ host }: ContainerSpec, signal: AbortSignal): Promise<void> {
  const pacer = new Pacer(bindsPerTurn);
  for (const { type, source } of host.mounts) {
    if (type !== "bind") continue;
    if (locate(source).isExternal) await new UserPath(source).stat(signal);
    await pacer.spent();
  }
}

/** A path that cannot be examined is waited for like a missing one, because its file server may come back. */
async function exists(path: string, signal: AbortSignal): Promise<boolean> {
  const found = await new UserPath(path).stat(signal).catch(() => undefined);
  signal.throwIfAborted();
  return found !== undefined;
}

/** Calls the listener when another container has stopped that used one of this container's host ports. */
export function whenPortIsFree(
  containers: Pick<ContainerList, "events" | "list">,
  own: ContainerRecord,
  listener: () => void,
): Disposable {
  return containers.events(({ action, id }) => {
    if (action !== "die" || id === own.id || own.spec.host.publish.length === 0) return;
    const other = containers.list().find((one) => one.id === id);
    if (other !== undefined && sharesHostPort(own.spec, other.spec)) listener();
  });
}

export function sharesHostPort(own: ContainerSpec, other: ContainerSpec): boolean {
  const wanted = new Set(fixedHostPortsOf(own));
  return fixedHostPortsOf(other).some((port) => wanted.has(port));
}

function* fixedHostPortsOf({ host }: ContainerSpec): Generator<string> {
  for (const { protocol, hostPortFirst, hostPortLast } of host.publish) {
    if (hostPortFirst === 0) continue;
    for (let port = hostPortFirst; port <= hostPortLast; port++) yield `${protocol} ${port}`;
  }
}

/** Rejects if the store of images cannot tell. A pull would then replace an image that may be here. */
export async function hasImage(images: Pick<Images, "toRun">, image: string): Promise<boolean> {
  try {
    await images.toRun(image);
    return true;
  } catch (error) {
    if (hasCode(error, "not-found") || hasCode(error, "invalid")) return false;
    throw error;
  }
}

async function imageComes(images: Pick<Images, "toRun" | "events">, image: string, signal: AbortSignal): Promise<void> {
  const wakeup = new Wakeup();
  using _listener = images.events(() => wakeup.notify());
  while (!(await hasImage(images, image))) await wakeup.wait(signal);
}

/** Waits until a path exists, by watching the nearest directory that does. */
async function pathComes(path: string, clock: Clock, signal: AbortSignal): Promise<void> {
  while (!(await exists(path, signal))) {
    if (locate(path).isExternal) {
      // Adding a watch would wait for the file server, and it would miss the changes of other hosts.
      await clock.sleep(externalPollMs, signal);
      continue;
    }
    const nearest = nearestTo(path);
    const changed = Promise.withResolvers<void>();
    const watcher = watch(nearest, { persistent: false }, () => changed.resolve());
    watcher.on("error", changed.reject);
    try {
      // A part of the path may have appeared before the watch began.
      if (nearest !== path && nearestTo(path) === nearest) await withSignal(changed.promise, signal);
    } finally {
      watcher.close();
    }
  }
}

function nearestTo(path: string): string {
  return existsSync(path) ? path : nearestTo(dirname(path));
}
