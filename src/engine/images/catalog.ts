import { KeyedMutex } from "../../base/async.ts";
import { crashPoint } from "../../base/crash-point.ts";
import { EngineError } from "../../base/errors.ts";
import type { Log } from "../../base/log.ts";
import type { Image } from "../../wire/gen/github.com/containerd/containerd/api/services/images/v1/images_pb.ts";
import { type Containerd, isAlreadyExists, isNotFound } from "../containerd/mod.ts";
import type { ImageDetail, ImageToRun } from "../model.ts";
import {
  type ConfigDocument,
  chainIds,
  type Descriptor,
  DocumentError,
  decodeConfig,
  decodeManifest,
  type Manifest,
  maxConfigBytes,
  maxManifestBytes,
} from "./codec.ts";
import { readBlob } from "./content.ts";
import { type Platform, selectPlatform } from "./platform.ts";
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
import { chainBytes } from "./unpack.ts";

/** An image with all its names. */
export interface CatalogEntry {
  readonly id: string;
  readonly target: Descriptor;
  readonly contentBytes: number;
  /** The canonical names, sorted. */
  readonly tags: readonly string[];
  readonly digests: readonly string[];
  /** Whether the image has a record by its id, which keeps it when its last name is removed. */
  readonly anchored: boolean;
  /** The time when a record of one of its names was last written; undefined without a name. */
  readonly lastTaggedAt: string | undefined;
  readonly document: ConfigDocument;
}

/** The documents that a record's manifest leads to. They can be cached, because content never changes under its digest. */
interface Resolved {
  readonly id: string;
  readonly target: Descriptor;
  /** The size of the manifest, the configuration and the layers as they were pulled. */
  readonly contentBytes: number;
}

/** The beginning of an anchor's labels that end with the id of an ancestor. */
const ancestorLabel = "weft/ancestor/";

/**
 * The images of this host. containerd's image records are the truth; their targets are roots for garbage collection:
 *
 * - `docker.io/library/x:latest` for each tag, `docker.io/library/x@sha256:…` for each pulled digest;
 * - `sha256:<config>` for each image: its anchor, which keeps it when the last name is removed.
 *
 * All point to the manifest of a platform. The anchor is written after the names and deleted last, and missing ones
 * are added at start. So a crash cannot lose an image or leave half of one.
 */
export class Catalog {
  readonly #containerd: Containerd;
  readonly #log: Log;
  readonly #snapshotter: string;
  readonly #platform: Platform;
  /** Lets changes to records run only one after another. */
  readonly #mutex = new KeyedMutex();
  #resolved = new Map<string, Resolved>();
  #documents = new Map<string, ConfigDocument>();
  #sizes = new Map<string, number>();

  constructor(deps: { containerd: Containerd; log: Log; snapshotter: string; platform: Platform }) {
    this.#containerd = deps.containerd;
    this.#log = deps.log;
    this.#snapshotter = deps.snapshotter;
    this.#platform = deps.platform;
  }

  /** Runs a change to records while no other such change runs. */
  exclusively<T>(act: () => Promise<T>): Promise<T> {
    return this.#mutex.run("", act);
  }

  async entries(): Promise<readonly CatalogEntry[]> {
    const { images } = await this.#containerd.images.list({});
    const found = await Promise.all(images.map(async (image) => ({ image, resolved: await this.#resolve(image) })));
    const byId = new Map<string, Omit<Resolved, "id"> & { names: string[]; taggedMs: number }>();
    const live = new Map<string, Resolved>();
    for (const { image, resolved } of found) {
      if (resolved === undefined) continue;
      live.set(image.target?.digest ?? "", resolved);
      const entry = byId.get(resolved.id) ?? { ...resolved, names: [], taggedMs: 0 };
      entry.names.push(image.name);
      if (isTag(image.name)) entry.taggedMs = Math.max(entry.taggedMs, Number(image.updatedAt?.seconds ?? 0n) * 1000);
      byId.set(resolved.id, entry);
    }
    this.#resolved = live;
    const documents = new Map<string, ConfigDocument>();
    const entries: CatalogEntry[] = [];
    for (const [id, { target, contentBytes, names, taggedMs }] of byId) {
      const document = this.#documents.get(id);
      if (document === undefined) continue;
      documents.set(id, document);
      const named = names.filter((name) => !isDigest(name)).sort((a, b) => (a < b ? -1 : 1));
      entries.push({
        id,
        target,
        contentBytes,
        document,
        tags: named.filter(isTag),
        digests: named.filter((name) => name.includes("@")),
        anchored: names.includes(id),
        lastTaggedAt: taggedMs === 0 ? undefined : new Date(taggedMs).toISOString(),
      });
    }
    this.#documents = documents;
    return entries;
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

  /** Finds an image as `findEntry` does. A name or full id needs only one record, however many images there are. */
  async toRun(term: string): Promise<ImageToRun> {
    return toRun(await this.lookUp(term));
  }

  async lookUp(term: string): Promise<Pick<CatalogEntry, "id" | "target" | "document">> {
    const name = recordName(term);
    const image = await this.#record(name);
    // If there is no record of that name, only the beginning of an id or an id behind a name can still lead to an
    // image.
    if (image === undefined && !/^(?:sha256:)?[a-f0-9]+$|@/.test(term)) return notFound(familiarOf(name));
    const found = image && (await this.#resolve(image));
    const document = found && this.#documents.get(found.id);
    if (found !== undefined && document !== undefined) return { ...found, document };
    return findEntry(await this.entries(), term);
  }

  /** Gives an image its names and its anchor. If another image has one of these names, it loses it. Idempotent. */
  async publish(image: {
    readonly id: string;
    readonly target: Descriptor;
    readonly names: readonly string[];
  }): Promise<void> {
    for (const name of [...image.names, image.id]) {
      await this.#ensureRecord(name, image.target);
      crashPoint("image.ensure");
    }
  }

  /** Notes the documents of an image that was just stored, so that they need not be read back. */
  remember(target: Descriptor, manifest: Manifest, document: ConfigDocument): void {
    this.#resolved.set(target.digest, resolvedOf(target, manifest));
    this.#documents.set(manifest.config.digest, document);
  }

  /** Removes a name. If it is an anchor, containerd has deleted the unused content before this returns. Idempotent. */
  async forget(name: string): Promise<void> {
    try {
      await this.#containerd.images.delete({ name, sync: isDigest(name) });
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
    crashPoint("image.remove");
  }

  /** The ids of the images that an image was made from, at any remove; none if there is no such image. */
  async ancestorsOf(id: string): Promise<readonly string[]> {
    const labels = Object.keys((await this.#record(id))?.labels ?? {});
    return labels.filter((label) => label.startsWith(ancestorLabel)).map((label) => label.slice(ancestorLabel.length));
  }

  /**
   * Notes that an image was made from these, and so from their ancestors. All are noted on its anchor, because an image
   * between two others may be removed. Idempotent.
   */
  async noteAncestors(id: string, parents: readonly string[]): Promise<void> {
    const [known, ...above] = await Promise.all([id, ...parents].map((one) => this.ancestorsOf(one)));
    const missing = [...new Set([...parents, ...above.flat()])].filter((one) => one !== id && !known?.includes(one));
    if (missing.length === 0) return;
    const labels = Object.fromEntries(missing.map((one) => [`${ancestorLabel}${one}`, "true"]));
    const updateMask = { paths: Object.keys(labels).map((label) => `labels.${label}`) };
    await this.#containerd.images.update({ image: { name: id, labels }, updateMask });
  }

  async #record(name: string): Promise<Image | undefined> {
    try {
      return (await this.#containerd.images.get({ name })).image;
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw error;
    }
  }

  /** Adds the anchors that a killed weftd did not write. */
  async repair(): Promise<void> {
    for (const entry of await this.entries()) {
      if (!entry.anchored) await this.#ensureRecord(entry.id, entry.target);
    }
  }

  async #ensureRecord(name: string, target: Descriptor): Promise<void> {
    const image = {
      name,
      target: {
        mediaType: target.mediaType,
        digest: target.digest,
        size: BigInt(target.sizeBytes),
        annotations: {},
      },
    };
    // A read costs nothing, while containerd waits for the disk after each write.
    const found = await findPulled(this.#containerd, name);
    if (found?.digest === target.digest) return;
    const { images } = this.#containerd;
    // The labels with the ancestors stay.
    const update = () => images.update({ image, updateMask: { paths: ["target"] } });
    try {
      await (found === undefined ? images.create({ image }) : update());
    } catch (error) {
      // Another program may have written or deleted the record meanwhile.
      if (isAlreadyExists(error)) await update();
      else if (isNotFound(error)) await images.create({ image });
      else throw error;
    }
  }

  async #resolve(image: Image): Promise<Resolved | undefined> {
    const { target } = image;
    if (target === undefined) return undefined;
    try {
      const resolved =
        this.#resolved.get(target.digest) ??
        (await this.#resolveManifest({ ...target, sizeBytes: Number(target.size) }));
      if (resolved === undefined) return undefined;
      this.#resolved.set(target.digest, resolved);
      if (!this.#documents.has(resolved.id)) {
        const bytes = await readBlob(this.#containerd, resolved.id, maxConfigBytes);
        this.#documents.set(resolved.id, decodeConfig(bytes));
      }
      return resolved;
    } catch (error) {
      // This record belongs to another program in our namespace, or was just deleted.
      if (!isNotFound(error) && !(error instanceof DocumentError)) throw error;
      this.#log.debug("an image record does not resolve", { name: image.name, error });
      return undefined;
    }
  }

  async #resolveManifest(target: Descriptor): Promise<Resolved | undefined> {
    const document = decodeManifest(
      await readBlob(this.#containerd, target.digest, maxManifestBytes),
      target.mediaType,
    );
    if (document.kind === "manifest") return resolvedOf(target, document);
    const chosen = selectPlatform(
      document.manifests.map((entry) => [entry, entry] as const),
      this.#platform,
    );
    return chosen === undefined ? undefined : await this.#resolveManifest(chosen);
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

function resolvedOf(target: Descriptor, { config, layers }: Manifest): Resolved {
  const contentBytes = [target, config, ...layers].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  return { id: config.digest, target, contentBytes };
}

function toRun({ id, document }: Pick<CatalogEntry, "id" | "document">): ImageToRun {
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

function isTag(name: string): boolean {
  return !isDigest(name) && !name.includes("@");
}

/**
 * Finds an image by id, then by name, then by a unique prefix of its id. Pure.
 *
 * compat: dockerd's order and texts.
 *
 * @throws {EngineError} `not-found`, `invalid`.
 */
export function findEntry(entries: readonly CatalogEntry[], term: string): CatalogEntry {
  const idTerm = idOf(term);
  if (isDigest(idTerm)) return entries.find(({ id }) => id === idTerm) ?? notFound(idTerm);

  const reference = withDefaultTag(parseReference(term));
  const named = entries.find((entry) => hasName(entry, reference));
  if (named !== undefined) return named;
  const prefix = /^(?:sha256:)?([a-f0-9]+)$/.exec(term)?.[1];
  const matches = prefix === undefined ? [] : entries.filter(({ id }) => id.startsWith(`sha256:${prefix}`));
  return matches.length === 1 ? (matches[0] as CatalogEntry) : notFound(familiarString(reference));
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

/** The snapshots that only `entry` needs, top first. `docker rmi` reports them as deleted. Pure. */
export function releasedSnapshots(entry: CatalogEntry, others: readonly CatalogEntry[]): readonly string[] {
  const needed = new Set(others.flatMap(({ document }) => chainIds(document.diffIds)));
  return [...chainIds(entry.document.diffIds)].reverse().filter((name) => !needed.has(name));
}

/** The record's target for a digest that was pulled before. */
export async function findPulled(
  containerd: Containerd,
  name: string,
): Promise<{ readonly digest: string; readonly mediaType: string; readonly sizeBytes: number } | undefined> {
  try {
    const { image } = await containerd.images.get({ name });
    const target = image?.target;
    return target === undefined ? undefined : { ...target, sizeBytes: Number(target.size) };
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}
