import { EngineError } from "../../../lib/base/errors.ts";
import type { Images } from "../engine.ts";
import type { Catalog } from "./catalog.ts";
import type { StoredImage } from "./record-index.ts";
import { familiarOf } from "./reference.ts";
import { planRemoval, unusedNames } from "./removal.ts";
import { type SizesDeps, snapshotBytes } from "./sizes.ts";

export interface RemoveDeps extends SizesDeps {
  readonly catalog: Catalog;
  readonly emit: (action: string, id: string, attributes: Readonly<Record<string, string>>) => void;
}

/** The lines that `docker rmi` prints. */
type Removed = Awaited<ReturnType<Images["remove"]>>;

/** `docker rmi`. @throws {EngineError} `not-found`, `conflict`. */
export function removeImage(deps: RemoveDeps, ...[term, options]: Parameters<Images["remove"]>): Promise<Removed> {
  const { catalog } = deps;
  return catalog.exclusively(async () => {
    const { image: entry, references, term: named } = await catalog.findToRemove(term);
    const containers = options.usedBy(entry.id);
    const plan = planRemoval({ imageId: entry.id, references, term: named, force: options.force, containers });
    if (!plan.deleteImage) return await untag(deps, entry, plan.untag);
    const service = options.force ? undefined : options.serviceUsing?.(entry.id);
    if (service !== undefined) {
      throw new EngineError(
        "conflict",
        `conflict: unable to delete ${term} (must be forced) - image is being used by service ${service}`,
      );
    }
    // Layers that containers use are not released.
    const released = containers.length > 0 ? [] : await catalog.ownSnapshots(entry);
    return [...(await removeWhole(deps, entry, plan.untag)), ...released.map((deleted) => ({ deleted }))];
  });
}

/** `docker image prune`. */
export async function pruneImages(
  deps: RemoveDeps,
  ...[options]: Parameters<Images["prune"]>
): ReturnType<Images["prune"]> {
  const { catalog } = deps;
  const removed: Removed[number][] = [];
  let reclaimedBytes = 0;
  await catalog.exclusively(async () => {
    for (const entry of await catalog.entries()) {
      if (!options.isWanted(await catalog.detail(entry))) continue;
      const containers = options.usedBy(entry.id);
      if (containers.length > 0) {
        if (options.removesUnusedTags) removed.push(...(await untag(deps, entry, unusedNames(entry, containers))));
        continue;
      }
      const released = await catalog.ownSnapshots(entry);
      for (const size of (await snapshotBytes(deps, released)).values()) reclaimedBytes += size;
      removed.push(...(await removeWhole(deps, entry, [...entry.tags, ...entry.digests])));
      removed.push(...released.map((deleted) => ({ deleted })));
    }
  });
  deps.emit("prune", "", { reclaimed: String(reclaimedBytes) });
  return { removed, reclaimedBytes };
}

/** Removes all names, and then the image. Its own layers are deleted before this returns. */
async function removeWhole(deps: RemoveDeps, entry: StoredImage, names: readonly string[]): Promise<Removed> {
  const untagged = await untag(deps, entry, names);
  await deps.catalog.forget(entry.id);
  deps.emit("delete", entry.id, { name: entry.id });
  return [...untagged, { deleted: entry.id }];
}

async function untag({ catalog, emit }: RemoveDeps, entry: StoredImage, names: readonly string[]): Promise<Removed> {
  for (const name of names) {
    await catalog.forget(name);
    emit("untag", entry.id, { ...entry.document.config.labels, name: entry.id });
  }
  return names.map((name) => ({ untagged: familiarOf(name) }));
}
