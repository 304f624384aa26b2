import { KeyedMutex } from "../../../lib/base/async.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { type Containerd, ifAbsent, isAlreadyExists, isNotFound } from "../containerd/mod.ts";
import type { ImageDetail, ImageToRun } from "../model.ts";
import { chainIds } from "./codec.ts";
import { type CatalogEntry, formerIdLabel, labelSuffixes, type RecordIndex, type StoredImage } from "./record-index.ts";
import { Records, type RecordsDeps } from "./records.ts";
import {
  canonicalString,
  familiarOf,
  familiarString,
  isDigest,
  parseReference,
  type Reference,
  repositoryName,
  withDefaultTag,
} from "./reference.ts";
import { isIdPrefix } from "./removal.ts";
import { chainBytes } from "./unpack.ts";

/** The beginning of an anchor's labels that end with the id of an ancestor. */
const ancestorLabel = "weft/ancestor/";

const mayBeId = /^(?:sha256:)?[a-f0-9]+$/;

/**
 * The images of this host. containerd's image records are the truth; their targets are roots for garbage collection:
 *
 * - `docker.io/library/x:latest` for each tag, `docker.io/library/x@sha256:…` for each pulled digest;
 * - `sha256:<config>` for each image: its anchor, which keeps it when the last name is removed.
 *
 * All point to the manifest of a platform. The anchor is written after the names and deleted last, and missing ones
 * are added at start. So a crash cannot lose an image or leave half of one.
 */
export class Catalog implements Disposable {
  readonly #containerd: Containerd;
  readonly #snapshotter: string;
  readonly #records: Records;
  /** Lets changes to records run only one after another. */
  readonly #mutex = new KeyedMutex();
  readonly #sizes = new Map<string, number>();

  constructor(deps: RecordsDeps & { readonly snapshotter: string }) {
    this.#containerd = deps.containerd;
    this.#snapshotter = deps.snapshotter;
    this.#records = new Records(deps);
  }

  [Symbol.dispose](): void {
    this.#records[Symbol.dispose]();
  }

  /** Runs a change to records while no other such change runs. */
  exclusively<T>(act: () => Promise<T>): Promise<T> {
    return this.#mutex.run("", act);
  }

  async entries(): Promise<readonly CatalogEntry[]> {
    return (await this.#records.current()).entries();
  }

  /** The image that has a record of exactly this name: its id, or a canonical name. */
  async named(name: string): Promise<CatalogEntry | undefined> {
    const index = await this.#records.current();
    const image = index.get(name)?.image;
    const entry = index.entry(image?.id ?? name);
    return entry && { ...entry, ...image };
  }

  /** Finds an image as `findEntry` does. Only a former id, a prefix or `name@id` needs a search of all images. */
  async find(term: string): Promise<CatalogEntry> {
    const name = recordName(term);
    const entry = await this.named(name);
    if (entry !== undefined) return entry;
    return findEntry(mayBeId.test(term) || term.includes("@") ? await this.entries() : [], term);
  }

  /** Like `named`, without the image's names, of which there may be thousands. */
  async imageNamed(name: string): Promise<StoredImage | undefined> {
    return (await this.#records.current()).image(name);
  }

  /** Like `find`, without the image's names. */
  async findImage(term: string): Promise<StoredImage> {
    return (await this.imageNamed(recordName(term))) ?? (await this.find(term));
  }

  /** The image that `docker rmi` means, with the names that decide its plan. The term is the image's id for a former one. */
  async findToRemove(term: string): Promise<{ image: StoredImage; references: readonly string[]; term: string }> {
    const index = await this.#records.current();
    const name = recordName(term);
    const image = index.get(name)?.image;
    if (image !== undefined && !mayBeId.test(term)) return { image, references: index.namesAround(name), term };

    const entry = await this.find(term);
    const isFormerId = entry.formerIds.some((id) => isIdPrefix(id, term));
    return { image: entry, references: [...entry.tags, ...entry.digests], term: isFormerId ? entry.id : term };
  }

  /** One of the images that have this snapshot, at the top or below. */
  async userOf(chainId: string): Promise<CatalogEntry | undefined> {
    const index = await this.#records.current();
    const [id] = index.usersOf(chainId, 1);
    return id === undefined ? undefined : index.entry(id);
  }

  /** The snapshots that only this image needs, top first. `docker rmi` reports them as deleted. */
  async ownSnapshots({ document }: StoredImage): Promise<readonly string[]> {
    const index = await this.#records.current();
    return chainIds(document.diffIds)
      .filter((key) => index.usersOf(key, 2).length <= 1)
      .reverse();
  }

  async detail(entry: CatalogEntry): Promise<ImageDetail> {
    const { mediaType, digest, sizeBytes } = entry.target;
    return {
      ...toRun(entry),
      repoTags: entry.tags.map(familiarOf),
      repoDigests: entry.digests.map(familiarOf),
      sizeBytes: await this.#size(entry.id, chainIds(entry.document.diffIds)),
      lastTaggedAt: entry.lastTaggedAt,
      manifest: { mediaType, digest, sizeBytes, contentBytes: entry.contentBytes },
    };
  }

  async toRun(term: string): Promise<ImageToRun> {
    return toRun(await this.findImage(term));
  }

  /**
   * Gives an image its names and its anchor. If another image has one of these names, it loses it. Idempotent.
   * @param parents the ids of the images that it was made from.
   */
  async publish(image: StoredImage, names: readonly string[], parents: readonly string[] = []): Promise<void> {
    const index = await this.#records.current();
    // The parents' ancestors are recorded too, because an image between two others may be removed.
    const ancestors = parents.flatMap((one) => [one, ...ancestorsIn(index, one)]).filter((one) => one !== image.id);
    for (const name of [...names, image.id]) {
      await this.#ensureRecord(name, image, name === image.id ? ancestors.map((one) => ancestorLabel + one) : []);
      crashPoint("image.ensure");
    }
  }

  /** Lets a published image be found by the ids that it had in another engine. Idempotent. */
  async addFormerIds(image: StoredImage, ids: readonly string[]): Promise<void> {
    await this.#ensureRecord(
      image.id,
      image,
      ids.map((id) => formerIdLabel + id),
    );
  }

  /** Removes a name. If it is an anchor, containerd has deleted the unused content before this returns. Idempotent. */
  async forget(name: string): Promise<void> {
    await this.#records.delete(name, { sync: isDigest(name) }).catch(ifAbsent(undefined));
    crashPoint("image.remove");
  }

  /** The ids of the images that an image was made from, at any remove; none if there is no such image. */
  async ancestorsOf(id: string): Promise<readonly string[]> {
    return ancestorsIn(await this.#records.current(), id);
  }

  /** Adds the anchors that a killed weftd did not write. */
  async repair(): Promise<void> {
    for (const entry of await this.entries()) {
      if (!entry.anchored) await this.#ensureRecord(entry.id, entry, []);
    }
  }

  /** Points a record at an image, and adds the labels of these names. */
  async #ensureRecord(name: string, stored: StoredImage, labelNames: readonly string[]): Promise<void> {
    const { id, target, layers, contentBytes, document } = stored;
    const found = (await this.#records.current()).get(name);
    const missing = labelNames.filter((label) => getOwn(found?.labels, label) === undefined);
    if (found?.digest === target.digest && found.image !== undefined && missing.length === 0) return;
    const labels = Object.fromEntries(missing.map((label) => [label, "true"]));
    const { mediaType, digest, sizeBytes } = target;
    const image = { name, labels, target: { mediaType, digest, size: BigInt(sizeBytes) } };
    // The other labels stay.
    const updateMask = { paths: ["target", ...Object.keys(labels).map((label) => `labels.${label}`)] };
    const { images } = this.#containerd;
    const kept = { id, target, layers, contentBytes, document };
    const create = () => this.#records.write(name, kept, () => images.create({ image }));
    const update = () => this.#records.write(name, kept, () => images.update({ image, updateMask }));
    try {
      await (found === undefined ? create() : update());
    } catch (error) {
      // Another program may have written or deleted the record meanwhile.
      if (isAlreadyExists(error)) await update();
      else if (isNotFound(error)) await create();
      else throw error;
    }
  }

  async #size(id: string, chain: readonly string[]): Promise<number> {
    const known = this.#sizes.get(id);
    if (known !== undefined) return known;
    const size = await chainBytes(this.#containerd, this.#snapshotter, chain);
    if (this.#sizes.size > 10_000) this.#sizes.clear();
    this.#sizes.set(id, size);
    return size;
  }
}

function ancestorsIn(index: RecordIndex, id: string): readonly string[] {
  return labelSuffixes(index.get(id), ancestorLabel);
}

function toRun({ id, document }: StoredImage): ImageToRun {
  return {
    id,
    createdAt: document.created,
    labels: document.config.labels,
    architecture: document.architecture,
    variant: document.variant,
    os: document.os,
    author: document.author,
    comment: document.comment,
    config: document.config,
    diffIds: document.diffIds,
    chainId: chainIds(document.diffIds).at(-1) ?? "",
    rawConfig: document.raw,
  };
}

/**
 * Finds an image by id, then by name, then by a unique prefix of its id. Former ids count as ids. Pure.
 *
 * compat: dockerd's order and texts.
 *
 * @throws {EngineError} `not-found`, `invalid`.
 */
export function findEntry(entries: readonly CatalogEntry[], term: string): CatalogEntry {
  const idTerm = idOf(term);
  if (isDigest(idTerm)) return entries.find((entry) => idsOf(entry).includes(idTerm)) ?? notFound(idTerm);

  const reference = withDefaultTag(parseReference(term));
  const named = entries.find((entry) => hasName(entry, reference));
  if (named !== undefined) return named;
  const prefix = /^(?:sha256:)?([a-f0-9]+)$/.exec(term)?.[1];
  const hasPrefix = (entry: CatalogEntry) => idsOf(entry).some((id) => id.startsWith(`sha256:${prefix}`));
  const matches = prefix === undefined ? [] : entries.filter(hasPrefix);
  return matches.length === 1 ? (matches[0] as CatalogEntry) : notFound(familiarString(reference));
}

function idsOf({ id, formerIds }: CatalogEntry): readonly string[] {
  return [id, ...formerIds];
}

function idOf(term: string): string {
  return /^[a-f0-9]{64}$/.test(term) ? `sha256:${term}` : term;
}

/**
 * The name of containerd's record for the image with this name or id.
 * @throws {EngineError} `invalid`.
 */
function recordName(term: string): string {
  const idTerm = idOf(term);
  return isDigest(idTerm) ? idTerm : canonicalString(withDefaultTag(parseReference(term)));
}

function hasName(entry: CatalogEntry, reference: Reference): boolean {
  const repository = repositoryName(reference);
  if (reference.digest === undefined) return entry.tags.includes(`${repository}:${reference.tag}`);
  if (entry.digests.includes(`${repository}@${reference.digest}`)) return true;
  // compat: name@<image id> works too, if the image has the name.
  return entry.id === reference.digest && entry.tags.some((tag) => tag.startsWith(`${repository}:`));
}

function notFound(term: string): never {
  throw new EngineError("not-found", `No such image: ${term}`);
}
