// Gives a task the files of its mounts with content.

import type { VolumeContents } from "../../../core/engine/mod.ts";
import { withSignal } from "../../../lib/base/async.ts";
import { ifNotFound } from "../../../lib/base/errors.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { type ContentMount, contentMountsOf } from "../../shared/state/content-mounts.ts";
import { isOneOff } from "../../shared/state/one-off.ts";
import { overwritingImagesOf } from "../../shared/state/overwrite-permission.ts";

export type TaskContents = Pick<VolumeContents, "needsImage" | "update">;

interface ContentContext {
  readonly engine: () => Promise<{ readonly contents: TaskContents }>;
  readonly ensureLocalImage: (id: string, signal: AbortSignal) => Promise<void>;
}

/** Gets the images while the task's predecessor still runs. A volume that has its files needs none. */
export async function fetchContents(context: ContentContext, task: Task, signal: AbortSignal): Promise<void> {
  const isNeeded = async ({ volume, ...use }: ContentMount) => {
    const { contents } = await context.engine();
    return volume === "" || (await contents.needsImage(volume, use, signal).catch(ifNotFound(true)));
  };
  for (const mount of mountsOf(task)) {
    if (await isNeeded(mount)) await context.ensureLocalImage(mount.image, signal);
  }
}

/**
 * Updates the task's volumes, after its predecessor has stopped. After a conflict the task starts with the files that
 * are there, so that a rollback never keeps a service down.
 * @returns remarks for `docker service ps`.
 */
export async function updateContents(
  context: ContentContext,
  task: Task,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const remarks: string[] = [];
  for (const { volume, ...use } of mountsOf(task).filter((mount) => mount.volume !== "")) {
    const { contents } = await context.engine();
    const canOverwrite = overwritingImagesOf(task.serviceAnnotations).includes(use.image);
    const update = contents.update(volume, { ...use, canOverwrite }, () => context.ensureLocalImage(use.image, signal));
    const refusal = await withSignal(update, signal);
    if (refusal !== undefined) remarks.push(`volume "${volume}" keeps its files, because ${refusal}`);
  }
  return remarks;
}

/** A container of `weft run` must not change the record of the image with which its service has last started. */
function mountsOf({ spec, serviceAnnotations }: Task): readonly ContentMount[] {
  const suffix = isOneOff(serviceAnnotations) ? " (one-off)" : "";
  return contentMountsOf(spec).map((mount) => ({ ...mount, user: `${mount.user}${suffix}` }));
}
