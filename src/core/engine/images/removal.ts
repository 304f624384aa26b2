import { EngineError } from "../../../lib/base/errors.ts";
import { shortId } from "../../../lib/base/ids.ts";
import type { ContainerRecord } from "../model.ts";
import { shortDigest } from "./codec.ts";
import type { CatalogEntry } from "./record-index.ts";
import { familiarString, parseReference, type Reference, repositoryName, withDefaultTag } from "./reference.ts";

export interface RemovalRequest {
  readonly imageId: string;
  /** The canonical names of the image. For a term that is a name, those of `RecordIndex.namesAround` are enough. */
  readonly references: readonly string[];
  /** The name or id that the user typed. */
  readonly term: string;
  readonly force: boolean;
  /** Those that were made from the image, or mount it. */
  readonly containers: readonly ContainerRecord[];
}

export interface RemovalPlan {
  /** The canonical names to remove, in the order in which they are reported. */
  readonly untag: readonly string[];
  /** Whether the image is deleted too. */
  readonly deleteImage: boolean;
}

/**
 * Plans `docker rmi`: removes a name, and the image with its last name. Pure.
 *
 * compat: dockerd's order of checks and its texts, because scripts depend on them.
 *
 * @throws {EngineError} `conflict` if containers or other names prevent it.
 */
export function planRemoval(request: RemovalRequest): RemovalPlan {
  const all = request.references.map(parseReference);
  if (isIdPrefix(request.imageId, request.term)) return byId(request, all);

  const named = withDefaultTag(parseReference(request.term));
  const user = request.containers[0];
  if (!request.force && user !== undefined && isOneName(all)) {
    throw conflict(
      `conflict: unable to remove repository reference ${JSON.stringify(familiarString(parseReference(request.term)))} ` +
        `(must force) - container ${shortId(user.id)} is using its referenced image ${shortDigest(request.imageId)}`,
    );
  }
  const target = all.find((reference) => isSame(reference, named)) ?? named;
  let left = all.filter((reference) => reference !== target);
  const untag = [target];
  const sameRepository = (reference: Reference) => repositoryName(reference) === repositoryName(target);
  // The digests of a repository are removed with its last tag.
  if (target.digest === undefined && !left.some((r) => r.digest === undefined && sameRepository(r))) {
    untag.push(...left.filter(sameRepository));
    left = left.filter((reference) => !sameRepository(reference));
  }
  const names = untag.map(canonical);
  if (left.length > 0) return { untag: names, deleteImage: false };
  // The user asked to remove a name. If the image is in use, it stays without a name, and that is no error.
  return { untag: names, deleteImage: blocker(request, [], request.force) === undefined };
}

/**
 * The names that a prune takes from an image in use: the tags that none of its containers names, and the digests of
 * repositories that lose all tags. If the containers name no tag, the last one stays. Pure.
 */
export function unusedNames(
  image: Pick<CatalogEntry, "tags" | "digests">,
  containers: readonly ContainerRecord[],
): readonly string[] {
  const used = new Set(
    containers
      .flatMap(({ spec, mounts }) => [
        spec.image,
        ...mounts.flatMap(({ type, name }) => (type === "image" ? name : [])),
      ])
      .flatMap(namesIn),
  );
  const unused = image.tags.filter((tag) => !used.has(tag)).sort();
  if (unused.length === image.tags.length) unused.pop();
  const repositoryOf = (name: string) => repositoryName(parseReference(name));
  const kept = new Set(image.tags).difference(new Set(unused));
  const emptied = new Set(unused.map(repositoryOf)).difference(new Set(kept.values().map(repositoryOf)));
  return [...unused, ...image.digests.filter((name) => !used.has(name) && emptied.has(repositoryOf(name)))];
}

/** The canonical names in what a user typed: two in `app:1@sha256:…`, and none in a whole id. */
function namesIn(term: string): readonly string[] {
  try {
    return [term, term.replace(/@.*/, "")].map((name) => canonical(withDefaultTag(parseReference(name))));
  } catch (error) {
    if (error instanceof EngineError) return [];
    throw error;
  }
}

function byId(request: RemovalRequest, all: readonly Reference[]): RemovalPlan {
  const remaining = isOneName(all) ? [] : all;
  const found = blocker(request, remaining, request.force);
  if (found !== undefined) throw found;
  return { untag: all.map(canonical), deleteImage: true };
}

function blocker(request: RemovalRequest, names: readonly Reference[], force: boolean): EngineError | undefined {
  const id = shortDigest(request.imageId);
  // A mount keeps the layers by itself, so the removal of a mounted image can be forced.
  const running = request.containers.find(
    ({ state, imageId }) => state.kind === "running" && imageId === request.imageId,
  );
  if (running !== undefined) {
    return conflict(
      `conflict: unable to delete ${id} (cannot be forced) - ` +
        `image is being used by running container ${shortId(running.id)}`,
    );
  }
  if (force) return undefined;
  if (names.length > 0) {
    return conflict(`conflict: unable to delete ${id} (must be forced) - image is referenced in multiple repositories`);
  }
  const user = request.containers[0];
  if (user === undefined) return undefined;
  const state = user.state.kind === "running" ? "running" : "stopped";
  return conflict(
    `conflict: unable to delete ${id} (must be forced) - image is being used by ${state} container ${shortId(user.id)}`,
  );
}

/** Whether there is at most one tag, and all names are in one repository. */
function isOneName(references: readonly Reference[]): boolean {
  const tags = references.filter(({ digest }) => digest === undefined).length;
  return references.length > 0 && tags <= 1 && new Set(references.map(repositoryName)).size === 1;
}

export function isIdPrefix(imageId: string, term: string): boolean {
  return imageId.startsWith(term) || imageId.slice(imageId.indexOf(":") + 1).startsWith(term);
}

function isSame(a: Reference, b: Reference): boolean {
  return canonical(a) === canonical(b);
}

function canonical(reference: Reference): string {
  const suffix = reference.digest === undefined ? `:${reference.tag}` : `@${reference.digest}`;
  return repositoryName(reference) + suffix;
}

function conflict(message: string): EngineError {
  return new EngineError("conflict", message);
}

/** Whether the container was made from the image, or mounts it. */
export function usesImage({ imageId, mounts }: ContainerRecord, id: string): boolean {
  return imageId === id || mounts.some((mount) => mount.imageId === id);
}
